//! Packages, files and units on this node. What is there already stays as it is.

use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::change::Change;
use super::files::{COROSYNC, database};
use super::members;
use super::node::{self, INSTALLED};
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::mysql::admin::provision;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::{clock, files, process, random};

pub(super) const KEY: &str = "/etc/corosync/authkey";
/// Pacemaker makes this directory again.
pub(super) const CIB: &str = "/var/lib/pacemaker/cib";
/// Packages ask this program whether they may start something.
const POLICY: &str = "/usr/sbin/policy-rc.d";
const NOTHING_STARTS: &str = "#!/bin/sh\n# Left by `baton setup` if it was interrupted: remove it.\nexit 101\n";
pub(super) const INSTALL: [&str; 5] = ["install", "--yes", "--no-install-recommends", "--no-upgrade", "--"];
const APT: Duration = Duration::from_secs(1800);
/// Debian's units give a server 900 s to stop.
const UNIT: Duration = Duration::from_secs(1000);
/// Passes the primary on before a node shuts down. A package has it, too.
pub(super) const HANDOVER: &str = "baton-handover.service";
pub(super) const HANDOVER_FILE: &str = "/usr/lib/systemd/system/baton-handover.service";
const HANDOVER_UNIT: &str = include_str!("../../packaging/baton-handover.service");
const SERVER_UNITS: [&str; 2] = ["mariadb.service", "mysql.service"];
/// systemctl refuses, and refers to the unit's status, which begins with the description.
const REFUSAL: &str = "# Written by `baton setup`.\n[Unit]\n\
                       Description=The cluster runs this server: baton status, baton restart, baton standby\n\
                       RefuseManualStart=yes\n";
pub(super) const LINKS: [&str; 3] = [
    "/usr/lib/ocf/resource.d/baton/mysql",
    "/usr/lib/ocf/resource.d/baton/floating-ip",
    "/usr/sbin/fence_baton",
];

/// Installs this program with its links, and packages. Nothing is started, restarted or upgraded.
pub(super) fn install(packages: &[String]) -> Result<()> {
    if !node::is_installed()? {
        let program =
            std::fs::read("/proc/self/exe").map_err(|error| Error::file("cannot read", "/proc/self/exe", error))?;
        write(Path::new(INSTALLED), &program, 0o755)?;
    }
    for link in LINKS.map(Path::new).into_iter().filter(|link| !link.exists()) {
        make_directory(link)?;
        files::remove(link)?;
        symlink(INSTALLED, link).map_err(|error| Error::file("cannot make", link, error))?;
    }
    let handover = Path::new(HANDOVER_FILE);
    if !handover.exists() {
        write(handover, HANDOVER_UNIT.as_bytes(), 0o644)?;
        systemctl(&["daemon-reload"])?;
    }
    let policy = files::read(Path::new(POLICY))?;
    if packages.is_empty() && policy.is_none() {
        return Ok(());
    }
    // It may be there from a run that was interrupted.
    let own_policy = policy.is_none_or(|policy| policy == NOTHING_STARTS.as_bytes());
    if own_policy {
        write(Path::new(POLICY), NOTHING_STARTS.as_bytes(), 0o755)?;
    }
    let installed = match packages {
        [] => Ok(()),
        packages => apt(packages),
    };
    if own_policy {
        files::remove(Path::new(POLICY))?;
    }
    installed
}

fn apt(packages: &[String]) -> Result<()> {
    let quiet = |program: &str| Command::new(program).variable("DEBIAN_FRONTEND", "noninteractive");
    let get = |arguments: &[&str]| {
        let options = [
            "DPkg::Lock::Timeout=1800",
            // Nobody answers, and what somebody has changed stays.
            "Dpkg::Options::=--force-confdef",
            "Dpkg::Options::=--force-confold",
        ];
        let options = options.into_iter().flat_map(|option| ["-o", option]);
        quiet("apt-get").args(options.chain(arguments.iter().copied()))
    };
    let install = get(&INSTALL).args(packages.to_vec());
    // The lists of packages are often old enough, and updating them needs the network.
    if install.output(Deadline::after(APT)).is_err() {
        // An earlier run may have been interrupted.
        let configure = quiet("dpkg").args(["--configure", "-a"]);
        configure.output(Deadline::after(APT))?;
        get(&["update"]).output(Deadline::after(APT))?;
        install.output(Deadline::after(APT))?;
    }
    Ok(())
}

pub(super) fn end_other_cluster() -> Result<()> {
    if members::known()?.is_empty() {
        systemctl(&["stop", "pacemaker.service", "corosync.service"])?;
        put_configuration_aside()?;
    }
    Ok(())
}

