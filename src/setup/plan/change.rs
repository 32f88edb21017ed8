//! The changes that a plan can make on a node, and how each is shown. `apply` carries out these same values.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::resources;
use crate::cluster::corosync;
use crate::cluster::crm::{self, Object};
use crate::cluster::shell::Shell;
use crate::mysql::admin::passwords::PasswordStep;
use crate::mysql::admin::provision::{AdminLogin, Parameters, SavedReplication};
use crate::platform::distribution::{Distribution, is_cluster_ca, is_server_configuration};
use crate::platform::host_firewall::{Edit, Opening};
use crate::platform::package_manager::{self, BatonPackage};
use crate::platform::systemd::{self, Verb};
use crate::platform::{dnf, install};
use crate::redact::{REDACTED, is_public};
use crate::setup::facts::server_files::{Directory, File, Owner};
use crate::setup::spec::{ACCOUNT_SCRIPT, ADMIN_USER, REPLICATION_USER, ban_id};

pub(crate) const CIB_DIRECTORY: &str = "/var/lib/pacemaker/cib";
/// The adopted clone's definition. Like the CIB, it may contain a password.
pub(crate) const ADOPTED_RESOURCE: &str = "/var/lib/baton/before-adoption.xml";
/// MariaDB and MySQL both read this group.
pub(crate) const READ_ONLY: &str =
    "\n# Written by `baton remove --all`: this server is a replica.\n[mysqld]\nread_only = 1\nevent_scheduler = OFF\n";

/// Every change can be repeated. Not `Debug`: some contain secrets.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Change {
    /// Copies the binary and its files, unless a package has installed them.
    InstallBaton,
    InstallBatonPackage(BatonPackage),
    EnableRepository(String),
    InstallPackages(Distribution, Vec<String>),
    WriteFile(File),
    /// Writes a file that was copied from the primary, and keeps the file that it replaces.
    CopyFile(File),
    RemoveFile(PathBuf),
    CreateDirectories(Vec<Directory>),
    /// Makes the first path a symbolic link to the second.
    Link(PathBuf, PathBuf),
    /// Adds a line to /etc/hosts.
    AddHost(IpAddr, String),
    RemoveHost(String),
    /// Makes /etc/hosts give this address for the node, in place of any other of that family.
    MoveHost(IpAddr, String),
    EditFirewall(Edit, Vec<Opening>),
    ImportSelinuxRules(Vec<String>),
    Units(Verb, Vec<String>),
    /// Disables the observer, and stops it unless `baton serve` needs it.
    DisableObserver,
    /// Flushes all file systems, because the drill cuts the power.
    Sync,
    RemoveStaticVip(IpAddr, PathBuf),
    /// Brings up a virtual IP without Pacemaker.
    AddVip(IpNet),

    ValidateOptions(Parameters),
    ReloadCertificate(Parameters),
    /// Writes the replication defaults that no option file sets.
    Tune,
    /// Lets the first node of a dual-primary pair become writable before its peer has data.
    DeclareComplete(Parameters),
    /// Creates the agent's account, as the given administrator or else as one that this node knows.
    CreateAdmin(Parameters, Option<AdminLogin>),
    DropAdmin(Parameters),
    CreateAccounts,
    Passwords(Parameters, PasswordStep),
    /// Changes nothing. Its rollback is `RestoreReplication`.
    SaveReplication(Parameters),
    /// A failure does not end the rollback, and is reported after it.
    RestoreReplication(SavedReplication),
    /// Writes the SQL that gives each local user an account for this host pattern.
    WriteAccountScript(String),
    /// Marks the data directory so that no server starts on it before the copy has arrived.
    AwaitData(Parameters),
    CancelAwaitData(Parameters),
    RequireCompleteData,
    /// Lets this database unit start again, unless the data is incomplete.
    AllowStart(String),
    /// Adds `read_only` to this option file.
    MakeReadOnly(PathBuf),

    /// Stops and archives any cluster other than baton's, such as the single-node default of Debian's packages.
    ResetCluster,
    /// Lasts until `AwaitMembers`.
    ShortenFirstElection,
    LeaveCluster,
    /// Writes corosync.conf without a reload.
    StageCorosyncConf(String),
    /// Waits until exactly these nodes are members.
    AwaitMembers(Vec<String>),
    Validate(Vec<Object>),
    Configure(Vec<Object>),
    /// Keeps the database off a node that is about to join.
    Ban(String),
    Unban(String),
    Standby(String),
    Unstandby(String),
    /// Puts a node in standby, and waits until its server has stopped.
    StopDatabase(String),
    /// Adjusts `clone-max`, the fencing delay and manual fencing to these nodes.
    Resize(Vec<String>),
    /// Sets a parameter of a resource, or deletes it, and waits until Pacemaker has applied that.
    SetParameter {
        resource: String,
        name: String,
        value: Option<String>,
    },
    /// Gives the operation with this ID a timeout in seconds.
    SetTimeout(String, u32),
    SetClusterOption(String, String),
    /// Deletes the fence devices and constraints that concern only this node.
    DeleteNodeResources(String),
    DeleteNode(String),
    RemoveManualFencing,
    /// Gives the database resource this address to ping. None: also deletes the fencing level.
    SetConnectivityCheck(Option<IpAddr>),
    /// Writes the levels for the nodes and devices in the CIB, and deletes a connectivity check that has become useless.
    UpdateFencingLevels,
    /// Makes this node's agent notice a new location rule at its next monitor, instead of within a minute.
    EnableReaderAttribute,
    /// Waits until each virtual IP is on the node where it belongs.
    AwaitVips,
    /// Loads the configuration of a new cluster, and waits until this node is a writable primary.
    StartDatabase {
        configuration: Vec<Object>,
        /// The virtual IPs that this node already holds, and that no service would bring back.
        held_vips: Vec<IpNet>,
    },
    /// Stops the database on this node, and deletes all resources.
    DeleteResources,

    /// Checks that this node is still the primary of a clone, and saves the clone's definition.
    SaveClone(String),
    StopClone(String),
    /// Replaces a stopped clone, and waits until this node is a writable primary.
    ReplaceClone(String, Vec<Object>),
    RestoreClone(String),
}

