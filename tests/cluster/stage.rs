//! Where acts are played: a healthy lab. Plays one act after the other and reports how each went.

use std::time::{Duration, Instant};

use crate::acts::Act;
use crate::health;
use crate::lab::{Lab, Node, Result};
use crate::play::Play;
use crate::report::Report;
use crate::screen::{Screen, pause};
use crate::sql;
use crate::timeline::{self, Entry, Mark};
use crate::verify;
use crate::witness;
use crate::writer::{self, IDENTITIES, Pace};

/// Until a cluster is whole: a fenced node boots first.
pub(crate) const WHOLE: Duration = Duration::from_secs(120);
const CATCH_UP: Duration = Duration::from_secs(30);
/// Where something went wrong before, nobody waits for the rest.
const BROKEN: Duration = Duration::from_secs(3);
/// Clients write for so long before an act, and when it is over.
const AROUND: Duration = Duration::from_secs(1);

pub(crate) const LAST_WRITE: &str = "last commit before the interruption";
pub(crate) const FIRST_WRITE: &str = "first commit after the interruption";

pub(crate) struct Stage<'a> {
    pub(crate) screen: &'a Screen,
    pub(crate) lab: &'a Lab,
    pub(crate) pace: Pace,
    /// Identities that no writer has had yet.
    next_writer: u32,
    /// Who is primary, when nothing is missing.
    primary: Option<Node>,
}

impl<'a> Stage<'a> {
    /// Brings the lab up, new.
    pub(crate) fn set(screen: &'a Screen, lab: &'a Lab) -> Result<Stage<'a>> {
        lab.up(screen)?;
        Stage::find(screen, lab)
    }

    /// Takes the lab that is there.
    pub(crate) fn find(screen: &'a Screen, lab: &'a Lab) -> Result<Stage<'a>> {
        let mut stage = Stage {
            screen,
            lab,
            pace: Pace::Light,
            next_writer: 0,
            primary: None,
        };
        screen.wait("waiting for a primary", WHOLE, || sql::make_administrator(lab))?;
        stage.primary = Some(stage.whole()?);
        stage.next_writer = writer::prepare_table(lab)?;
        Ok(stage)
    }

    /// Waits until nothing is missing. Returns the primary.
    pub(crate) fn whole(&self) -> Result<Node> {
        self.screen.wait("waiting for a healthy cluster", WHOLE, || {
            let (primary, view) = health::whole(self.lab)?;
            // It is shown until an administrator has read it.
            if !view.failures.is_empty() {
                self.lab.exec_anywhere(&["crm_resource", "--cleanup"])?;
            }
            view.left_over(self.lab).map_or(Ok(primary), Err)
        })
    }

    pub(crate) fn play(&mut self, act: &'static Act) -> Result<Report> {
        let began = Instant::now();
        let primary = match self.primary.take() {
            Some(primary) => primary,
            None => self.whole()?,
        };
        let first = self.next_writer;
        self.next_writer += IDENTITIES;
        let mut play = Play::begin(self, act, primary, first);
        self.screen.linger("clients are writing", AROUND);
        let mut problems = Vec::new();
        // What the script did not reach is not waited for.
        let played = play.perform().and_then(|()| play.replicating());
        problems.extend(played.err());
        pause(AROUND);
        let end = Instant::now();
        let played = play.finish()?;
        let (heard, mark) = (&played.heard, played.mark);
        let limit = if problems.is_empty() { CATCH_UP } else { BROKEN };
        if problems.is_empty() {
            match self.whole() {
                Ok(primary) => self.primary = Some(primary),
                Err(problem) => problems.push(problem),
            }
        }
        problems.extend(verify::catch_up(self.screen, self.lab, limit).err());
        let verdict = verify::verify(self.screen, self.lab, first, &heard.acknowledged);
        let verdict = verdict.map_err(|problem| problems.push(problem)).ok();
        let gap = played.gap(end);
        let mut entries = failures(mark, &heard.failures);
        entries.extend(gap.into_iter().flat_map(|gap| told_of(mark, gap)));
        entries.extend(played.steps);
        let mut report = Report {
            act,
            began: mark.day_time,
            took: began.elapsed(),
            gap: gap.map(writer::Gap::length),
            acknowledged: heard.acknowledged.len(),
            rate: heard.rate_before(mark.instant),
            verdict,
            two_writable: witness::moments_with_two(&played.samples),
            reign: played.reign,
            entries,
            problems,
            timed: played.timed,
            predictions_confirmed: played.predictions_confirmed,
        };
        if self.screen.shows_steps() || !report.faults().is_empty() {
            let (entries, unread) = timeline::gather(self.lab, mark);
            report.entries.extend(entries);
            report.problems.extend(unread);
        }
        report.entries.sort_by_key(|entry| entry.at);
        Ok(report)
    }
}

fn told_of(mark: Mark, gap: writer::Gap) -> [Entry; 2] {
    [
        Entry::of_client(mark, gap.from, LAST_WRITE),
        Entry::of_client(mark, gap.to, FIRST_WRITE),
    ]
}

/// What clients were told instead of an acknowledgement: each error when it first came.
fn failures(mark: Mark, failures: &[(Instant, String)]) -> Vec<Entry> {
    let mut told: Vec<(Instant, &str, usize)> = Vec::new();
    for (at, error) in failures.iter().filter(|(at, _)| *at >= mark.instant) {
        match told.iter_mut().find(|(_, known, _)| known == error) {
            Some((_, _, times)) => *times += 1,
            None => told.push((*at, error, 1)),
        }
    }
    told.into_iter()
        .map(|(at, error, times)| Entry::of_client(mark, at, &format!("{error} (the first of {times})")))
        .collect()
}
