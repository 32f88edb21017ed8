//! How a server is started, and what a crash may have taken from it.

use crate::mysql::config::Policy;
use crate::mysql::gtid::Position;
use crate::mysql::state::{Damage, Epoch, Record, Risk, Role, Server};

/// What crash recovery does with transactions that are in the binary log and were not confirmed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Recovery {
    /// Commits them: right whenever no other node is known to have everything.
    Commit,
    /// Removes them from the binary log. This may also remove the last *confirmed* transaction, so it is right only where
    /// another node was promoted after a comparison with all survivors.
    Truncate,
}

/// A crashed primary drops its unconfirmed transactions if it has a successor. Every promotion since must have been proven, and
/// commits must have waited for a replica. Otherwise this node may have the only copy of a confirmed transaction.
pub(crate) fn recovery(record: &Record, epoch: Option<&Epoch>, own_name: &str, policy: Policy) -> Recovery {
    let crashed_primary = record.role == Role::Primary;
    let succeeded = epoch.is_some_and(|epoch| epoch.node != own_name && record.is_succeeded_by(epoch));
    if policy.semi_sync && crashed_primary && succeeded {
        Recovery::Truncate
    } else {
        Recovery::Commit
    }
}

/// Up to where the successor of a crashed primary has its transactions. The position of a later epoch does not show that, because
/// MariaDB reuses the sequence numbers of the others.
pub(crate) fn replicated(record: &Record, epoch: Option<&Epoch>) -> Position {
    match (&record.epoch, epoch) {
        (Some(own), Some(epoch)) if epoch.parent() == Some(own.id()) => epoch.position.clone(),
        (Some(own), _) => own.position.clone(),
        (None, _) => Position::default(),
    }
}

/// The setting by which a crash may take transactions that this primary confirms.
pub(crate) fn risk(server: &Server, boot_id: &str) -> Option<Risk> {
    server.not_durable.as_ref().map(|setting| Risk {
        setting: setting.clone(),
        by_kill: !server.survives_kill,
        boot_id: boot_id.to_owned(),
    })
}

/// What a crash may have taken from a primary that ran with this risk. What a killed server has written is safe in the
/// kernel, as long as the machine did not boot since. Where the tables lack what the binary log has, nothing sends it again.
pub(crate) fn damage(risk: &Risk, boot_id: &str) -> Option<Damage> {
    let booted = risk.boot_id != boot_id;
    if risk.by_kill || booted && risk.is_of_tables() {
        Some(Damage::Tables)
    } else {
        booted.then(|| Damage::History(risk.setting.clone()))
    }
}

/// Whether a MariaDB replica that has just started has transactions in its binary log that its tables lack, as after damage to its
/// redo log. `gtid_slave_pos` is committed with the rows. It may be one transaction behind, because DDL updates it afterwards.
pub(crate) fn lost_applied_rows(server: &Server, record: &Record) -> bool {
    let replicated = server
        .gtids
        .without_own(server.server_id, &server.server_uuid, &Position::default());
    record.has_followed() && replicated.resume_position().count_beyond(&server.gtids.applied()) > 1
}
