//! What `baton setup` changes on a node, as data: `--dry-run` prints the very values that are carried out.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::files::{COROSYNC, database};
use super::node::INSTALLED;
use super::{interfaces, prepare};
use crate::error::Result;
use crate::mysql::admin::provision;
use crate::mysql::admin::tuning::{self, Tuning};
use crate::sys::clock;

/// Each may be repeated. Not `Debug`: some have secrets.
#[derive(Serialize, Deserialize)]
pub(super) enum Change {
    /// This program and these packages. Nothing is started.
    Install(Vec<String>),
    Write(PathBuf, String),
    /// For root alone.
    Secret(PathBuf, String),
    /// For the server, unless it is there.
    Certificate,
    /// The replication defaults that the administrator has not set.
    Tune,
    /// A program with its arguments.
    Run(Vec<String>),
    /// Debian's packages make a cluster of this node alone.
    EndOtherCluster,
    /// A corosync.conf.
    Members(String),
    KeepData,
    AwaitData,
    ReleaseAddress(IpAddr, PathBuf),
}

impl Change {
    /// No word of `line` comes from outside.
    pub(super) fn run(line: &str) -> Change {
        Change::Run(line.split(' ').map(str::to_owned).collect())
    }

    pub(super) fn write(path: impl Into<PathBuf>, text: impl Into<String>) -> Change {
        Change::Write(path.into(), text.into())
    }

    pub(super) fn carry_out(&self) -> Result<()> {
        match self {
            Change::Install(packages) => prepare::install(packages),
            Change::Write(path, text) => prepare::write(path, text.as_bytes(), 0o644),
            Change::Secret(path, text) => prepare::write(path, text.as_bytes(), 0o600),
            Change::Certificate => provision::make_certificate(&database(), &clock::host_name()),
            Change::Tune => Tuning::look(&database(), &clock::host_name())?.write(),
            Change::Run(words) => prepare::run(words),
            Change::EndOtherCluster => prepare::end_other_cluster(),
            Change::Members(corosync) => prepare::write_members(corosync),
            Change::ReleaseAddress(address, path) => interfaces::release(*address, path),
            Change::KeepData => provision::keep_data(&database(), &clock::host_name()),
            Change::AwaitData => provision::await_data(&database(), &clock::host_name()),
        }
    }

    /// As somebody would do it by hand, without secrets.
    pub(super) fn shown(&self) -> String {
        let file = |path: &Path, text: &str| with_input(&format!("cat >{}", path.display()), text);
        match self {
            Change::Install(packages) => {
                let own = [INSTALLED, prepare::HANDOVER_FILE].into_iter().chain(prepare::LINKS);
                let own = own.map(|path| format!("# {path}: as in baton's package"));
                let apt = format!("apt-get {} {}", prepare::INSTALL.join(" "), packages.join(" "));
                let lines: Vec<String> = own.chain((!packages.is_empty()).then_some(apt)).collect();
                lines.join("\n")
            }
            Change::Write(path, text) => file(path, text),
            Change::Secret(path, _) => format!("# {}: a secret, the same on all nodes", path.display()),
            Change::Certificate => format!("# {}: a new certificate with its key", provision::CERTIFICATE),
            Change::Tune => format!(
                "# {}: parallel replication, unless you have configured it",
                tuning::FILE
            ),
            Change::Run(words) => words.join(" "),
            Change::EndOtherCluster => format!(
                "# Unless it belongs to this cluster already:\nsystemctl stop pacemaker.service corosync.service; \
                 mv {0} {0}-$(date +%s)",
                prepare::CIB
            ),
            Change::Members(corosync) => file(Path::new(COROSYNC), corosync) + "\ncorosync-cfgtool -R    # if it runs",
            Change::ReleaseAddress(address, path) => {
                format!("# {}: the lines of {address} become comments", path.display())
            }
            Change::KeepData => "# The data move to .baton/before-setup-* in their directory.".to_owned(),
            Change::AwaitData => "# A mark in the data directory: no server starts before the copy.".to_owned(),
        }
    }
}

pub(super) fn with_input(command: &str, text: &str) -> String {
    format!("{command} <<'END'\n{}\nEND", text.trim_end())
}
