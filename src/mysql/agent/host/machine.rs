//! The machine around the server.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use super::Host;
use crate::error::{Error, Result};
use crate::mysql::node::{ClusterState, Machine};
use crate::mysql::records::work;
use crate::mysql::server::prober;
use crate::mysql::state::Probe;
use crate::sys::{clock, files, ping, process, resolve, script};

const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);
const BACKUP_PROGRAMS: [&str; 4] = ["mariadb-backup", "mariabackup", "xtrabackup", "mysqlbackup"];

impl Machine for Host<'_> {
    fn uptime(&self) -> Duration {
        clock::uptime()
    }

    fn probes(&self) -> Vec<Probe> {
        prober::results(&self.config.datadir)
    }

    fn runs_background_work(&self) -> bool {
        work::runs_here(self.instance()) || BACKUP_PROGRAMS.iter().any(|name| process::named(name).is_some())
    }

    fn ping(&self, ip: IpAddr) -> Result<bool> {
        ping::answers(ip)
    }

    fn own_address(&self) -> String {
        let name = self.config.address_of(self.own_name());
        if name.is_empty() || name.parse::<IpAddr>().is_ok() {
            return name;
        }
        let deadline = self.context.deadline;
        let found = resolve::addresses(
            &name,
            0,
            deadline.within(RESOLVE_TIMEOUT.min(deadline.remaining() / 10)),
        );
        let mut addresses = found.unwrap_or_default().into_iter().map(|address| address.ip());
        let address = addresses.find(|address| !address.is_loopback());
        address.map(|address| address.to_string()).unwrap_or_default()
    }

    fn run_script(&self, path: &Path, variables: &[(&'static str, String)], limit: Duration) -> script::Report {
        script::run(path, variables, limit)
    }

    fn script_revision(&self, path: &Path) -> Option<String> {
        script::revision(path)
    }

    fn tail(&self, path: &Path, bytes: u64) -> Result<String> {
        files::tail(path, bytes).map_err(|error| Error::file("cannot read", path, error))
    }
}
