//! `baton restore --list TABLE`: the recent changes of a table, each with the GTID to stop before.

use std::time::Duration;

use super::destination::table_options;
use super::location::Location;
use super::{input, source};
use crate::error::{Error, Result};
use crate::health::Health;
use crate::mysql::backup::archive::Archive;
use crate::mysql::backup::changes::{self, Change, Subject};
use crate::mysql::backup::plan::{self, Until};
use crate::mysql::backup::search;
use crate::mysql::records::restores;
use crate::operations::outcome::{CommandResult, Details, Transaction};
use crate::output::{self, Ticker};
use crate::remote::Node;
use crate::sys::clock;

const DEFAULT_PERIOD_SECONDS: i64 = 24 * 3600;
/// How long an exchange of tables may take. The restore history records its end, and the binary log its beginning.
const EXCHANGE_SECONDS: i64 = 600;
const SEARCH_TIMEOUT: Duration = Duration::from_hours(1);

pub(super) fn run(
    location: &Location<'_>,
    table: &str,
    since: Option<i64>,
    until: Option<&Until>,
) -> Result<CommandResult> {
    let (archives, shortfall) = location.archives()?;
    if let Some(node) = node_with_earlier_logs(location, &archives, since, until)? {
        match list_on(location, &node, table, since, until) {
            Ok(result) => return Ok(result),
            Err(error) => output::say_wrapped("", &format!("Only {node} has the earlier binary logs, but: {error}.")),
        }
    }
    let ends = archives
        .iter()
        .filter_map(|archive| Some((archive, archive.segments.last()?.until)));
    let Some((archive, end)) = ends.max_by_key(|(_, end)| *end) else {
        return Err(Error::State(format!(
            "{} has no archived binary logs on this node",
            location.directory.display()
        )));
    };
    let until = match until {
        Some(Until::Time(time)) => Some(*time),
        Some(Until::Gtid(gtid)) => {
            let time = search::time_of(&archive.segments, gtid)?;
            Some(1 + time.ok_or_else(|| Error::State(format!("{gtid} is not in the archive")))?)
        }
        Some(Until::Latest) | None => None,
    };
    let first = archive.segments.first().map_or(end, |first| first.since);
    let since = since.unwrap_or(until.unwrap_or(end) - DEFAULT_PERIOD_SECONDS);
    let ticker = Ticker::start();
    let period = since..until.unwrap_or(i64::MAX);
    let subject = subject(location, table);
    let found = changes::search(&archive.segments, &subject, &period, &|text| ticker.describe(text))?;
    let from = clock::exact(since.max(first));
    let to = clock::exact(end.min(period.end));
    let mut changes = found.changes();
    if let Some(context) = location.context.as_ref().filter(|_| location.is_live) {
        // Ignores an error: the server may be stopped, or its logs encrypted. The list is complete without the statement texts.
        let _ = changes::add_statements(&context.resource, &subject, &mut changes);
    }
    let listed = changes.iter().map(|change| Transaction {
        gtid: change.gtid.to_string(),
        unix_seconds: change.time,
        description: change.describe(),
    });
    let details = Details {
        transactions: Some(listed.collect()),
        ..Details::default()
    };
    shortfall.inspect(|text| output::say_wrapped("", text));
    output::say_wrapped(
        "",
        &format!(
            "Transactions that changed {table} from {from} to {to}: {}.",
            found.total
        ),
    );
    if changes.is_empty() {
        location
            .recorder
            .say_error("Check the name (SCHEMA.TABLE), or look further back with --since TIME.");
        return Ok(CommandResult {
            state: Health::Degraded,
            details,
        });
    }
    if (changes.len() as u64) < found.total {
        output::say("These are the latest and the largest. To see others, use --since and --until.");
    }
    for change in &changes {
        print_change(location, change);
    }
    output::say("\nTo get the data as it was just before one of them:");
    output::say(&format!("    baton restore --until GTID{}", location.typed()));
    output::say("Add --table SCHEMA.TABLE to put that table in place of the live one.");
    Ok(CommandResult {
        state: Health::Fine,
        details,
    })
}

