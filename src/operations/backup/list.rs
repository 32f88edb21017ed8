//! `baton restore --list TABLE`: the recent changes of a table, each with the GTID to stop before.

use super::location::Location;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::mysql::backup::search::{self, Name};
use crate::output::{self, Ticker};
use crate::sys::clock;

const DEFAULT_SECONDS: i64 = 24 * 3600;

pub(super) fn run(location: &Location<'_>, table: &str, since: Option<i64>, until: Option<i64>) -> Result<Health> {
    let archives = location.archives()?;
    let ends = archives
        .iter()
        .filter_map(|archive| Some((archive, archive.segments.last()?.until)));
    let Some((archive, end)) = ends.max_by_key(|(_, end)| *end) else {
        return Err(Error::State(format!(
            "{} has no archived binary logs on this node",
            location.directory.display()
        )));
    };
    let first = archive.segments.first().map_or(end, |first| first.since);
    let since = since.unwrap_or(until.unwrap_or(end) - DEFAULT_SECONDS);
    let ticker = Ticker::start();
    let period = since..until.unwrap_or(i64::MAX);
    let found = search::search(&archive.segments, &Name::parse(table), &period, &|text| {
        ticker.describe(text)
    })?;
    let (from, to) = (clock::exact(since.max(first)), clock::exact(end.min(period.end)));
    let changes = found.changes();
    output::say_wrapped(
        "",
        &format!(
            "Transactions that changed {table} from {from} to {to}: {}.",
            found.total
        ),
    );
    if found.compressed > 0 {
        output::say(&format!(
            "{} compressed transactions were not searched.",
            found.compressed
        ));
    }
    if changes.is_empty() {
        output::say("Check the name (SCHEMA.TABLE), or look further back with --since TIME.");
        return Ok(Health::Degraded);
    }
    if (changes.len() as u64) < found.total {
        output::say("These are the latest and the largest. To see others, use --since and --until.");
    }
    for change in changes {
        output::say(&format!("\n{}  {}", clock::exact(change.time), change.gtid));
        output::say_wrapped("    ", &change.describe());
    }
    output::say("\nTo get the data as it was just before one of them:");
    output::say(&format!("    baton restore --until GTID{}", location.typed()));
    Ok(Health::Fine)
}
