//! Chooses the backup and the node for a restore, or explains why there is none.

use std::time::Duration;

use super::location::Location;
use crate::error::Result;
use crate::health::Health;
use crate::health::backups::Reports;
use crate::mysql::backup::BackupReport;
use crate::mysql::backup::archive::{self, Archive};
use crate::mysql::backup::plan::{self, Period, Until};
use crate::output::{self, Ticker};
use crate::recorder::Recorder;
use crate::sys::clock;
use crate::sys::deadline::Deadline;

/// How long the backup service may take to begin fetching a backup.
const BACKFILL_START_TIMEOUT: Duration = Duration::from_secs(30);
const BACKFILL_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The restorable periods on this node, limited to the backup named by `--backup` if there is one.
pub(super) fn periods<'a>(location: &Location<'_>, archives: &'a [Archive]) -> Vec<Period<'a>> {
    let mut periods = plan::periods(archives);
    periods.retain(|period| {
        location
            .options
            .backup
            .is_none_or(|wanted| period.backup.finished == wanted)
    });
    periods
}

pub(super) fn choose<'a>(archives: &[Archive], periods: &[Period<'a>], until: &Until) -> Option<Period<'a>> {
    plan::choose(periods, until).filter(|period| *until != Until::Latest || is_current(archives, period))
}

/// Another node that may reach the target if this one does not, or that has less to replay.
pub(super) fn better_node(location: &Location<'_>, own: Option<Period<'_>>, until: &Until) -> Result<Option<String>> {
    let target = if let Until::Time(time) = until { *time } else { i64::MAX };
    let is_better = |report: &BackupReport| match (own, location.options.backup, until) {
        (None, Some(wanted), _) => report.holds(wanted),
        (None, None, _) => report.oldest_backup.is_some(),
        (Some(_), Some(_), _) | (Some(_), None, Until::Gtid(_)) => false,
        (Some(own), None, Until::Time(_) | Until::Latest) => report.restorable.is_some_and(|theirs| {
            let is_newer =
                own.backup.finished < theirs.newest && theirs.newest <= target && report.archive_error.is_none();
            is_newer || *until == Until::Latest && report.archived_until > Some(own.until())
        }),
    };
    let best = location
        .others()?
        .into_iter()
        .filter(|(_, report)| is_better(report))
        .min_by_key(|(_, report)| {
            let has_no_gap = report.restorable.is_some_and(|period| period.oldest <= target);
            (!has_no_gap, report.oldest_backup)
        });
    Ok(best.map(|(node, _)| node))
}

/// Waits while this node fetches an older backup that the restore needs. Returns the reason if that backup will not arrive.
pub(super) fn await_backfill(location: &Location<'_>, until: &Until) -> Result<Option<String>> {
    let own_name = location.node();
    let mut ticker = None;
    let mut idle = Deadline::after(BACKFILL_START_TIMEOUT);
    loop {
        let reports = location.reports()?;
        let Some((holder, oldest)) = node_with_older_backup(&reports, &own_name) else {
            return Ok(None);
        };
        let (archives, _) = location.archives()?;
        let is_too_old = matches!(until, Until::Time(time) if *time < oldest);
        if is_too_old || choose(&archives, &periods(location, &archives), until).is_some() {
            return Ok(None);
        }
        let alternative =
            format!("move the primary there with `baton switchover {holder}`, and run this command again");
        let own = reports.get(&own_name).cloned().unwrap_or_default();
        if own.is_mirroring || own.percent.is_some() {
            idle = Deadline::after(BACKFILL_START_TIMEOUT);
        } else if own.mirror_error.is_some() || idle.expired() {
            let cause = own.mirror_error.map(|error| format!(" ({error})")).unwrap_or_default();
            return Ok(Some(format!(
                "{holder} has older backups, which {own_name} has not fetched{cause}. To use them, {alternative}."
            )));
        }
        ticker.get_or_insert_with(|| {
            let text = format!("Waiting for {own_name} to fetch the older backups from {holder}. If that takes too long, {alternative}.");
            output::say_wrapped("", &text);
            Ticker::start()
        });
        idle.pause(BACKFILL_POLL_INTERVAL);
    }
}

