//! Queries and installs Debian packages.

use std::path::Path;
use std::time::Duration;

use super::packages::{self, Packages};
use crate::error::Result;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::files;

pub(crate) const INSTALL: [&str; 5] = ["install", "--yes", "--no-install-recommends", "--no-upgrade", "--"];
/// Wait for unattended upgrades, and keep edited configuration files without asking.
const OPTIONS: [&str; 3] = [
    "-oDPkg::Lock::Timeout=1800",
    "-oDpkg::Options::=--force-confdef",
    "-oDpkg::Options::=--force-confold",
];
/// Packages ask this script whether they may start a service.
const POLICY: &str = "/usr/sbin/policy-rc.d";
/// This exact text identifies a script left by an interrupted run of any release.
const NOTHING_STARTS: &str = "#!/bin/sh\n# Left by `baton setup` if it was interrupted: remove it.\nexit 101\n";
/// apt may have to rebuild its cache first.
const QUERY_LIMIT: Duration = Duration::from_secs(20);
const INSTALL_LIMIT: Duration = Duration::from_secs(1800);

pub(crate) fn query() -> Packages {
    let installed = Command::new("dpkg-query")
        .args(["--show", "--showformat", "${Package} ${db:Status-Status} ${Version}\\n"])
        .args(["apt", "baton", packages::FIREWALL, packages::SBD])
        .args(packages::CLUSTER)
        .args(packages::SERVERS);
    let policy = Command::new("apt-cache")
        .args(["policy", packages::PACEMAKER])
        .args(packages::SERVERS);
    // dpkg-query fails if one package is unknown, but still lists the others.
    let [installed, policy] = [installed, policy].map(|command| {
        let output = command.run(Deadline::after(QUERY_LIMIT));
        output.map_or(String::new(), |output| output.stdout)
    });
    Packages::read(&installed, &policy)
}

/// The package that this file belongs to.
pub(crate) fn package_of(path: &Path) -> Option<String> {
    let search = Command::new("dpkg-query").args(["--search", &path.display().to_string()]);
    let found = search.output(Deadline::after(QUERY_LIMIT)).ok()?;
    Some(found.split_once(':')?.0.to_owned())
}

/// Installs packages without starting, restarting or upgrading anything.
pub(crate) fn install(packages: &[String]) -> Result<()> {
    let policy = Path::new(POLICY);
    if files::read(policy)?.is_some_and(|script| script != NOTHING_STARTS.as_bytes()) {
        return apt_get_install(packages);
    }
    files::install(policy, NOTHING_STARTS.as_bytes(), 0o755)?;
    let installed = apt_get_install(packages);
    files::remove(policy)?;
    installed
}

fn apt_get_install(packages: &[String]) -> Result<()> {
    let run = |command: Command| {
        let command = command.variable("DEBIAN_FRONTEND", "noninteractive");
        command.output(Deadline::after(INSTALL_LIMIT)).map(drop)
    };
    let apt_get = || Command::new("apt-get").args(OPTIONS);
    // The package lists are often recent enough, and updating them needs the network.
    if packages.is_empty() || run(apt_get().args(INSTALL).args(packages)).is_ok() {
        return Ok(());
    }
    // An earlier installation may have been interrupted.
    run(Command::new("dpkg").args(["--configure", "-a"]))?;
    run(apt_get().args(["update"]))?;
    run(apt_get().args(INSTALL).args(packages))
}
