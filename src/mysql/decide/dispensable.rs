//! Whether a node's data can be replaced without asking: it must have no change that a client saw committed and the primary lacks.

use super::completeness::with_epoch;
use super::repair::is_harmless;
use crate::mysql::gtid::mariadb::GtidList;
use crate::mysql::gtid::{GtidState, Position};
use crate::mysql::state::{Damage, Epoch, EpochId, Record, Server, Transaction};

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
    /// Such transactions on a replica, which received them after it had reported its position.
    ReceivedLate,
}

/// Whether this former primary has not replicated since, and the primary has every transaction that it reported as committed.
pub(crate) fn was_succeeded(record: &Record, epoch: &Epoch) -> bool {
    record.is_succeeded_by(epoch) && !record.has_followed() && !record.was_shutting_down
}

/// Whether the record alone shows that the primary has every commit that this node made or received as part of the cluster.
pub(crate) fn is_covered(record: &Record, epoch: &Epoch) -> bool {
    let is_ancestor = |followed: &EpochId| *followed == epoch.id() || epoch.succeeds(followed);
    let is_replica = record.has_followed() && record.followed.as_ref().is_some_and(is_ancestor);
    (is_replica || was_succeeded(record, epoch)) && !record.quarantined && record.broken_history(Some(epoch)).is_none()
}

/// Whether no client can have seen it committed without a replica. An administrator can also write on a server that was demoted.
fn was_written_as_primary(extra: &Extra, record: &Record) -> bool {
    match extra.origin {
        // The crash came before the statement had returned to its client.
        Origin::Restarted => extra.transaction.is_from_recovery && !extra.transaction.has_rows,
        _ if !record.demoted_at.is_empty() => record.demoted_at.reaches(&extra.transaction.gtid),
        Origin::Crashed => true,
        Origin::Promoted => false,
    }
}

/// Whether a replica received these transactions from a former primary, whose successors provably have every committed one.
fn arrived_late(lacking: &Position, record: &Record, epoch: &Epoch) -> bool {
    let received = &record.received_at_promotion;
    let is_succeeded = record.followed.as_ref().is_some_and(|ended| epoch.succeeds(ended));
    // A union also compares MariaDB's server IDs.
    is_succeeded && received.union(lacking) == *received
}

/// The node's GTIDs without its own extra transactions, and what the primary lacks of the rest. None if that may include committed
/// changes, or the two cannot be compared.
pub(crate) fn compare(mine: &Server, record: &Record, primary: &Server, epoch: &Epoch) -> Option<(GtidState, Surplus)> {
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
    let replicated = mine.gtids.without_own(mine.server_id, &mine.server_uuid, &shared);
    let lacking = theirs.lacks(&replicated);
    if lacking.is_empty() {
        return Some((replicated, Surplus::Nothing));
    }
    // InnoDB had committed them, so truncating the binary log did not roll them back.
    if was_succeeded(record, epoch) && record.truncated.reaches(&lacking) {
        let count = usize::try_from(lacking.count_beyond(&Position::default())).ok()?;
        return Some((replicated, Surplus::Uncommitted(count)));
    }
    arrived_late(&lacking, record, epoch).then_some((replicated, Surplus::ReceivedLate))
}

/// The GTIDs beyond `replicated` that the binary log must have a transaction for.
///
/// When MariaDB's crash recovery truncates the log, it keeps the GTIDs of the transactions that InnoDB had not flushed. Those are
/// in neither the log nor the tables, and were archived before the start.
pub(crate) fn expected_in_binlog(mine: &GtidState, replicated: &GtidState, record: &Record, epoch: &Epoch) -> Position {
    let mut expected = replicated.lacks(&mine.executed());
    let has_lost_unflushed = record.dropped_tail && record.damage == Some(Damage::Tables);
    if has_lost_unflushed && was_succeeded(record, epoch) {
        expected.list = GtidList::default();
    }
    expected
}

