//! Replays the archive on a scratch server. Each segment becomes a relay log for the server's own applier, which is parallel
//! and accepts whatever a replica accepts.

mod applier;
mod batch;

use std::fmt;

use self::applier::Mode;
pub(super) use self::applier::{Applier, server_options};
use self::batch::Batch;
use super::Position;
use super::archive::Segment;
use crate::error::{Error, Result};
use crate::mysql::server::dialect::replay::Tables;
use crate::sys::clock;

/// Which transactions to replay.
#[derive(Debug, Clone, Default)]
pub(crate) struct Goal {
    /// None for the end of the archive.
    pub(crate) stop_before: Option<Position>,
    pub(crate) skip: Vec<Position>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Transaction {
    pub(crate) gtid: Position,
    pub(crate) time: i64,
}

/// The first transaction that could not be replayed.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) transaction: Transaction,
    pub(crate) message: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let gtid = &self.transaction.gtid;
        let time = clock::exact(self.transaction.time);
        write!(formatter, "transaction {gtid} of {time} failed with {}", self.message)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Replayed {
    /// Includes skipped transactions.
    pub(crate) position: Position,
    pub(crate) transactions: u64,
    pub(crate) last: Option<Transaction>,
    pub(crate) failure: Option<Failure>,
    /// The MEMORY and remote tables whose changes were left out, because no backup has their rows.
    pub(crate) omitted_tables: Tables,
    /// The tables that stand in for remote ones: see `dialect/remote_tables.rs`.
    pub(crate) stand_ins: Tables,
}

struct Replay<'a> {
    applier: Applier<'a>,
    goal: &'a Goal,
    done: Replayed,
    /// The tables whose changes are being left out.
    ignored: Tables,
}

/// The scratch server is at `start`.
pub(super) fn run(
    applier: Applier<'_>,
    segments: &[Segment],
    start: &Position,
    goal: &Goal,
    on_progress: &dyn Fn(String),
) -> Result<Replayed> {
    for segment in segments {
        require_same_history(start, &segment.start)?;
        require_same_history(start, &segment.end)?;
    }
    let is_after_goal = |segment: &Segment| {
        goal.stop_before
            .as_ref()
            .is_some_and(|gtid| segment.start.reaches(gtid))
    };
    let needed: Vec<_> = segments
        .iter()
        .filter(|segment| !start.reaches(&segment.end) && !is_after_goal(segment))
        .collect();
    let mut replay = Replay {
        applier,
        goal,
        done: Replayed::default(),
        ignored: Tables::new(),
    };
    replay.done.position = start.clone();
    for (index, segment) in needed.iter().enumerate() {
        let progress = |percent| {
            on_progress(format!(
                "replaying binary log {} of {}: {percent}%",
                index + 1,
                needed.len()
            ))
        };
        replay.done.failure = replay.segment(segment, &progress)?;
        if replay.done.failure.is_some() {
            break;
        }
    }
    if replay.applier.stand_ins.is_any_created {
        replay.done.stand_ins = replay.applier.find_stand_ins()?;
    }
    replay.applier.finish()?;
    Ok(replay.done)
}

impl Replay<'_> {
    fn segment(&mut self, segment: &Segment, progress: &dyn Fn(u64)) -> Result<Option<Failure>> {
        let mut mode = Mode::Parallel;
        let mut last_failed = None;
        loop {
            let start = self.done.position.clone();
            let batch = Batch::scan(segment, &start, self.goal, |_| false)?;
            let mut ignored = self.ignored.clone();
            let Some(message) = self.applier.apply(&batch, &mut ignored, mode, progress)? else {
                self.ignored = ignored;
                self.count(&batch);
                return Ok(None);
            };
            let reached = self.applier.position()?;
            let applied = Batch::scan(segment, &start, self.goal, |gtid| !reached.reaches(gtid))?;
            self.count(&applied);
            self.done.position = self.done.position.followed_by(&reached);
            let touched = applied.tables_of_next()?;
            let Some(transaction) = applied.next else {
                return Err(Error::State(format!("the replay stopped after {reached}: {message}")));
            };
            let unstored = self.applier.tables_without_stored_rows()?;
            self.ignored = &(&self.ignored | &touched) & &unstored;
            self.done.omitted_tables.extend(self.ignored.iter().cloned());
            if touched.is_disjoint(&unstored) || last_failed.as_ref() == Some(&transaction) {
                if mode == Mode::Serial && !self.applier.stand_ins.simplify(&transaction.gtid) {
                    return Ok(Some(Failure { transaction, message }));
                }
                // Among parallel workers, the error may be that of a later transaction, or of their order.
                mode = Mode::Serial;
            }
            last_failed = Some(transaction);
        }
    }

    fn count(&mut self, batch: &Batch<'_>) {
        self.done.position = batch.end.clone();
        self.done.transactions += batch.transactions;
        self.done.last = batch.last.clone().or(self.done.last.take());
    }
}

/// Fails if the positions have different transactions under one sequence number. MariaDB reuses the numbers that a promotion has lost.
fn require_same_history(backed_up: &Position, logged: &Position) -> Result<()> {
    for own in backed_up.list.iter() {
        let mut rivals = logged
            .list
            .iter()
            .filter(|gtid| (gtid.domain, gtid.sequence) == (own.domain, own.sequence));
        if let Some(rival) = rivals.find(|gtid| gtid.server != own.server) {
            return Err(Error::BadCopy(format!(
                "the backup ends with transaction {own}, but the binary logs have {rival} in its place"
            )));
        }
    }
    Ok(())
}
