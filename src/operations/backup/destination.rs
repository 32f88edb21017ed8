//! Where restored data goes: the plan, the question and the result of each kind of restore.

use super::location::Location;
use super::{continuation, input, names};
use crate::cluster::configuration::{Configuration, Resource};
use crate::error::{Error, Result};
use crate::health::Health;
use crate::mysql::admin::provision::{self, Packaging};
use crate::mysql::backup::archive::Backup;
use crate::mysql::backup::copy_back::{Ending, Milestone, Outcome, Primary, Scope, Survey, TableName};
use crate::mysql::backup::install::Installation;
use crate::mysql::backup::plan::Period;
use crate::mysql::backup::scratch::Scratch;
use crate::operations::consent::{Consent, end_dry_run};
use crate::operations::journal::{CommandJournal, Intent, Subject, WorkKind};
use crate::output::{self, Colour};
use crate::platform::distribution::Distribution;
use crate::recorder::Recorder;

/// The administrator's scratch server stays untouched while another one delivers data.
pub(crate) const SCRATCH_NAMES: [&str; 2] = ["scratch", TRANSFER];
pub(crate) const TRANSFER: &str = "transfer";

#[derive(clap::Args)]
#[group(id = "destination", multiple = true, requires = "until", conflicts_with = "list")]
pub(super) struct Options {
    /// Replace this table on the primary, with its triggers, and keep the live one; repeatable
    #[arg(long, value_name = "SCHEMA.TABLE")]
    table: Vec<String>,
    /// The same for a whole schema, with its views, routines and events; repeatable
    #[arg(long, value_name = "SCHEMA")]
    schema: Vec<String>,
    /// Rewind the cluster: the same for all schemas
    #[arg(long, conflicts_with_all = ["table", "schema"])]
    cluster: bool,
    /// Start this machine's own server on the data, ready for `baton setup`
    #[arg(long, requires = "from", conflicts_with_all = ["table", "schema", "cluster"])]
    new_server: bool,
}

pub(super) enum Destination {
    Scratch,
    Primary(Scope),
    NewServer,
}

/// What a restore's result and its records need.
pub(super) struct Delivery<'a> {
    pub(super) location: &'a Location<'a>,
    pub(super) journal: &'a CommandJournal,
    /// The restore target, formatted for messages.
    pub(super) moment: &'a str,
    /// The command that would restore other tables from the same data.
    pub(super) same_data: &'a str,
}

impl Delivery<'_> {
    fn note(&self, scope: &Scope, milestone: &Milestone<'_>) {
        self.location.recorder.note_change();
        let Milestone::Exchanged(kept) = milestone else {
            let remark = "It was exchanging the tables, so they may be MISSING until it is finished.";
            self.journal.update(|record| record.remark = Some(remark.to_owned()));
            return;
        };
        let mut text = format!("restored {} to just before {}", describe(scope), self.moment);
        if !kept.is_empty() {
            text += &format!("; the previous tables were kept in {}", kept.join(", "));
        }
        continuation::note_completion(self.location, self.journal, &text);
    }
}

impl Options {
    pub(super) fn get(&self) -> Result<Destination> {
        let tables = self
            .table
            .iter()
            .map(|name| input::table(name))
            .collect::<Result<Vec<_>>>()?;
        let schemas: Vec<_> = self.schema.iter().map(|name| input::unquoted(name)).collect();
        Ok(if self.new_server {
            Destination::NewServer
        } else if self.cluster {
            Destination::Primary(Scope::Cluster)
        } else if tables.is_empty() && schemas.is_empty() {
            Destination::Scratch
        } else {
            Destination::Primary(Scope::Named { tables, schemas })
        })
    }

    pub(super) fn arguments(&self) -> Vec<String> {
        let mut arguments: Vec<_> = self.table.iter().map(|name| format!("--table={name}")).collect();
        arguments.extend(self.schema.iter().map(|name| format!("--schema={name}")));
        arguments.extend(self.cluster.then(|| "--cluster".to_owned()));
        arguments.extend(self.new_server.then(|| "--new-server".to_owned()));
        arguments
    }
}

