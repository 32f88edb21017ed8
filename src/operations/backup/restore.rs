//! `baton restore` and `baton backup verify`: both build a scratch server, and neither touches the live data.

use super::location::{self, Location, quoted};
use super::{input, list};
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::mysql::backup::archive::Archive;
use crate::mysql::backup::plan::{self, Period, Until};
use crate::mysql::backup::scratch::Scratch;
use crate::mysql::backup::search;
use crate::output::{self, Colour, Ticker};
use crate::sys::clock;

#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("task").args(["until", "list", "remove"]).required(true).multiple(true))]
pub(crate) struct Options {
    /// Stop just before this time ('14:02', '2027-03-01 14:02 UTC', '10 minutes ago') or this GTID, or at `latest`
    #[arg(long, value_name = "TIME|GTID")]
    until: Option<String>,
    /// Restore nothing, but list recent changes of this table with their GTIDs
    #[arg(long, value_name = "SCHEMA.TABLE")]
    list: Option<String>,
    /// Where the list begins [default: 24 hours before its end]
    #[arg(long, value_name = "TIME", requires = "list")]
    since: Option<String>,
    /// Stop this node's scratch server, and delete its data
    #[arg(long, conflicts_with_all = ["until", "list"])]
    remove: bool,
    #[command(flatten)]
    location: location::Options,
}

pub(crate) fn run(context: Result<ClusterContext>, options: &Options) -> Result<Health> {
    let location = Location::find(context, &options.location)?;
    match (&options.list, &options.until) {
        (Some(table), until) => {
            let time = |text: &Option<String>| text.as_deref().map(input::time).transpose();
            list::run(&location, table, time(&options.since)?, time(until)?)
        }
        (None, Some(until)) => restore(&location, &input::until(until)?),
        (None, None) => remove(&location.scratch("scratch")?),
    }
}

fn restore(location: &Location<'_>, until: &Until) -> Result<Health> {
    let scratch = location.scratch("scratch")?;
    let archives = location.archives()?;
    let periods = plan::periods(&archives);
    let chosen = plan::choose(&periods, until).filter(|it| *until != Until::Latest || is_current(&archives, it));
    if let Some(node) = better_node(location, chosen, until)? {
        return location.continue_on(&node, &["restore", "--until", &input::as_argument(until)]);
    }
    let Some(period) = chosen else {
        return refuse(&unreachable(location, &archives, &periods, until));
    };
    let point = match until {
        Until::Time(time) => clock::exact(*time),
        Until::Latest => clock::exact(period.until()),
        Until::Gtid(gtid) => match search::time_of(period.segments, gtid)? {
            Some(time) => format!("{gtid} ({})", clock::exact(time)),
            None => {
                return refuse(&format!(
                    "{gtid} is not in the archive. To find a GTID: baton restore --list TABLE."
                ));
            }
        },
    };
    if scratch.is_complete() {
        let (directory, options) = (scratch.directory.display(), location.typed());
        let node = clock::host_name();
        return refuse(&format!(
            "{directory} has an earlier restore. Use --into, or run on {node}: baton restore --remove{options}."
        ));
    }
    let backup = clock::exact(period.backup.finished);
    output::say_wrapped(
        "",
        &format!("Restoring to just before {point}, from the backup of {backup}."),
    );
    let ticker = Ticker::start();
    let replayed = scratch.restore(period, until, &|text| ticker.describe(text))?;
    drop(ticker);
    let last = replayed
        .last
        .map(|(gtid, time)| format!(", the last at {} ({gtid})", clock::exact(time)));
    output::say_wrapped(
        "",
        &format!(
            "Transactions replayed: {}{}.",
            replayed.transactions,
            last.unwrap_or_default()
        ),
    );
    print_next_steps(location, &scratch, period);
    Ok(Health::Fine)
}

/// Another node that may reach the target, if this one does not.
fn better_node(location: &Location<'_>, own: Option<Period<'_>>, until: &Until) -> Result<Option<String>> {
    let mut others = location.others()?;
    others.retain(|(_, report)| match (own, until) {
        (None, _) => report.oldest_backup.is_some(),
        (Some(own), Until::Latest) => report.restorable.is_some() && report.archived_until > Some(own.until()),
        (Some(_), Until::Time(_) | Until::Gtid(_)) => false,
    });
    let target = if let Until::Time(time) = until { *time } else { i64::MAX };
    let best = others.into_iter().min_by_key(|(_, report)| {
        let has_no_gap = report.restorable.is_some_and(|it| it.oldest <= target);
        (!has_no_gap, report.oldest_backup)
    });
    Ok(best.map(|(node, _)| node))
}

/// Whether no archived transaction comes after this period.
fn is_current(archives: &[Archive], period: &Period<'_>) -> bool {
    let mut chains = archives
        .iter()
        .filter_map(|archive| plan::chains(&archive.segments).next_back()?.first());
    !chains.any(|first| first.since > period.until())
}

fn refuse(reason: &str) -> Result<Health> {
    output::say_wrapped("", &format!("{reason} Nothing was restored."));
    Ok(Health::Degraded)
}

