//! `baton restore`: builds a scratch server with the data of an earlier moment, and hands it to its [`Destination`].

use super::destination::{self, Delivery, Destination};
use super::location::{self, Location, quoted};
use super::narration::{announce, describe_moment, print_replayed, warnings};
use super::source::{self, refuse};
use super::{continuation, input, list, removal, time};
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::obstacles::Action;
use crate::mysql::backup::archive::Backup;
use crate::mysql::backup::plan::{self, Period, Until};
use crate::mysql::backup::replay::{Failure, Goal, Replayed};
use crate::mysql::backup::scratch::Scratch;
use crate::mysql::backup::{Position, search};
use crate::mysql::records::work::WorkKind;
use crate::operations::consent::{Consent, end_dry_run};
use crate::operations::outcome::CommandResult;
use crate::output::{self, Colour, Ticker};
use crate::recorder::Recorder;

#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("task").args(["until", "list", "remove", "continues"]).required(true).multiple(true))]
pub(crate) struct Options {
    /// Stop just before this time ('14:02', '2027-03-01 14:02 UTC', '10 minutes ago') or this GTID, or at `latest`
    #[arg(long, value_name = "TIME|GTID")]
    until: Option<String>,
    #[command(flatten)]
    destination: destination::Options,
    /// Leave out this transaction; repeatable
    #[arg(long, value_name = "GTID", value_parser = input::gtid, requires = "until", conflicts_with = "list")]
    skip: Vec<Position>,
    /// Move the existing scratch server forward to --until, or just start it again
    #[arg(long = "continue", conflicts_with_all = ["list", "backup"])]
    continues: bool,
    /// Restore nothing, but list recent changes of this table with their GTIDs
    #[arg(long, value_name = "SCHEMA.TABLE")]
    list: Option<String>,
    /// Where the list begins [default: 24 hours before its end]
    #[arg(long, value_name = "TIME", requires = "list")]
    since: Option<String>,
    /// Stop the scratch server, and delete its data
    #[arg(long, conflicts_with_all = ["until", "list", "continues"])]
    remove: bool,
    #[command(flatten)]
    location: location::Options,
    #[command(flatten)]
    consent: Consent,
}

impl Options {
    /// The command without the location's options.
    fn arguments(&self, until: Option<&Until>) -> Vec<String> {
        let mut arguments = vec!["restore".to_owned()];
        arguments.extend(until.map(|until| format!("--until={}", input::as_argument(until))));
        arguments.extend(self.skip.iter().map(|gtid| format!("--skip={gtid}")));
        arguments.extend(self.destination.arguments());
        arguments.extend(self.consent.arguments().map(str::to_owned));
        arguments.extend(self.continues.then(|| "--continue".to_owned()));
        arguments
    }
}

pub(crate) fn run(recorder: &Recorder, context: Result<ClusterContext>, options: &Options) -> Result<CommandResult> {
    let until = options.until.as_deref().map(input::until).transpose()?;
    let location = &Location::find(recorder, context, &options.location)?;
    if let Some(table) = &options.list {
        let since = options.since.as_deref().map(time::parse).transpose()?;
        return list::run(location, table, since, until.as_ref());
    }
    if options.remove {
        return removal::run(location, options.consent).map(CommandResult::from);
    }
    restore(location, options, until.as_ref()).map(CommandResult::from)
}

fn restore(location: &Location<'_>, options: &Options, until: Option<&Until>) -> Result<Health> {
    let destination = options.destination.get()?;
    if let (Destination::Primary(_), Some(typed), Some(until)) = (&destination, &options.until, until)
        && continuation::has_moved(location, typed, until)?
    {
        return Ok(Health::Degraded);
    }
    let scratch = location.scratch(destination.scratch_name())?;
    let mut node = destination.other_node(location)?;
    if options.continues && !scratch.exists() && matches!(destination, Destination::Scratch) {
        node = source::node_with_scratch(location)?;
    }
    if let Some(node) = node {
        return location.continue_on(&node, options.arguments(until));
    }
    if let (Destination::Primary(_), Some(context)) = (&destination, &location.context)
        && context.refuses(Action::Restore)?
    {
        return Ok(Health::Degraded);
    }
    let moment: Vec<_> = until
        .iter()
        .flat_map(|until| continuation::moment(until, &options.skip))
        .collect();
    let line = location.command_line(&[moment, options.destination.arguments()].concat());
    if let Some(health) = destination.finish_interrupted(location, &scratch, line, options.consent)? {
        return Ok(health);
    }
    let restore = Restore {
        location,
        options,
        destination,
        scratch,
    };
    match until {
        Some(until) => restore.run(until),
        None if options.consent.dry_run => restore.existing().map(|_| end_dry_run()),
        None => restore.start_again(),
    }
}