impl Destination {
    pub(super) fn scratch_name(&self) -> &'static str {
        let [scratch, transfer] = SCRATCH_NAMES;
        if let Destination::Scratch = self {
            scratch
        } else {
            transfer
        }
    }

    /// The node that must do the work, unless this one can.
    pub(super) fn other_node(&self, location: &Location<'_>) -> Result<Option<String>> {
        let is_member =
            || location.context.is_some() || Configuration::on_disk().is_ok_and(|cib| !cib.resources().is_empty());
        match self {
            Destination::NewServer if is_member() => Err(Error::State(
                "this machine belongs to a cluster: use --cluster to rewind it, or baton rebuild for one node"
                    .to_owned(),
            )),
            Destination::NewServer | Destination::Scratch => Ok(None),
            Destination::Primary(_) => match location.context.as_ref().and_then(|context| context.last_primary()) {
                Some(primary) => Ok((primary != location.node()).then_some(primary)),
                None => Err(Error::State(
                    "there is no primary to restore to: see baton status".to_owned(),
                )),
            },
        }
    }

    /// Finishes an earlier restore that was interrupted while it exchanged the tables. Returns `None` if there is none to finish. `line` is
    /// the command line that repeats this command.
    pub(super) fn finish_interrupted(
        &self,
        location: &Location<'_>,
        scratch: &Scratch,
        line: String,
        consent: Consent,
    ) -> Result<Option<Health>> {
        let Destination::Primary(_) = self else { return Ok(None) };
        let mut primary = Primary::connect(scratch)?;
        if !primary.has_unfinished_swap()? {
            return Ok(None);
        }
        say("An earlier restore was interrupted while it exchanged the tables. Its copy is complete and checked.");
        if let Some(health) = consent.declined(location.recorder, "Finish it?")? {
            return Ok(Some(health));
        }
        location.recorder.note_change();
        let line = location
            .interrupted(Subject::LiveData)?
            .map_or(line, |record| record.continuation);
        let journal = location.begin_journal(Intent {
            cleanup: Some(continuation::cleanup(location)),
            ..Intent::new(Subject::LiveData, WorkKind::LiveRestore, line.clone())
        });
        let text = format!("finished an interrupted restore: {line}");
        let problems = match primary.finish_swap(&|| continuation::note_completion(location, &journal, &text)) {
            Ok(Ending::Exchanged(problems)) => problems,
            // The record stays, until the restore that follows takes it over.
            Ok(Ending::Undone) => {
                say("That exchange had only begun, and was undone. The restore starts again.");
                return Ok(None);
            }
            Err(error) => {
                journal.note_leftovers();
                return journal.end(Err(error)).map(Some);
            }
        };
        print_problems(location.recorder, &problems);
        location.recorder.say_error(
            "The earlier restore is finished, and the previous tables are in SCHEMA_before_restore_TIME. Check events and foreign \
             keys yourself. If you meant other data or another moment, run this command again.",
        );
        if scratch.exists() && !scratch.is_complete() {
            // Ignores an error, because the backup service may be deleting the scratch server too.
            let _ = scratch.remove();
        }
        journal.end(Ok(Health::Degraded)).map(Some)
    }

    pub(super) fn declined(
        &self,
        location: &Location<'_>,
        scratch: &Scratch,
        period: Period<'_>,
        consent: Consent,
    ) -> Result<Option<Health>> {
        match self {
            Destination::Scratch => return Ok(consent.dry_run.then(end_dry_run)),
            Destination::Primary(scope) => {
                let survey = Primary::connect(scratch)?.survey(scope)?;
                for target in &survey.missing {
                    names::require_known(location, period, target)?;
                }
                print_plan(scope, &survey);
            }
            Destination::NewServer => {
                let plan = installation(period.backup)?;
                say(&format!(
                    "This REPLACES the data and the accounts in {}, and restarts {}. The present files are kept there, in \
                     .baton/before-setup-TIME. The backup's settings are written to {}.",
                    plan.datadir().display(),
                    plan.unit,
                    plan.option_file.display()
                ));
            }
        }
        consent.declined(location.recorder, "Continue?")
    }

    /// Moves the restored data to its destination. The scratch server must have the data, and be stopped.
    pub(super) fn deliver(
        &self,
        scratch: &Scratch,
        state: &Backup,
        delivery: &Delivery<'_>,
        on_progress: &dyn Fn(String),
    ) -> Result<Health> {
        let recorder = delivery.location.recorder;
        if let Destination::Primary(scope) = self {
            let mut primary = Primary::connect_for_large_rows(scratch)?;
            let result = primary.copy_back(scratch, state, scope, on_progress, &|milestone| {
                delivery.note(scope, &milestone)
            });
            if result.is_err() && !primary.leftovers().is_ok_and(|schemas| schemas.is_empty()) {
                delivery.journal.note_leftovers();
            }
            let outcome = result?;
            let health = print_outcome(recorder, scope, &outcome);
            print_descendants(recorder, delivery.same_data, &outcome.changed_descendants);
            return Ok(health);
        }
        recorder.note_change();
        installation(state)?.run(scratch, state, on_progress)?;
        output::say_painted(Colour::Green, "This machine's server is running on the restored data.");
        say(
            "Add your settings for memory, connections, TLS and logs, and check the scheduled events. \
             Then run baton setup here, and baton backup setup.",
        );
        Ok(Health::Fine)
    }
}

