//! Whether a node's data can be replaced without asking: it must have no change that a client saw committed and the primary lacks.

use super::completeness::with_epoch;
use super::repair::is_harmless;
use crate::mysql::gtid::GtidState;
use crate::mysql::state::{Epoch, Record, Server, Transaction};

/// A transaction that this node has and the primary lacks.
pub(crate) struct Extra {
    pub(crate) transaction: Transaction,
    pub(crate) origin: Origin,
}

/// Which server process logged a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The one that was promoted. It has crashed.
    Crashed,
    /// The one that was promoted. It still runs or has shut down, and in a shutdown MySQL reports waiting commits as successful.
    Promoted,
    /// A later one, which may have accepted writes without semi-sync.
    Restarted,
}

/// What a node has beyond the primary, if none of it is needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Surplus {
    Nothing,
    /// Errant transactions that changed no rows.
    Harmless(usize),
    /// Transactions of a former primary that no replica had acknowledged.
    Uncommitted(usize),
}

/// Whether this former primary has not replicated since, and the primary has every transaction that it reported as committed.
pub(crate) fn was_succeeded(record: &Record, epoch: &Epoch) -> bool {
    record.epoch.is_some()
        && !record.has_followed()
        && !record.was_shutting_down
        && epoch.succeeds(record.last_opened())
}

/// Whether its commit had to wait for a replica. An administrator can also write on a server that was demoted.
fn was_written_as_primary(extra: &Extra, record: &Record) -> bool {
    match extra.origin {
        Origin::Restarted => false,
        _ if !record.demoted_at.is_empty() => record.demoted_at.reaches(&extra.transaction.gtid),
        Origin::Crashed => true,
        Origin::Promoted => false,
    }
}

/// The node's GTIDs without its own extra transactions. None if the primary lacks more than those, or they cannot be compared.
pub(crate) fn common_part(mine: &Server, record: &Record, primary: &Server, epoch: &Epoch) -> Option<GtidState> {
    if record.is_new() || record.broken_history(Some(epoch)).is_some() || mine.gtid_problem().is_some() {
        return None;
    }
    let theirs = with_epoch(&primary.gtids, Some(epoch));
    let mut shared = theirs.written_by(mine.server_id, &mine.server_uuid);
    // A primary that was rebuilt does not show MariaDB's older GTIDs.
    let earlier = record.epoch.iter().map(|own| &own.position);
    for position in earlier.chain(&record.own_transactions) {
        shared = shared.union(position);
    }
    let common = mine.gtids.without_own(mine.server_id, &mine.server_uuid, &shared);
    theirs.lacks(&common).is_empty().then_some(common)
}

/// None if one of them may be the only copy of a committed change.
pub(crate) fn judge(extras: &[Extra], record: &Record, epoch: &Epoch, memory_tables: &[String]) -> Option<Surplus> {
    let changes = || extras.iter().filter(|it| !is_harmless(&it.transaction, memory_tables));
    match changes().count() {
        0 if extras.is_empty() => Some(Surplus::Nothing),
        0 => Some(Surplus::Harmless(extras.len())),
        count if was_succeeded(record, epoch) && changes().all(|it| was_written_as_primary(it, record)) => {
            Some(Surplus::Uncommitted(count))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mysql::gtid::Position;

    #[test]
    fn rows_are_dispensable_only_if_their_commits_waited_and_proven_promotions_followed() {
        let at = |text| Position::parse(text).unwrap();
        let extra = |has_rows, origin| Extra {
            transaction: Transaction {
                gtid: at("0-1-7"),
                has_rows,
                ..Transaction::default()
            },
            origin,
        };
        let epoch = |number, proven, unproven_before| Epoch {
            number,
            proven,
            unproven_before,
            ..Epoch::default()
        };
        let former = |change: &dyn Fn(&mut Record)| {
            let mut record = Record {
                epoch: Some(epoch(4, true, 0)),
                ..Record::default()
            };
            change(&mut record);
            record
        };
        let (killed, next) = (former(&|_| {}), epoch(5, true, 0));
        let demoted = former(&|it| it.demoted_at = at("0-1-7"));
        let demoted_earlier = former(&|it| it.demoted_at = at("0-1-6"));
        let rejoined = former(&|it| it.own_transactions = Some(at("0-1-6")));
        let stopping = former(&|it| it.was_shutting_down = true);
        for (record, origin, epoch, is_dispensable) in [
            (&killed, Origin::Crashed, &next, true),
            (&demoted, Origin::Promoted, &next, true),
            (&killed, Origin::Promoted, &next, false),
            (&killed, Origin::Restarted, &next, false),
            (&demoted, Origin::Restarted, &next, false),
            (&demoted_earlier, Origin::Crashed, &next, false),
            (&rejoined, Origin::Crashed, &next, false),
            (&stopping, Origin::Crashed, &next, false),
            (&killed, Origin::Crashed, &epoch(5, false, 0), false),
            (&killed, Origin::Crashed, &epoch(6, true, 5), false),
        ] {
            let extras = [extra(true, origin), extra(false, Origin::Restarted)];
            let expected = is_dispensable.then_some(Surplus::Uncommitted(1));
            assert_eq!(
                judge(&extras, record, epoch, &[]),
                expected,
                "{record:?} {origin:?} {epoch:?}"
            );
            assert_eq!(judge(&extras[1..], record, epoch, &[]), Some(Surplus::Harmless(1)));
        }
    }
}