/// The node whose restorable period begins first, and that time, if it is earlier than on `own_name`.
pub(super) fn node_with_older_backup(reports: &Reports, own_name: &str) -> Option<(String, i64)> {
    let oldest = |report: &BackupReport| Some(report.restorable?.oldest);
    let own = reports.get(own_name).and_then(oldest).unwrap_or(i64::MAX);
    let all = reports
        .iter()
        .filter_map(|(node, report)| Some((node.clone(), oldest(report)?)));
    all.filter(|(_, time)| *time < own).min_by_key(|(_, time)| *time)
}

pub(super) fn node_with_scratch(location: &Location<'_>) -> Result<Option<String>> {
    let mut others = location.others()?.into_iter();
    Ok(others
        .find(|(_, report)| report.has_scratch && location.is_default())
        .map(|(node, _)| node))
}

/// Whether no archived transaction comes after this period.
fn is_current(archives: &[Archive], period: &Period<'_>) -> bool {
    let mut chains = archives
        .iter()
        .filter_map(|archive| plan::chains(&archive.segments).next_back()?.first());
    !chains.any(|first| first.since > period.until())
}

pub(super) fn refuse(recorder: &Recorder, reason: &str) -> Result<Health> {
    recorder.say_error(&format!("{reason} Nothing was restored."));
    Ok(Health::Degraded)
}

/// Why no backup reaches this point.
pub(super) fn unreachable(
    location: &Location<'_>,
    archives: &[Archive],
    periods: &[Period<'_>],
    until: &Until,
) -> String {
    let (Some(first), Some(last)) = (periods.first(), periods.iter().max_by_key(|period| period.until())) else {
        let name = location.options.backup.map(archive::name_of).unwrap_or_default();
        let advice = match location.context {
            Some(_) if !location.is_live => {
                " Tables are restored on the primary, which needs a copy of that directory."
            }
            _ => "",
        };
        return format!(
            "There is no backup {name} in {} on {}.{advice}",
            location.directory.display(),
            location.node()
        );
    };
    let (target, is_before): (String, &dyn Fn(&Period<'_>) -> bool) = match until {
        Until::Time(time) => (clock::exact(*time), &move |period| period.backup.finished <= *time),
        Until::Gtid(gtid) => (gtid.to_string(), &move |period| !period.backup.position.reaches(gtid)),
        Until::Latest => ("the end of the archive".to_owned(), &|_| true),
    };
    let Some(before) = periods
        .iter()
        .filter(|period| is_before(period))
        .max_by_key(|period| period.until())
    else {
        return format!(
            "{target} is before the oldest backup, of {}.",
            clock::exact(first.backup.finished)
        );
    };
    let end = before.until();
    let position = before
        .segments
        .last()
        .map_or(&before.backup.position, |segment| &segment.end);
    let chains = archives.iter().flat_map(|archive| plan::chains(&archive.segments));
    let later = chains
        .filter_map(<[_]>::first)
        .filter(|segment| segment.since >= end && segment.start != *position);
    match later.min_by_key(|segment| segment.since) {
        Some(next) => {
            let resumes = periods
                .iter()
                .find(|period| period.backup.finished > end)
                .map(|period| period.backup.finished);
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
            "{target} is not in the archive, which ends at {}. {}.",
            clock::exact(last.until()),
            alternative(until, clock::unix_seconds())
        ),
    }
}

/// Suggests another `--until`. A time of day that is still in the future most likely means yesterday's, and `latest` would include the
/// mistake that the restore is meant to undo.
fn alternative(until: &Until, now: i64) -> String {
    const CLOCK_SKEW: i64 = 60;
    const DAY: i64 = 24 * 3600;
    match until {
        Until::Time(time) if (now + CLOCK_SKEW..now + DAY).contains(time) => format!(
            "That is in the future. If you meant the day before: --until '{}'",
            clock::day_before(*time, now)
        ),
        Until::Time(time) if *time >= now + DAY => "That is in the future: check the date".to_owned(),
        _ => "For everything up to there: --until latest".to_owned(),
    }
}