/// None if one of them may be the only copy of a committed change.
pub(crate) fn judge(extras: &[Extra], record: &Record, epoch: &Epoch, memory_tables: &[String]) -> Option<Surplus> {
    let changes = || {
        extras
            .iter()
            .filter(|extra| !is_harmless(&extra.transaction, memory_tables))
    };
    match changes().count() {
        0 if extras.is_empty() => Some(Surplus::Nothing),
        0 => Some(Surplus::Harmless(extras.len())),
        count if was_succeeded(record, epoch) && changes().all(|extra| was_written_as_primary(extra, record)) => {
            Some(Surplus::Uncommitted(count))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ended() -> Epoch {
        Epoch::unproven(4, "n1", "")
    }

    #[test]
    fn a_replica_gives_up_only_what_it_had_received_by_a_proven_promotion() {
        let at = |text: &str| Position::parse(text).unwrap();
        let mysql = |numbers| format!("3e11fa47-71ca-11e1-9e33-c80aa9429562:{numbers}");
        for (received, lacking, (number, proven, unproven_before), expected) in [
            ("0-1-9", "0-1-9", (5, true, 0), true),
            ("0-1-9", "0-1-8", (7, true, 4), true),
            (&mysql("3-9"), &mysql("8-9"), (5, true, 0), true),
            (&mysql("3-9"), &mysql("8-10"), (5, true, 0), false),
            ("0-1-9", "0-1-10", (5, true, 0), false),
            ("0-1-9", "0-1-9,0-7-8", (5, true, 0), false),
            ("", "0-1-9", (5, true, 0), false),
            ("0-1-9", "0-1-9", (5, false, 0), false),
            ("0-1-9", "0-1-9", (7, true, 6), false),
        ] {
            let record = Record {
                followed: Some(ended().id()),
                received_at_promotion: at(received),
                ..Record::default()
            };
            let epoch = Epoch {
                number,
                proven,
                unproven_before,
                ancestry: Some(ended().ancestry_of_child()),
                ..Epoch::default()
            };
            let is_late = arrived_late(&at(lacking), &record, &epoch);
            assert_eq!(is_late, expected, "{received} {lacking} {epoch:?}");
        }
    }

    #[test]
    fn only_a_truncation_after_unflushed_commits_explains_gtids_that_the_binary_log_lacks() {
        let state = |text: &str| {
            let position = Position::parse(text).unwrap();
            let mut state = GtidState::default();
            state.add(&position);
            state.mariadb.history = position.list;
            state
        };
        let mysql = |numbers| format!("3e11fa47-71ca-11e1-9e33-c80aa9429562:{numbers}");
        for (dropped_tail, damage, proven, expected) in [
            (true, Some(Damage::Tables), true, ""),
            (true, Some(Damage::Tables), false, "0-1-9"),
            (true, None, true, "0-1-9"),
            (false, Some(Damage::Tables), true, "0-1-9"),
        ] {
            let record = Record {
                epoch: Some(ended()),
                dropped_tail,
                damage,
                ..Record::default()
            };
            let epoch = Epoch {
                number: 5,
                proven,
                ancestry: Some(ended().ancestry_of_child()),
                ..Epoch::default()
            };
            let on_mariadb = expected_in_binlog(&state("0-1-9"), &state("0-1-7"), &record, &epoch);
            assert_eq!(on_mariadb.to_string(), expected, "{record:?} {epoch:?}");
            let on_mysql = expected_in_binlog(&state(&mysql("1-9")), &state(&mysql("1-7")), &record, &epoch);
            assert_eq!(on_mysql.to_string(), mysql("8-9"), "{record:?} {epoch:?}");
        }
    }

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
            ancestry: Some(ended().ancestry_of_child()),
            ..Epoch::default()
        };
        let former = |change: &dyn Fn(&mut Record)| {
            let mut record = Record {
                epoch: Some(ended()),
                ..Record::default()
            };
            change(&mut record);
            record
        };
        let killed = former(&|_| {});
        let next = epoch(5, true, 0);
        let demoted = former(&|record| record.demoted_at = at("0-1-7"));
        let demoted_earlier = former(&|record| record.demoted_at = at("0-1-6"));
        let rejoined = former(&|record| record.own_transactions = Some(at("0-1-6")));
        let stopping = former(&|record| record.was_shutting_down = true);
        let of_other_branch = former(&|record| record.epoch = Some(Epoch::unproven(4, "n2", "")));
        for (record, origin, epoch, is_dispensable) in [
            (&killed, Origin::Crashed, &next, true),
            (&demoted, Origin::Promoted, &next, true),
            (&killed, Origin::Promoted, &next, false),
            (&killed, Origin::Restarted, &next, false),
            (&demoted, Origin::Restarted, &next, false),
            (&demoted_earlier, Origin::Crashed, &next, false),
            (&rejoined, Origin::Crashed, &next, false),
            (&of_other_branch, Origin::Crashed, &next, false),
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
