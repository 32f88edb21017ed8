//! The cluster that a command is to produce.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;

use super::cloud::spec::CloudSpec;
use super::connectivity::Connectivity;
use super::timing::Timing;
use super::vips::Vips;
use crate::alerts::config::AlertConfig;
use crate::cluster::configuration::Resource;
use crate::cluster::crm::Pairs;
use crate::cluster::topology::Topology;
use crate::fence_device::FenceDevice;
pub(crate) use crate::mysql::admin::provision::ADMIN_PASSWORD_FILE;

pub(crate) const PASSWORD_FILE: &str = "/etc/baton/replication.password";
/// Not `replica`: a server may have that user already, with a more specific host or a password that others depend on.
pub(crate) const REPLICATION_USER: &str = "baton_replica";
/// The agent's own account, so that root's password can change.
pub(crate) const ADMIN_USER: &str = "baton_admin";
pub(crate) const CA_KEY_FILE: &str = "/etc/baton/ca.key";
/// The name of the option file, beside the other settings, that differs between two primaries.
pub(crate) const DUAL_PRIMARY_FILE: &str = "zz-baton-dual-primary.cnf";
/// The environment file of baton-serve.service.
pub(crate) const SERVE_FILE: &str = "/etc/default/baton-serve";
/// The SQL that lets local users log in through the virtual IP. It has their password hashes.
pub(crate) const ACCOUNT_SCRIPT: &str = "/var/lib/baton/application-users.sql";
/// The operating system's user for the server.
pub(crate) const SERVER_USER: &str = "mysql";

#[derive(Debug, Clone)]
pub(crate) enum Mode {
    /// Standalone or replicating servers become a new cluster.
    Create,
    /// baton's agent replaces another one in a running cluster. Corosync, the virtual IP and the constraints are kept.
    Adopt {
        resource: Box<Resource>,
        /// The old agent's parameters that still apply.
        kept: Pairs,
    },
    /// `--adopt` is rerun after baton's agent has taken over.
    FinishAdoption {
        primary: String,
    },
    /// `baton setup` is rerun on its own cluster, to resume or to change options.
    Reconfigure {
        primary: String,
    },
    Add {
        primary: String,
        node: String,
    },
}

impl Mode {
    /// The current primary, if baton's agent runs the database already.
    pub(crate) fn primary(&self) -> Option<&str> {
        match self {
            Mode::Create | Mode::Adopt { .. } => None,
            Mode::FinishAdoption { primary } | Mode::Reconfigure { primary, .. } | Mode::Add { primary, .. } => {
                Some(primary)
            }
        }
    }

    pub(crate) fn is_adoption(&self) -> bool {
        matches!(self, Mode::Adopt { .. } | Mode::FinishAdoption { .. })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sbd {
    Off,
    Enable,
    AlreadyEnabled,
}

/// Where `baton serve` listens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Listen {
    /// The same on every node: loopback, or all addresses.
    Address(SocketAddr),
    /// Each node's Corosync address.
    NodeAddress { port: u16 },
}

/// What is to be turned on. None leaves the nodes as they are.
#[derive(Debug, Clone, Default)]
pub(crate) struct Monitoring {
    pub(crate) serve: Option<Listen>,
    pub(crate) alerts: Option<AlertConfig>,
}

#[derive(Debug, Clone)]
pub(crate) struct ClusterSpec {
    pub(crate) mode: Mode,
    /// All nodes; the witness comes last.
    pub(crate) nodes: Vec<String>,
    pub(crate) topology: Topology,
    /// A node that votes, but runs no database.
    pub(crate) witness: Option<String>,
    /// The IDs of the nodes that are members already.
    pub(crate) node_ids: BTreeMap<String, usize>,
    /// Where the nodes were reached that were named by something other than their host name.
    pub(crate) addresses: BTreeMap<String, IpAddr>,
    pub(crate) vips: Vips,
    pub(crate) cloud: CloudSpec,
    /// The network of a second Corosync link.
    pub(crate) second_link: Option<IpNet>,
    pub(crate) timing: Timing,
    pub(crate) data_from: Option<String>,
    /// Who may connect to the database besides the nodes; empty: whoever can today.
    pub(crate) clients: Vec<IpNet>,
    /// The fence devices to add.
    pub(crate) devices: Vec<FenceDevice>,
    pub(crate) sbd: Sbd,
    pub(crate) connectivity: Connectivity,
    /// Fencing has been decided before this command.
    pub(crate) has_fencing: bool,
    /// Nodes that get a copy delete their current data instead of keeping it.
    pub(crate) discard_old: bool,
    pub(crate) monitoring: Monitoring,
}

impl ClusterSpec {
    pub(crate) fn is_member(&self, node: &str) -> bool {
        self.node_ids.contains_key(node)
    }

    pub(crate) fn is_witness(&self, node: &str) -> bool {
        self.witness.as_deref() == Some(node)
    }

    pub(crate) fn database_nodes(&self) -> &[String] {
        &self.nodes[..self.nodes.len() - usize::from(self.witness.is_some())]
    }

    pub(crate) fn uses_sbd(&self) -> bool {
        self.sbd != Sbd::Off
    }

    /// Whether two nodes may try to power each other off.
    pub(crate) fn has_fencing_race(&self) -> bool {
        self.nodes.len() == 2 && !self.devices.iter().any(FenceDevice::is_manual)
    }

    /// Whether this command provides a way to fence a node without an administrator.
    pub(crate) fn fences_automatically(&self) -> bool {
        self.uses_sbd() || self.devices.iter().any(|device| !device.is_manual())
    }
}

/// The IDs of a new cluster's database resource.
pub(crate) fn default_resource() -> Resource {
    Resource {
        id: "db".to_owned(),
        top: "db-clone".to_owned(),
        ..Resource::default()
    }
}

/// The ID of the constraint that keeps the database off a node.
pub(crate) fn ban_id(node: &str) -> String {
    format!("db-not-on-{node}")
}
