//! What there is on a node before `baton setup`. Looking changes nothing.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::filter::{self, Clients};
use super::interfaces;
use super::packages::{self, Packages};
use super::sbd::{self, Watchdog};
use super::{files, node};
use crate::cluster::configuration::Constraint;
use crate::context;
use crate::error::Result;
use crate::floating_ip;
use crate::mysql::admin::provision::{self, Installed};
use crate::platform::network_config::{self, Place};
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::{self, clock, process, resolve};

const QUICK: Duration = Duration::from_secs(5);
/// The kernel gives up after 3 s where nobody has the address.
const SILENT: Duration = Duration::from_secs(4);
/// A port at which nearly every machine answers, or says that nobody does.
const SSH: u16 = 22;
/// apt reads long lists, and may have to sort them first.
const APT: Duration = Duration::from_secs(20);

/// What a node is asked.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Question {
    pub(super) nodes: Vec<String>,
    pub(super) address: IpAddr,
    /// Fencing agents that must be there.
    pub(super) agents: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Seen {
    /// What the machine calls itself.
    pub(super) name: String,
    pub(super) server: Option<Installed>,
    /// Why the server there cannot be used.
    pub(super) unusable: Option<String>,
    pub(super) packages: Packages,
    /// The nodes, and where this one would look for them.
    pub(super) peers: BTreeMap<String, IpAddr>,
    /// Its addresses in the family of the floating one, each with the length of its network.
    pub(super) networks: Vec<(IpAddr, u8)>,
    /// What gives the floating address to this machine at each boot, and whether `interfaces.rs` can end that.
    pub(super) address_in: Vec<(Place, bool)>,
    /// Whom an earlier run has let in to the database; none: it has made no filter.
    pub(super) clients: Option<Vec<Clients>>,
    /// Who has a connection to it.
    pub(super) connected: Vec<IpAddr>,
    pub(super) watchdog: Watchdog,
    /// keepalived moves the floating address, or would do so after a boot.
    pub(super) keepalived: bool,
    pub(super) unix_millis: i64,
    /// The name of a cluster that somebody else made.
    pub(super) foreign_cluster: Option<String>,
    pub(super) missing_agents: Vec<String>,
    /// It belongs to a cluster that looks after a database.
    pub(super) in_cluster: bool,
    /// And has none of that itself.
    pub(super) only_votes: bool,
    /// A package has another baton than this one.
    pub(super) other_baton: bool,
}

/// Looks at this machine.
pub(super) fn look(question: &Question) -> Result<Seen> {
    let name = clock::host_name();
    let server = provision::look(&files::database(), &name);
    let nodes = question.nodes.iter();
    let find = |node: &String| {
        let found = resolve::addresses(node, 0, Deadline::after(QUICK)).ok()?;
        Some((node.clone(), found.first()?.ip()))
    };
    let agents = question.agents.iter();
    let corosync = sys::files::read(Path::new(files::COROSYNC))?.unwrap_or_default();
    let is_missing =
        |agent: &&String| !Path::new("/usr/sbin").join(agent).exists() && !agent.starts_with("fence_baton");
    // Packages that were removed leave a configuration behind, and no cluster.
    let cluster = context::with_databases(QUICK).filter(|_| !corosync.is_empty());
    let ban = files::ban(&name);
    let is_ban = |constraint: &Constraint| constraint.text("id") == ban;
    let at_boot = network_config::find(question.address, network_config::AT_BOOT);
    let habits = server.iter().flatten().flat_map(|server| &server.habits);
    let hosts = habits.flat_map(|habits| habits.sessions.keys());
    Ok(Seen {
        packages: packages(),
        peers: nodes.filter_map(find).collect(),
        networks: floating_ip::present(question.address)?,
        address_in: at_boot
            .map(|place| {
                (
                    place.clone(),
                    interfaces::edited(question.address, &place.path).is_some(),
                )
            })
            .collect(),
        clients: sys::files::read(Path::new(filter::RULES))?
            .map(|rules| filter::read(&String::from_utf8_lossy(&rules))),
        connected: hosts.filter_map(|host| Some(find(host)?.1)).collect(),
        watchdog: sbd::watchdog(),
        keepalived: network_config::find(question.address, network_config::BY_KEEPALIVED)
            .next()
            .is_some()
            && keepalived_counts(),
        unix_millis: i64::try_from(clock::unix_millis()).unwrap_or_default(),
        foreign_cluster: files::foreign_cluster(&String::from_utf8_lossy(&corosync)).map(str::to_owned),
        missing_agents: agents.filter(is_missing).cloned().collect(),
        in_cluster: cluster.is_some(),
        only_votes: cluster.is_some_and(|cluster| cluster.constraints().iter().any(is_ban)),
        other_baton: Path::new("/var/lib/dpkg/info/baton.list").exists() && !node::is_installed()?,
        unusable: server.as_ref().err().map(ToString::to_string),
        server: server.ok().flatten(),
        name,
    })
}

fn keepalived_counts() -> bool {
    let ask = Command::new("systemctl").args(["is-enabled", "keepalived.service"]);
    let is_enabled = ask
        .run(Deadline::after(QUICK))
        .is_ok_and(|output| output.status.success());
    is_enabled || process::named("keepalived").is_some()
}

fn packages() -> Packages {
    let installed = Command::new("dpkg-query")
        .args([
            "--show",
            "--showformat",
            "${Package} ${db:Status-Status} ${Version}\\n",
            "apt",
            filter::PACKAGE,
            sbd::PACKAGE,
        ])
        .args(packages::CLUSTER)
        .args(packages::SERVERS);
    let policy = Command::new("apt-cache").args(["policy"]).args(packages::SERVERS);
    // dpkg-query fails as soon as one package is unknown, and tells about the others.
    let answer = |command: Command| {
        command
            .run(Deadline::after(APT))
            .map_or(String::new(), |output| output.stdout)
    };
    Packages::read(&answer(installed), &answer(policy))
}

/// Whether any machine answers at an address.
pub(super) fn is_taken(address: IpAddr) -> bool {
    match TcpStream::connect_timeout(&SocketAddr::new(address, SSH), SILENT) {
        Ok(_) => true,
        // Unreachable: nobody told where it is. Silence: a firewall, behind which there is somebody.
        Err(error) => matches!(error.kind(), ErrorKind::ConnectionRefused | ErrorKind::TimedOut),
    }
}
