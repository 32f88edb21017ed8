//! Which backup and which binary logs reach a point in time, and which are no longer needed. No I/O.

use super::archive::{Archive, Backup, Segment};
use super::{Position, Restorable};
use crate::mysql::decide::completeness::with_epoch;
use crate::mysql::gtid::GtidState;
use crate::mysql::gtid::mariadb::GtidList;
use crate::mysql::state::Epoch;

const DAY: i64 = 24 * 3600;

/// Where a restore stops.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Until {
    /// Before the first transaction that committed at this time or later.
    Time(i64),
    /// Before this transaction.
    Gtid(Position),
    /// At the end of the archive.
    Latest,
}

/// A backup, and the segments without a gap that continue it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Period<'a> {
    pub(crate) backup: &'a Backup,
    pub(crate) segments: &'a [Segment],
}

impl Period<'_> {
    /// Every transaction before this time can be restored.
    pub(crate) fn until(&self) -> i64 {
        let logged = self.segments.last().map(|last| last.until);
        logged.unwrap_or_default().max(self.backup.finished)
    }

    fn reaches(&self, until: &Until) -> bool {
        match until {
            Until::Time(time) => (self.backup.finished..=self.until()).contains(time),
            Until::Gtid(gtid) => {
                !self.backup.position.reaches(gtid) && self.segments.last().is_some_and(|last| last.end.reaches(gtid))
            }
            Until::Latest => true,
        }
    }
}

/// The runs of segments without a gap, oldest first.
pub(crate) fn chains(segments: &[Segment]) -> impl DoubleEndedIterator<Item = &[Segment]> {
    segments.chunk_by(|one, next| !next.follows_gap && next.start == one.end && next.lineage == one.lineage)
}

fn continues(chain: &[Segment], backup: &Backup) -> bool {
    // After RESET MASTER, a later chain begins at a position that every backup reaches.
    let began_before = |first: &Segment| first.since <= backup.finished && backup.position.reaches(&first.start);
    let fits =
        |first: &Segment| first.lineage == backup.lineage && (began_before(first) || first.start == backup.position);
    !backup.is_abandoned && chain.first().is_some_and(fits)
}

/// For each backup, the longest period. The binary logs may be those of another node. Oldest first.
pub(crate) fn periods(archives: &[Archive]) -> Vec<Period<'_>> {
    let mut periods = Vec::new();
    for backup in archives.iter().flat_map(|archive| &archive.backups) {
        let chains = archives.iter().flat_map(|archive| chains(&archive.segments));
        let longest = chains
            .filter(|chain| continues(chain, backup))
            .max_by_key(|chain| chain.last().map(|it| it.until));
        let segments = longest.unwrap_or_default();
        periods.push(Period { backup, segments });
    }
    periods.sort_by_key(|period| period.backup.finished);
    periods
}

/// The period with the least to replay.
pub(crate) fn choose<'a>(periods: &[Period<'a>], until: &Until) -> Option<Period<'a>> {
    let fitting = periods.iter().copied().filter(|period| period.reaches(until));
    match until {
        Until::Latest => fitting.max_by_key(Period::until),
        Until::Time(_) | Until::Gtid(_) => fitting.max_by_key(|period| period.backup.finished),
    }
}

/// This node's backups that its newest binary logs continue.
pub(crate) fn restorable(archive: &Archive, cluster_id: &str) -> Option<Restorable> {
    let current = chains(&archive.segments).next_back()?;
    let is_usable = |backup: &&Backup| backup.lineage.cluster == cluster_id && continues(current, backup);
    let (oldest, newest) = (
        archive.backups.iter().find(is_usable)?,
        archive.backups.iter().rfind(is_usable)?,
    );
    Some(Restorable {
        oldest: oldest.finished,
        newest: newest.finished,
        request: newest.request,
    })
}

/// The start of the period that must stay restorable.
pub(crate) fn horizon(now: i64, keep_days: u16) -> i64 {
    now - DAY * i64::from(keep_days)
}

/// What can be deleted. A backup goes only when a newer one reaches back to the horizon, here or on another node: `oldest_elsewhere`
/// has the time of each node's oldest restorable backup.
pub(crate) fn expired<'a>(
    archive: &'a Archive,
    oldest_elsewhere: &[i64],
    horizon: i64,
) -> (&'a [Backup], &'a [Segment]) {
    let mut usable = periods(std::slice::from_ref(archive));
    usable.retain(|period| period.until() >= horizon);
    let times = usable
        .iter()
        .map(|period| &period.backup.finished)
        .chain(oldest_elsewhere);
    let last_needed = times.filter(|time| **time <= horizon).max();
    let count = archive
        .backups
        .partition_point(|backup| Some(&backup.finished) < last_needed);
    let (backups, kept) = archive.backups.split_at(count);
    // The extra day is for another node's backup, which these logs continue too.
    let is_needed = |segment: &Segment| {
        let needs = |backup: &Backup| backup.lineage == segment.lineage && !backup.position.reaches(&segment.end);
        segment.until >= horizon - DAY || kept.iter().any(needs)
    };
    let last = archive.segments.len().saturating_sub(1);
    (
        backups,
        &archive.segments[..archive.segments.iter().position(is_needed).unwrap_or(last)],
    )
}

/// Whether some of these transactions from before a failover are certainly not in the new primary's history.
pub(super) fn is_abandoned(gtids: &Position, primary: &GtidState, epoch: Option<&Epoch>) -> bool {
    let primary = with_epoch(primary, epoch);
    let (state, current) = (&primary.mariadb, primary.resume_position());
    let is_lost = |gtid| {
        let alone = Position::from(GtidList::from_iter([gtid]));
        let at_promotion = epoch.map_or(&current, |epoch| &epoch.position);
        // A MariaDB server that was rebuilt does not show which servers wrote its older transactions.
        !state.has_executed(gtid) && (state.shows(gtid) || !at_promotion.reaches(&alone))
    };
    !primary.mysql.covers(&gtids.set) || gtids.list.iter().any(is_lost)
}

#[cfg(test)]
#[path = "plan_tests.rs"]
mod tests;