impl Change {
    pub(crate) fn write(path: impl Into<PathBuf>, text: impl Into<Vec<u8>>) -> Change {
        Change::file(path.into(), text.into(), 0o644, Owner::Root)
    }

    pub(crate) fn write_secret(path: impl Into<PathBuf>, secret: &[u8]) -> Change {
        Change::file(path.into(), secret.to_vec(), 0o600, Owner::Root)
    }

    /// Writes the CA certificate and the node's certificate. `own` includes the key.
    pub(crate) fn certificates(distribution: Distribution, authority: &str, own: &str) -> Vec<Change> {
        let conventions = distribution.conventions();
        let path = Path::new(conventions.ca_file)
            .parent()
            .unwrap_or(Path::new("/"))
            .to_owned();
        let mode = 0o755;
        let owner = Owner::Root;
        vec![
            Change::CreateDirectories(vec![Directory { path, mode, owner }]),
            Change::write(conventions.ca_file, authority),
            Change::file(conventions.certificate.into(), own.into(), 0o640, Owner::ServerGroup),
        ]
    }

    fn file(path: PathBuf, content: Vec<u8>, mode: u32, owner: Owner) -> Change {
        Change::WriteFile(File {
            path,
            content,
            mode,
            owner,
        })
    }

    pub(crate) fn units(verb: Verb, units: &[&str]) -> Change {
        Change::Units(verb, units.iter().map(|unit| (*unit).to_owned()).collect())
    }

    /// The text for the confirmation prompt; none if the step's title covers this change.
    pub(crate) fn summary(&self) -> Option<String> {
        Some(match self {
            Change::EnableRepository(id) => format!("enable the repository {id}"),
            Change::InstallPackages(_, packages) if !packages.is_empty() => format!("install {}", packages.join(", ")),
            Change::InstallBatonPackage(package) => format!("install baton {}", package.version()),
            Change::Units(Verb::Disable, units) => format!("disable {}", units.join(" and ")),
            Change::WriteFile(file)
                if is_server_configuration(&file.path) && !is_cluster_ca(&file.path.to_string_lossy()) =>
            {
                format!("write {}", file.path.display())
            }
            Change::AddHost(ip, name) => format!("add \"{ip} {name}\" to /etc/hosts"),
            Change::MoveHost(ip, name) => format!("give {name} the address {ip} in /etc/hosts"),
            Change::EditFirewall(Edit::Add, openings) => admitted(openings)?,
            Change::ImportSelinuxRules(_) => "add the primary's SELinux rules for the server".to_owned(),
            Change::CreateAdmin(..) => format!("create the user {ADMIN_USER}"),
            Change::WriteAccountScript(_) => format!("write {ACCOUNT_SCRIPT}"),
            Change::RemoveStaticVip(vip, path) => format!("comment out {vip} in {}", path.display()),
            Change::AddVip(vip) => format!("keep {vip} until the next reboot"),
            Change::DeclareComplete(_) => "let it become writable without its peer".to_owned(),
            Change::CreateAccounts => {
                format!("create the user {REPLICATION_USER} if it is missing, and grant its privileges")
            }
            Change::MakeReadOnly(_) => "set read_only".to_owned(),
            Change::SetParameter { name, value, .. } => {
                format!("set {name} to {}", value.as_deref().unwrap_or("its default"))
            }
            Change::SetConnectivityCheck(Some(ip)) => format!("make the database resource ping {ip}"),
            Change::SetConnectivityCheck(None) => "delete the connectivity check, if there is one".to_owned(),
            Change::SetTimeout(operation, seconds) => format!("raise the timeout of {operation} to {seconds}s"),
            Change::SetClusterOption(name, value) => format!("set the cluster option {name} to {value}"),
            _ => return None,
        })
    }

