//! The consequences of a plan that its steps do not show.

use super::layout::Layout;
use super::{access, source};
use crate::mysql::admin::provision::ServerSettings;
use crate::platform::install::INSTALLED;
use crate::setup::facts::node::NodeFacts;
use crate::setup::spec::Mode;

pub(crate) const WITHOUT_FENCING: &str = "Without a fence device, a server crash and a switchover are handled automatically. If a \
    whole node is lost, writes stop until you have checked that it is off and run `baton confirm-off NODE`.";

pub(crate) fn warnings(layout: &Layout<'_>) -> Vec<String> {
    let (spec, vip) = (layout.spec, layout.spec.vip);
    let mut lines = vec![match &spec.mode {
        Mode::Create => format!("The virtual IP {vip} will follow the primary."),
        Mode::Adopt { .. } => {
            "Corosync, the virtual IP and the constraints are kept. A replica is in standby until it has its \
                               copy, so any other resource moves away from it."
                .to_owned()
        }
        Mode::Reconfigure { old_vip: Some(old), .. } => {
            format!("The virtual IP changes from {old} to {vip}. Applications that use {old} lose the database.")
        }
        _ => format!("{} is already the primary, and stays online.", layout.primary.node),
    }];
    lines.push(access::describe(layout.firewall.as_ref()));
    if spec.mode.primary().is_none() {
        lines.push(match layout.encrypts_replication() {
            true => "Replication is encrypted with TLS, but certificates are not verified.".to_owned(),
            false => "Replication is NOT encrypted, because a server has TLS disabled.".to_owned(),
        });
        lines.extend(
            layout
                .primary
                .settings()
                .into_iter()
                .flat_map(|settings| applications(layout, settings)),
        );
    }
    if spec.uses_sbd() {
        lines.push("The watchdog resets a node that loses quorum, with everything that runs on it.".to_owned());
    } else if !spec.has_fencing && !spec.fences_automatically() {
        lines.push(WITHOUT_FENCING.to_owned());
    } else if let (Mode::Add { node, .. }, []) = (&spec.mode, &spec.devices[..]) {
        lines.push(format!(
            "Without --fence, an existing fence device must cover {node}. `baton doctor` checks that."
        ));
    }
    for NodeFacts {
        node,
        packages,
        keepalived,
        has_same_baton,
        ..
    } in layout.nodes
    {
        if !has_same_baton {
            lines.push(format!(
                "{node} gets a copy of this binary as {INSTALLED}, not the baton package."
            ));
        }
        if spec.is_witness(node) {
            lines.push(format!("{node} is a witness: it votes, but runs no database."));
        } else if let Some([from, to]) = packages.upgrade() {
            lines.push(format!(
                "Installing mariadb-backup upgrades MariaDB on {node} from {from} to {to}."
            ));
        }
        if *keepalived {
            lines.push(format!(
                "keepalived is stopped on {node}, including anything else that it does there."
            ));
        }
    }
    lines
}

fn applications(layout: &Layout<'_>, settings: &ServerSettings) -> Vec<String> {
    let (primary, vip, mut lines) = (&layout.primary.node, layout.spec.vip.addr(), Vec::new());
    if !settings.sessions.is_empty() {
        let sessions = Vec::from_iter(
            settings
                .sessions
                .iter()
                .map(|(host, users)| format!("{users} from {host}")),
        );
        lines.push(format!(
            "Connected to {primary} now: {}. Point every writer to {vip}.",
            sessions.join("; ")
        ));
    }
    if !settings.local_accounts.is_empty() {
        lines.push(format!(
            "These users exist only for localhost, so they cannot log in through the virtual IP: {}. Create them for the \
             application hosts too (CREATE USER ...@'%').",
            settings.local_accounts.join(", ")
        ));
    }
    if let Some(first) = settings.memory_tables.first() {
        lines.push(format!(
            "MEMORY tables are not copied, and break replication after every restart: {}. Convert each one first: ALTER \
             TABLE {first} ENGINE=InnoDB",
            settings.memory_tables.join(", ")
        ));
    }
    for host in &settings.replicas {
        // The server may know a node by its fully qualified name.
        let is_node = |node: &NodeFacts| source::is_host(node, host) || host.starts_with(&format!("{}.", node.node));
        if !layout.nodes.iter().any(is_node) {
            lines.push(format!(
                "{host} replicates from {primary}, but is not a node. Point it to {vip} afterwards."
            ));
        }
    }
    lines
}