/// Returns another node if that node has the binary logs for the beginning of the period, and this node does not.
fn node_with_earlier_logs(
    location: &Location<'_>,
    archives: &[Archive],
    since: Option<i64>,
    until: Option<&Until>,
) -> Result<Option<String>> {
    if location.others()?.is_empty() {
        return Ok(None);
    }
    let Some((node, oldest)) = source::node_with_older_backup(&location.reports()?, &location.node()) else {
        return Ok(None);
    };
    let start = match (since, until) {
        (Some(since), _) => since,
        (None, Some(Until::Time(time))) => time - DEFAULT_PERIOD_SECONDS,
        (None, Some(Until::Gtid(_))) => oldest,
        (None, Some(Until::Latest) | None) => clock::unix_seconds() - DEFAULT_PERIOD_SECONDS,
    };
    let mut own = archives
        .iter()
        .filter_map(|archive| plan::chains(&archive.segments).next_back()?.first());
    Ok(own.all(|first| first.since > start.max(oldest)).then_some(node))
}

fn list_on(
    location: &Location<'_>,
    node: &str,
    table: &str,
    since: Option<i64>,
    until: Option<&Until>,
) -> Result<CommandResult> {
    #[derive(serde::Deserialize)]
    struct Listed {
        state: Health,
        error: Option<String>,
        transactions: Option<Vec<Transaction>>,
    }
    let mut arguments = vec!["restore".to_owned(), format!("--list={table}")];
    arguments.extend(since.map(|since| format!("--since=@{since}")));
    arguments.extend(until.map(|until| format!("--until={}", input::as_argument(until))));
    arguments.extend(location.remote_arguments());
    let remote = Node::connect(node)?;
    output::say(&format!("Continuing on {node}."));
    let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
    let listed: Listed = Ticker::during(|| remote.relay(&arguments, SEARCH_TIMEOUT))?;
    listed.error.inspect(|error| location.recorder.note_error(error));
    let details = Details {
        transactions: listed.transactions,
        ..Details::default()
    };
    Ok(CommandResult {
        state: listed.state,
        details,
    })
}

fn subject(location: &Location<'_>, table: &str) -> Subject {
    let mut subject = Subject::parse(table);
    let has_keys = location
        .context
        .as_ref()
        .is_some_and(|context| subject.add_ancestors(&context.resource).is_ok());
    if !has_keys {
        output::say_wrapped(
            "",
            "The foreign keys are unknown without a live server on this node, so cascaded deletes are not listed.",
        );
    }
    subject
}

fn print_change(location: &Location<'_>, change: &Change) {
    output::say(&format!("\n{}  {}", clock::exact(change.time), change.gtid));
    output::say_wrapped("    ", &change.describe());
    let scope = match change.restored.and_then(|_| recorded_scope(location, change)) {
        Some(scope) => {
            output::say("    To undo that:");
            scope
        }
        None if change.replaced.is_empty() => return,
        None => {
            output::say("    To bring back the tables that it replaced:");
            table_options(&change.replaced)
        }
    };
    output::say(&format!(
        "        baton restore --until {} {scope}{}",
        change.gtid,
        location.typed()
    ));
}

/// The option with which this restore has replaced whole schemas, including their views and routines, if the history has it.
fn recorded_scope(location: &Location<'_>, change: &Change) -> Option<String> {
    let context = location.context.as_ref().filter(|_| location.is_live)?;
    let history = restores::read(&context.configuration, &context.resource.id).ok()?;
    let exchange = change.time..change.time + EXCHANGE_SECONDS;
    let restore = history
        .iter()
        .find(|restore| clock::unix_seconds_of(&restore.at).is_some_and(|at| exchange.contains(&at)))?;
    let mut scope = Vec::new();
    let mut words = shlex::split(&restore.command)?.into_iter();
    while let Some(word) = words.next() {
        match word.as_str() {
            "--cluster" => scope.push(word),
            "--schema" | "--table" => scope.extend([word, words.next()?]),
            _ => {}
        }
    }
    let has_schemas = scope.iter().any(|word| word == "--cluster" || word == "--schema");
    let options = shlex::try_join(scope.iter().map(String::as_str)).ok()?;
    has_schemas.then(|| output::printable(&options))
}
