//! What is installed on each node. Every node answers for itself, also while Pacemaker is stopped there.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::mysql::admin::overview::{Member, Overview};
use crate::mysql::admin::upgrade::{self, InstalledServer, Product, Series};
use crate::output;
use crate::remote::Node;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::parallel::at_once;

const COMMAND: &str = "upgrade-node";
const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Serialize, Deserialize)]
enum Request {
    /// With the target series.
    Look(Option<Series>),
    KeepDefaults(Product, BTreeMap<String, String>),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Installation {
    /// None on a witness.
    pub(super) server: Option<InstalledServer>,
    pub(super) pacemaker: Vec<u32>,
    /// Its name and major version, such as `debian 13`.
    pub(super) system: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Position {
    Primary,
    Replica,
    Standby,
    Offline,
    Witness,
}

#[derive(Debug, Clone)]
pub(super) struct NodeState {
    pub(super) name: String,
    pub(super) position: Position,
    pub(super) running: Option<Product>,
    /// What is installed, or the reason why the node could not be queried.
    pub(super) installed: std::result::Result<Installation, String>,
}

impl NodeState {
    pub(super) fn server(&self) -> Option<&InstalledServer> {
        self.installed.as_ref().ok()?.server.as_ref()
    }

    pub(super) fn installed_series(&self) -> Option<Series> {
        Some(self.server()?.product.version.series())
    }
}

pub(super) fn survey(context: &ClusterContext, overview: &Overview, to: Option<Series>) -> Vec<NodeState> {
    at_once(&context.configuration.nodes(), |name| NodeState {
        name: name.clone(),
        position: position(context, name),
        running: overview.member(name).and_then(Member::product),
        installed: ask(context, name, &Request::Look(to)).map_err(|error| error.to_string()),
    })
}

fn position(context: &ClusterContext, node: &str) -> Position {
    let node_status = context.status().ok().and_then(|status| status.node(node));
    if !context.nodes().iter().any(|name| name == node) {
        Position::Witness
    } else if context.is_primary(node) {
        Position::Primary
    } else if context.is_paused(node) {
        Position::Standby
    } else if node_status.is_some_and(|node| node.online) {
        Position::Replica
    } else {
        Position::Offline
    }
}

pub(super) fn print(nodes: &[NodeState]) {
    let header = ["NODE", "ROLE", "RUNNING", "INSTALLED", "PACEMAKER", "SYSTEM"];
    let mut rows = vec![header.map(str::to_owned).to_vec()];
    let shown = |product: Option<Product>| product.map_or("-".to_owned(), |product| product.to_string());
    for node in nodes {
        let role = format!("{:?}", node.position).to_lowercase();
        let mut row = vec![node.name.clone(), role, shown(node.running)];
        match &node.installed {
            Ok(installed) => row.extend([
                shown(node.server().map(|server| server.product)),
                installed
                    .pacemaker
                    .iter()
                    .map(u32::to_string)
                    .collect::<Vec<_>>()
                    .join("."),
                output::printable(&installed.system),
            ]),
            Err(_) => row.extend(["unknown"; 3].map(str::to_owned)),
        }
        rows.push(row);
    }
    output::table(&rows);
    output::say("");
}

/// Writes the old defaults to an option file on every database node. Without values, deletes that file.
pub(super) fn keep_defaults(context: &ClusterContext, from: Product, values: &BTreeMap<String, String>) -> Result<()> {
    context.recorder.note_change();
    let request = Request::KeepDefaults(from, values.clone());
    context.nodes().iter().try_for_each(|node| ask(context, node, &request))
}

fn ask<T: DeserializeOwned>(context: &ClusterContext, name: &str, request: &Request) -> Result<T> {
    let node = if name == context.own_name {
        Node::local(name)
    } else {
        Node::connect(name)?
    };
    let arguments = [COMMAND, "--resource", &context.resource.id];
    let answer: std::result::Result<T, String> = node.query(&arguments, output::to_json(request)?, TIMEOUT)?;
    answer.map_err(Error::State)
}

/// This node's part: the request is on stdin, and the answer goes to stdout.
pub(crate) fn serve(context: &ClusterContext) -> Result<Health> {
    let request = serde_json::from_reader(std::io::stdin()).map_err(|error| Error::os("reading the request", error))?;
    let text = |error: Error| error.to_string();
    output::say(&match request {
        Request::Look(to) => output::to_json(&look(context, to).map_err(text))?,
        Request::KeepDefaults(from, values) => output::to_json(&upgrade::keep_defaults(from, &values).map_err(text))?,
    });
    Ok(Health::Fine)
}

fn look(context: &ClusterContext, to: Option<Series>) -> Result<Installation> {
    let mut server = None;
    if context.nodes().contains(&context.own_name) {
        server = Some(InstalledServer::look(&context.resource.parameters, to)?);
    }
    let printed = Command::new("pacemakerd")
        .args(["--version"])
        .output(Deadline::after(TIMEOUT))?;
    let version = printed.split_whitespace().nth(1).unwrap_or_default();
    let release = std::fs::read_to_string("/etc/os-release").unwrap_or_default();
    Ok(Installation {
        server,
        pacemaker: version
            .split(['.', '-'])
            .map_while(|part| part.parse().ok())
            .take(3)
            .collect(),
        system: system(&release),
    })
}

/// The distribution's name and major version. Ubuntu's releases differ in the second number too, but its first number changes between
/// long-term releases.
fn system(os_release: &str) -> String {
    let value = |key: &str| {
        let value = os_release.lines().find_map(|line| line.strip_prefix(key))?;
        value.trim_matches('"').split('.').next()
    };
    let version = value("VERSION_ID=").or(value("VERSION_CODENAME="));
    format!("{} {}", value("ID=").unwrap_or("unknown"), version.unwrap_or_default())
}