/// Why no backup reaches this point.
fn unreachable(location: &Location<'_>, archives: &[Archive], periods: &[Period<'_>], until: &Until) -> String {
    let (Some(first), Some(last)) = (periods.first(), periods.iter().max_by_key(|it| it.until())) else {
        return format!("There is no backup in {} on this node.", location.directory.display());
    };
    let (target, is_before): (String, &dyn Fn(&Period<'_>) -> bool) = match until {
        Until::Time(time) => (clock::exact(*time), &move |period| period.backup.finished <= *time),
        Until::Gtid(gtid) => (gtid.to_string(), &move |period| !period.backup.position.reaches(gtid)),
        Until::Latest => ("the end of the archive".to_owned(), &|_| true),
    };
    let Some(before) = periods.iter().filter(|it| is_before(it)).max_by_key(|it| it.until()) else {
        return format!(
            "{target} is before the oldest backup, of {}.",
            clock::exact(first.backup.finished)
        );
    };
    let (end, position) = (
        before.until(),
        before.segments.last().map_or(&before.backup.position, |it| &it.end),
    );
    let chains = archives.iter().flat_map(|archive| plan::chains(&archive.segments));
    let later = chains
        .filter_map(<[_]>::first)
        .filter(|it| it.since >= end && it.start != *position);
    match later.min_by_key(|it| it.since) {
        Some(next) => {
            let resumes = periods
                .iter()
                .find(|it| it.backup.finished > end)
                .map(|it| it.backup.finished);
            let resumes = resumes.map(|time| format!(", and again from the backup of {}", clock::exact(time)));
            format!(
                "Cannot reach {target}: the binary logs have a gap from {} (after {position}) to {} (after {}). A restore is \
                 possible up to its beginning{}.",
                clock::exact(end),
                clock::exact(next.since),
                next.start,
                resumes.unwrap_or_default()
            )
        }
        None => format!(
            "{target} is not in the archive, which ends at {}. For everything up to there: --until latest.",
            clock::exact(last.until())
        ),
    }
}

fn print_next_steps(location: &Location<'_>, scratch: &Scratch, period: Period<'_>) {
    let client = period.backup.client();
    let login = format!("--defaults-file={}", quoted(&scratch.client_file()));
    let node = location
        .context
        .as_ref()
        .map_or_else(clock::host_name, |it| it.own_name.clone());
    let (dump, load) = (period.backup.dump_command(&login), location.on_primary(client));
    output::say_painted(
        Colour::Green,
        &format!("The scratch server is running on {node}. The live data is unchanged."),
    );
    output::say(&format!("\nOn {node}, to look at it:\n    {client} {login}"));
    output::say("To copy a table to the primary, REPLACING the live table and any later changes in it:");
    output::say(&format!("    {dump} | {load} SCHEMA"));
    output::say("To make it a new cluster, stop it:");
    output::say(&format!("    {client} {login} -e 'DROP USER CURRENT_USER; SHUTDOWN'"));
    let data = quoted(&scratch.data());
    output::say_wrapped(
        "  ",
        &format!(
            "and move {data} to the data directory of a new server, on which you run baton setup (see docs/backup.md)."
        ),
    );
    output::say(&format!(
        "When you are done, on {node}:\n    baton restore --remove{}",
        location.typed()
    ));
}

fn remove(scratch: &Scratch) -> Result<Health> {
    let directory = scratch.directory.display();
    if !scratch.exists() {
        output::say_wrapped(
            "",
            &format!("This node has no scratch server in {directory}. Run this on the node of the restore."),
        );
        return Ok(Health::Degraded);
    }
    Ticker::during(|| scratch.remove())?;
    output::say(&format!("Deleted the scratch server in {directory}."));
    Ok(Health::Fine)
}

pub(super) fn verify(context: Result<ClusterContext>, options: &location::Options) -> Result<Health> {
    let location = Location::find(context, options)?;
    let archives = location.archives()?;
    let periods = plan::periods(&archives);
    let elsewhere = location
        .others()?
        .into_iter()
        .filter_map(|(node, it)| Some((it.restorable?.newest, node)));
    if let Some((time, node)) = elsewhere.max()
        && periods.last().is_none_or(|own| own.backup.finished < time)
    {
        return location.continue_on(&node, &["backup", "verify"]);
    }
    let Some(period) = periods.last().copied().filter(|it| is_current(&archives, it)) else {
        return refuse(&unreachable(&location, &archives, &periods, &Until::Latest));
    };
    output::say(&format!(
        "Verifying the backup of {}.",
        clock::exact(period.backup.finished)
    ));
    let ticker = Ticker::start();
    let failure = match location.scratch("verify")?.check(period, &|text| ticker.describe(text)) {
        Ok((replayed, checked)) if checked.errors.is_empty() => {
            let (tables, count, until) = (checked.tables, replayed.transactions, clock::exact(period.until()));
            let text = format!(
                "The backup is good: {count} transactions were replayed up to {until}, and {tables} tables passed CHECK TABLE."
            );
            output::say_painted(Colour::Green, &text);
            let own = archives
                .iter()
                .find(|archive| period.backup.directory.starts_with(&archive.root));
            // A copy of the directory may be read-only.
            let _ = own.map(|archive| archive.note_verified(clock::unix_seconds()));
            return Ok(Health::Fine);
        }
        Ok((_, checked)) => Error::State(checked.errors.join("; ")),
        Err(error) => error,
    };
    output::say_painted(Colour::Red, &format!("The verification failed: {failure}"));
    output::say("If the backup is damaged, take a new one:\n    baton backup now");
    Ok(Health::Critical)
}