    /// The equivalent shell commands for `--dry-run`, without secrets.
    pub(crate) fn commands(&self, shell: Shell) -> String {
        match self {
            Change::InstallBaton => install_comment(),
            Change::EnableRepository(id) => dnf::enable_command(id).join(" "),
            Change::InstallPackages(_, packages) if packages.is_empty() => "# All packages are installed.".to_owned(),
            Change::InstallPackages(distribution, packages) => {
                package_manager::install_command(*distribution, packages)
            }
            Change::WriteFile(file) => write_command(file),
            Change::RemoveFile(path) => format!("rm -f {}", path.display()),
            Change::Units(verb, units) => format!("systemctl {} {}", verb.name(), units.join(" ")),
            Change::DisableObserver => format!("systemctl disable {}", systemd::OBSERVER),
            Change::Sync => "sync".to_owned(),
            Change::CopyFile(file) => format!("# {}: as on the primary", file.path.display()),
            Change::CreateDirectories(directories) => mkdir(directories),
            Change::Link(path, target) => format!("ln -sf {} {}", target.display(), path.display()),
            Change::AddHost(ip, name) => format!("echo '{ip} {name}' >>/etc/hosts"),
            Change::EditFirewall(edit, openings) => edit_firewall(*edit, openings),
            Change::ImportSelinuxRules(rules) => with_input("semanage import", &rules.join("\n")),
            Change::RemoveHost(name) => format!("# Delete baton's line for {name} from /etc/hosts."),
            Change::ValidateOptions(_) => "# Let the server check its option files.".to_owned(),
            Change::ReloadCertificate(_) => "# Make the server reload its certificate.".to_owned(),
            Change::SaveReplication(_) => "# Save the replication source and read_only, for a rollback.".to_owned(),
            Change::RestoreReplication(_) => "# Restore the earlier replication source and read_only.".to_owned(),
            Change::DropAdmin(_) => format!("# DROP USER {ADMIN_USER}@localhost"),
            Change::Tune => "# Write 00-baton-defaults.cnf: performance options that you have not set.".to_owned(),
            Change::AwaitData(_) => "# Mark the data directory, so that no server starts before the copy.".to_owned(),
            Change::ResetCluster => reset_commands(),
            Change::ShortenFirstElection => "# Set dc-deadtime=2s until the nodes are online.".to_owned(),
            Change::LeaveCluster => format!("systemctl disable --now {}", systemd::CLUSTER.join(" ")),
            Change::StageCorosyncConf(text) => with_input(&format!("cat >{}", corosync::FILE), text),
            Change::AwaitMembers(nodes) => format!("# Wait until {} are online.", nodes.join(", ")),
            Change::Validate(_) => "# Load the resources into a copy of the CIB.".to_owned(),
            Change::Configure(configuration)
            | Change::StartDatabase { configuration, .. }
            | Change::ReplaceClone(_, configuration) => load(shell, configuration),
            Change::Ban(node) => load(shell, &[resources::ban(node)]),
            Change::Unban(node) => format!("{}     # if it exists", shell.delete_constraint(&ban_id(node))),
            Change::Standby(node) | Change::StopDatabase(node) => standby(node, "--update on"),
            Change::Resize(_) => "# Adjust clone-max and priority-fencing-delay to the number of nodes.".to_owned(),
            Change::RemoveManualFencing => "# Delete the fence device with backend=manual, if there is one.".to_owned(),
            Change::UpdateFencingLevels => "# Write the fencing levels of each node.".to_owned(),
            Change::EnableReaderAttribute => "# Make the agent set the reader attribute now.".to_owned(),
            Change::AwaitVips => "# Wait until the virtual IPs are running.".to_owned(),
            Change::SaveClone(id) => format!("cibadmin --query --xpath \"//*[@id='{id}']\" >{ADOPTED_RESOURCE}"),
            Change::StopClone(id) => shell.stop(id),
            Change::RestoreClone(id) => restore_clone(id),
            Change::Unstandby(node) => standby(node, "--delete"),
            Change::DeleteNode(node) => format!("crm_node --force --remove {node}"),
            Change::DeleteNodeResources(node) => format!("# Delete the fence devices and constraints of {node}."),
            Change::DeleteResources => delete_resources(shell),
            Change::AllowStart(unit) => format!("rm -f {}; systemctl daemon-reload", systemd::placeholder::file(unit)),
            Change::CancelAwaitData(_) => "rm DATADIR/.baton/leaving".to_owned(),
            Change::RequireCompleteData => "# Check that no rebuild is incomplete.".to_owned(),
            Change::AddVip(vip) => format!("ip address add {vip} dev INTERFACE"),
            Change::MakeReadOnly(path) => with_input(&format!("cat >>{}", path.display()), READ_ONLY),
            Change::InstallBatonPackage(_)
            | Change::RemoveStaticVip(..)
            | Change::CreateAdmin(..)
            | Change::CreateAccounts
            | Change::Passwords(..)
            | Change::MoveHost(..)
            | Change::DeclareComplete(_)
            | Change::SetConnectivityCheck(_)
            | Change::SetParameter { .. }
            | Change::SetTimeout(..)
            | Change::SetClusterOption(..)
            | Change::WriteAccountScript(_) => format!("# {}", self.summary().unwrap_or_default()),
        }
    }
}