struct Restore<'a> {
    location: &'a Location<'a>,
    options: &'a Options,
    destination: Destination,
    scratch: Scratch,
}

impl Restore<'_> {
    fn run(&self, until: &Until) -> Result<Health> {
        let location = self.location;
        let options = self.options;
        let existing = options.continues.then(|| self.existing()).transpose()?;
        if existing.is_none()
            && matches!(self.destination, Destination::Primary(_))
            && let Some(reason) = source::await_backfill(location, until)?
        {
            return refuse(location.recorder, &reason);
        }
        let (archives, shortfall) = Ticker::during(|| location.archives())?;
        let periods = match &existing {
            Some(state) => vec![plan::period(state, &archives)],
            None => source::periods(location, &archives),
        };
        let chosen = source::choose(&archives, &periods, until);
        if existing.is_none()
            && matches!(self.destination, Destination::Scratch)
            && let Some(node) = source::better_node(location, chosen, until)?
        {
            return location.continue_on(&node, options.arguments(Some(until)));
        }
        let Some(period) = chosen else {
            return refuse(
                location.recorder,
                &source::unreachable(location, &archives, &periods, until),
            );
        };
        let goal = self.goal(period, until)?;
        if let Some(reason) = self.obstacle(period, &goal)? {
            return refuse(location.recorder, &reason);
        }
        if !options.continues {
            self.scratch.require_usable(period.backup)?;
        }
        let warnings = warnings(period, shortfall.filter(|_| *until == Until::Latest));
        announce(period, until)?;
        warnings
            .iter()
            .for_each(|text| output::say_painted(Colour::Yellow, text));
        let same_data = continuation::same_data(location, period, until, &options.skip);
        let all_arguments = [same_data.clone(), options.destination.arguments()].concat();
        if let Destination::Primary(_) = self.destination {
            continuation::name_earlier_runs(location, &all_arguments)?;
        }
        if let Some(health) = self
            .destination
            .declined(location, &self.scratch, period, options.consent)?
        {
            return Ok(health);
        }
        let _lock = if options.continues {
            self.scratch.lock()?
        } else {
            self.scratch.claim()?
        };
        let journal = continuation::begin(location, &self.destination, &all_arguments);
        let delivery = Delivery {
            location,
            journal: &journal,
            moment: &describe_moment(period, until)?,
            same_data: &location.command_line(&same_data),
        };
        let mut result = self.carry_out(period, &goal, until, &delivery);
        if let Ok(health) = &mut result {
            for text in &warnings {
                self.location.recorder.say_painted_error(Colour::Yellow, text);
                *health = Health::Degraded.max(*health);
            }
        }
        journal.end(result)
    }

    fn existing(&self) -> Result<Backup> {
        let directory = self.scratch.directory.display();
        let missing = || {
            Error::State(format!(
                "{directory} has no completed restore: run the command without --continue"
            ))
        };
        self.scratch.state()?.ok_or_else(missing)
    }

    fn goal(&self, period: Period<'_>, until: &Until) -> Result<Goal> {
        let stop_before = match until {
            Until::Time(time) => search::first_since(period.segments, *time)?,
            Until::Gtid(gtid) => Some(gtid.clone()),
            Until::Latest => None,
        };
        Ok(Goal {
            stop_before,
            skip: self.options.skip.clone(),
        })
    }

    fn obstacle(&self, period: Period<'_>, goal: &Goal) -> Result<Option<String>> {
        if self.scratch.is_complete() && !self.options.continues {
            return Ok(Some(format!(
                "{} has an earlier restore. Use --continue or --into, or run on {}: baton restore --remove{}.",
                self.scratch.directory.display(),
                self.location.node(),
                self.location.typed()
            )));
        }
        for gtid in goal.stop_before.iter().chain(&goal.skip) {
            if period.backup.position.reaches(gtid) {
                return Ok(Some(format!(
                    "The data to start from has {gtid} already. Start a new restore, from an older --backup if necessary."
                )));
            }
            if search::time_of(period.segments, gtid)?.is_none() {
                return Ok(Some(format!(
                    "{gtid} is not in the archive. To find a GTID: baton restore --list TABLE."
                )));
            }
        }
        Ok(None)
    }

    fn carry_out(&self, period: Period<'_>, goal: &Goal, until: &Until, delivery: &Delivery<'_>) -> Result<Health> {
        let scratch = &self.scratch;
        let ticker = Ticker::start();
        let on_progress = &|text| ticker.describe(text);
        let built = if self.options.continues {
            scratch.replay(period, goal, on_progress)
        } else {
            build(self.location, scratch, period, goal, on_progress)
        };
        if built.is_err() && scratch.state()?.is_none() {
            scratch.clear()?;
        }
        let replayed = built?;
        let state = self.existing()?;
        print_replayed(&replayed);
        if let Some(failure) = &replayed.failure {
            self.serve(&state)?;
            self.print_how_to_continue(failure, until, &state);
            return Ok(Health::Critical);
        }
        if let Destination::Scratch = self.destination {
            self.serve(&state)?;
            output::say("To bring a table back to the primary, run this restore with --table SCHEMA.TABLE.");
            return Ok(Health::Fine);
        }
        let delivered = self.destination.deliver(scratch, &state, delivery, on_progress);
        scratch.clear()?;
        if matches!(self.destination, Destination::NewServer) && !replayed.stand_ins.is_empty() {
            self.location
                .recorder
                .note_error("Some tables are stand-ins for FEDERATED, Spider or CONNECT tables.");
            return delivered.map(|health| health.max(Health::Degraded));
        }
        delivered
    }

    fn start_again(&self) -> Result<Health> {
        let backup = &self.existing()?;
        let _lock = self.scratch.lock()?;
        let _work = self.location.begin_work(WorkKind::ScratchRestore);
        Ticker::during(|| {
            self.scratch
                .replay(Period { backup, segments: &[] }, &Goal::default(), &|_| {})
        })?;
        self.serve(backup).map(|()| Health::Fine)
    }

    fn serve(&self, state: &Backup) -> Result<()> {
        self.location.recorder.note_change();
        self.scratch.serve(state)?;
        let node = self.location.node();
        let file = quoted(&self.scratch.client_file());
        output::say_painted(
            Colour::Green,
            &format!("The scratch server is running on {node}. The live data is unchanged."),
        );
        output::say(&format!(
            "\nOn {node}, to look at it:\n    {} --defaults-file={file}",
            state.server.client()
        ));
        output::say(&format!(
            "When you are done:\n    baton restore --remove{}",
            self.location.typed()
        ));
        Ok(())
    }

    fn print_how_to_continue(&self, failure: &Failure, until: &Until, state: &Backup) {
        let mut later = self.options.skip.clone();
        later.retain(|gtid| !state.position.reaches(gtid));
        let mut options = vec!["--continue".to_owned()];
        options.extend(continuation::moment(until, &later));
        options.extend(self.options.destination.arguments());
        let command = format!("    {}", self.location.command_line(&options));
        output::say("");
        self.location
            .recorder
            .say_painted_error(Colour::Red, &format!("The restore is incomplete: {failure}"));
        output::say(&format!(
            "To go on after fixing the cause, in the data or with --server-option:\n{command}"
        ));
        output::say(&format!(
            "To go on without that transaction:\n{command} --skip {}",
            failure.transaction.gtid
        ));
    }
}

/// Fills a claimed scratch directory.
pub(super) fn build(
    location: &Location<'_>,
    scratch: &Scratch,
    period: Period<'_>,
    goal: &Goal,
    on_progress: &dyn Fn(String),
) -> Result<Replayed> {
    let mut backup = scratch.unpack(period.backup, on_progress)?;
    if let Some(gtid) = goal
        .stop_before
        .iter()
        .chain(&goal.skip)
        .find(|gtid| backup.position.reaches(gtid))
    {
        return Err(Error::State(format!(
            "the backup turns out to have {gtid}: choose an older one with --backup"
        )));
    }
    if location.is_live {
        scratch.add_live_options(&mut backup)?;
    }
    scratch.replay(
        Period {
            backup: &backup,
            ..period
        },
        goal,
        on_progress,
    )
}