fn installation(backup: &Backup) -> Result<Installation> {
    let packaging = Packaging {
        distribution: Distribution::of_this_node(),
        family: backup.server.family,
    };
    let server = Resource {
        parameters: provision::discover()?,
        ..Resource::default()
    };
    Installation::plan(&server, packaging.unit(), packaging.option_directory())
}

fn describe(scope: &Scope) -> String {
    let Scope::Named { tables, schemas } = scope else {
        return "all schemas".to_owned();
    };
    let schemas = schemas.iter().map(|name| format!("the schema {name}"));
    tables
        .iter()
        .map(TableName::to_string)
        .chain(schemas)
        .collect::<Vec<_>>()
        .join(", ")
}

fn print_plan(scope: &Scope, survey: &Survey) {
    say(&format!("This REPLACES {} on all nodes.", describe(scope)));
    if let Scope::Cluster = scope {
        say(&format!(
            "At present they are: {}. Those that were dropped since that moment come back too. Tables that prove to be unchanged \
             stay in place.",
            survey.schemas.join(", ")
        ));
    }
    say(
        "The restored tables are loaded beside the live ones and compared first, so each node needs room for them. \
         Queries fail for a moment while they are exchanged. The live tables, with all writes until then, are kept in \
         SCHEMA_before_restore_TIME. Accounts stay as they are now, and MEMORY tables come back empty.",
    );
    for target in &survey.missing {
        say(&format!("The {target} does not exist now."));
    }
    if !survey.descendants.is_empty() {
        let text =
            "Deletes or updates cascade to other tables, which are NOT restored. To bring back their rows too, add:";
        output::say_painted(Colour::Yellow, text);
        output::say(&format!("    {}", table_options(&survey.descendants)));
    }
}

fn print_descendants(recorder: &Recorder, same_moment: &str, tables: &[TableName]) {
    if tables.is_empty() {
        return;
    }
    let text = "Check this: tables that cascade from a restored one have changed since that moment, and may still lack rows. \
                To restore them too:";
    let command = format!("{same_moment} {}", table_options(tables));
    recorder.note_error(&format!("{text} {command}"));
    output::say_painted(Colour::Yellow, text);
    output::say(&format!("    {command}"));
}

/// The `--table` options for these tables, quoted for a shell.
pub(super) fn table_options(tables: &[TableName]) -> String {
    let mut options = Vec::new();
    for table in tables {
        let name = output::printable(&input::table_argument(table));
        options.push(format!("--table {}", shlex::try_quote(&name).unwrap_or_default()));
    }
    options.join(" ")
}

fn print_outcome(recorder: &Recorder, scope: &Scope, outcome: &Outcome) -> Health {
    let text = format!(
        "Restored {}. Tables: {}. Rows: {}.",
        describe(scope),
        outcome.tables,
        outcome.rows
    );
    output::say_painted(Colour::Green, &text);
    if outcome.unchanged_tables > 0 {
        say(&format!(
            "Tables that were unchanged, and stayed in place: {}.",
            outcome.unchanged_tables
        ));
    }
    if let Some(doubt) = &outcome.doubt {
        say(&format!(
            "All tables were loaded, because none was certain to be unchanged: {doubt}."
        ));
    }
    if !outcome.kept.is_empty() {
        say("The previous tables and definitions are in these schemas. Drop them when you no longer need them:");
        outcome
            .kept
            .iter()
            .for_each(|schema| output::say_wrapped("    ", schema));
    }
    if !outcome.disabled_events.is_empty() {
        say(&format!(
            "These events are back, but disabled: {}. Start them with ALTER EVENT.",
            outcome.disabled_events.join(", ")
        ));
    }
    print_problems(recorder, &outcome.problems);
    if outcome.problems.is_empty() && outcome.changed_descendants.is_empty() {
        Health::Fine
    } else {
        Health::Degraded
    }
}

fn print_problems(recorder: &Recorder, problems: &[String]) {
    problems
        .iter()
        .for_each(|problem| recorder.say_painted_error(Colour::Yellow, &format!("Check this: {problem}.")));
}

fn say(text: &str) {
    output::say_wrapped("", text);
}