fn install_comment() -> String {
    let binary = install::INSTALLED;
    let unit = install::HANDOVER_FILE;
    let links = install::LINKS.join(", ");
    format!("# Unless they exist: {binary}, {unit}, {links}")
}

fn restore_clone(id: &str) -> String {
    format!(
        "cibadmin --replace --scope resources --xml-file {ADOPTED_RESOURCE}\ncrm_resource --cleanup --resource {id}"
    )
}

fn edit_firewall(edit: Edit, openings: &[Opening]) -> String {
    openings
        .iter()
        .map(|opening| opening.shell_command(edit))
        .collect::<Vec<_>>()
        .join("\n")
}

fn admitted(openings: &[Opening]) -> Option<String> {
    let mut parts = Vec::new();
    for same_source in openings.chunk_by(|one, other| one.from == other.from) {
        let ports: Vec<_> = same_source.iter().map(|opening| opening.port.to_string()).collect();
        parts.push(format!("{} to {}", same_source[0].source(), ports.join(", ")));
    }
    Some(format!(
        "make {} admit {}",
        openings.first()?.tool.name(),
        parts.join(", and ")
    ))
}

fn mkdir(directories: &[Directory]) -> String {
    let paths = directories.iter().map(|directory| directory.path.display().to_string());
    format!("mkdir -p {}", Vec::from_iter(paths).join(" "))
}

fn standby(node: &str, how: &str) -> String {
    format!("crm_attribute --node {node} --name standby {how}")
}

fn reset_commands() -> String {
    format!(
        "# Unless it is a member already:\nsystemctl stop pacemaker.service corosync.service\n\
         mv {CIB_DIRECTORY} {CIB_DIRECTORY}-$(date +%s)"
    )
}

fn write_command(file: &File) -> String {
    let path = file.path.display();
    if file.mode & 0o004 == 0 {
        return format!("# {path}: not shown, because it is secret");
    }
    with_input(&format!("cat >{path}"), &String::from_utf8_lossy(&file.content))
}

fn delete_resources(shell: Shell) -> String {
    format!(
        "{} && crm_resource --wait\ncibadmin --delete-all --force --xpath '//constraints/* | //resources/*'",
        shell.stop("db-clone")
    )
}

fn load(shell: Shell, configuration: &[Object]) -> String {
    let mut configuration = configuration.to_vec();
    for object in &mut configuration {
        if let Object::Primitive { agent, params, .. } = object
            && agent.starts_with("stonith:")
        {
            for (_, value) in params.iter_mut().filter(|(name, value)| !is_public(name, value)) {
                REDACTED.clone_into(value);
            }
        }
    }
    let script = crm::script(&configuration);
    if shell == Shell::Crmsh {
        return with_input("crm configure load update -", &script);
    }
    let lines = script.lines().map(|line| format!("\n#   {line}"));
    format!("# Load into the CIB with cibadmin:{}", String::from_iter(lines))
}

fn with_input(command: &str, text: &str) -> String {
    format!("{command} <<'END'\n{}\nEND", text.trim_end())
}