/// Of the configurations that its nodes have, a cluster takes the one that was changed most often: that may be an old one, which
/// stays when the packages are removed.
fn put_configuration_aside() -> Result<()> {
    let is_there = std::fs::read_dir(CIB).is_ok_and(|mut files| files.next().is_some());
    let aside = format!("{CIB}-{}", clock::unix_millis() / 1000);
    match is_there {
        true => std::fs::rename(CIB, aside).map_err(|error| Error::file("cannot rename", CIB, error)),
        false => Ok(()),
    }
}

fn refusal_of(unit: &str) -> PathBuf {
    format!("/etc/systemd/system/{unit}.d/baton.conf").into()
}

/// Ends these units for good. The distribution's server, which is among them, refuses to start beside the cluster's from then on.
pub(super) fn retire(units: &[String]) -> Vec<Change> {
    let mut changes = vec![Change::run(&format!("systemctl disable --now {}", units.join(" ")))];
    let servers = units.iter().filter(|unit| SERVER_UNITS.contains(&unit.as_str()));
    changes.extend(servers.map(|unit| Change::write(refusal_of(unit), REFUSAL)));
    changes.push(Change::run("systemctl daemon-reload"));
    changes
}

/// Lets the distribution's server start again.
pub(super) fn allow() -> Result<()> {
    SERVER_UNITS
        .iter()
        .try_for_each(|unit| files::remove(&refusal_of(unit)))?;
    systemctl(&["daemon-reload"])
}

/// Writes corosync.conf. A cluster that runs goes on with it.
pub(super) fn write_members(text: &str) -> Result<()> {
    let corosync = Path::new(COROSYNC);
    let is_new = files::read(corosync)?.as_deref() != Some(text.as_bytes());
    write(corosync, text.as_bytes(), 0o644)?;
    if is_new && process::named("corosync").is_some() {
        let reload = Command::new("corosync-cfgtool").args(["-R"]);
        reload.output(Deadline::after(UNIT))?;
    }
    Ok(())
}

pub(super) fn has_complete_data() -> Result<bool> {
    // After an interrupted removal, this node may no longer have a CIB.
    let resource = ClusterContext::find(None, super::QUICK).map_or_else(|_| database(), |context| context.resource);
    provision::has_complete_data(&resource, &clock::host_name())
}

/// Stops the cluster's programs on this node for good, and forgets the cluster. The data stay.
pub(super) fn leave() -> Result<()> {
    let is_complete = has_complete_data()?;
    systemctl(&["disable", "--now", HANDOVER, "pacemaker.service", "corosync.service"])?;
    if systemctl(&["is-enabled", "sbd.service"]).is_ok() {
        systemctl(&["disable", "sbd.service"])?;
    }
    put_configuration_aside()?;
    // The distribution's unit would start a server on half of the data.
    if is_complete {
        allow()?;
    }
    provision::forget_cluster(&database())?;
    [COROSYNC, KEY]
        .iter()
        .try_for_each(|file| files::remove(Path::new(file)))
}

pub(super) fn run(words: &[String]) -> Result<()> {
    let mut words = words.iter().cloned();
    let command = Command::new(words.next().unwrap_or_default()).args(words);
    command.output(Deadline::after(UNIT)).map(drop)
}

pub(super) fn systemctl(arguments: &[&str]) -> Result<()> {
    let command = Command::new("systemctl").args(arguments.iter().copied());
    command.output(Deadline::after(UNIT)).map(drop)
}

pub(super) fn write(path: &Path, bytes: &[u8], mode: u32) -> Result<()> {
    make_directory(path)?;
    files::replace(path, bytes)?;
    let permissions = std::fs::Permissions::from_mode(mode);
    std::fs::set_permissions(path, permissions).map_err(|error| Error::file("cannot set the mode of", path, error))
}

fn make_directory(path: &Path) -> Result<()> {
    let directory = path.parent().unwrap_or(Path::new("/"));
    std::fs::create_dir_all(directory).map_err(|error| Error::file("cannot make", directory, error))
}

/// The secret in this file, which an earlier run may have given out, or a new one.
pub(super) fn secret<const LENGTH: usize>(path: &str) -> Result<String> {
    if let Some(bytes) = files::read(Path::new(path))?.filter(|bytes| !bytes.is_empty()) {
        return Ok(String::from_utf8_lossy(&bytes).trim().to_owned());
    }
    new_secret::<LENGTH>()
}

pub(super) fn new_secret<const LENGTH: usize>() -> Result<String> {
    let bytes: [u8; LENGTH] = random::bytes().map_err(|error| Error::os("reading random numbers", error))?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}
