//! Which packages a node lacks, and in which version it gets them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::mysql::admin::provision::{Family, Product};

pub(crate) const CLUSTER: [&str; 4] = ["corosync", PACEMAKER, "pacemaker-cli-utils", "crmsh"];
pub(crate) const PACEMAKER: &str = "pacemaker";
pub(crate) const OLDEST_PACEMAKER: [u32; 3] = [2, 1, 2];
pub(crate) const FIREWALL: &str = "nftables";
pub(crate) const SBD: &str = "sbd";
const MARIADB: &str = "mariadb-server";
const BACKUP: &str = "mariadb-backup";
const MYSQL: &str = "mysql-server";
/// What apt is asked about.
pub(crate) const SERVERS: [&str; 3] = [MARIADB, BACKUP, MYSQL];

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Packages {
    /// Those that are installed, with their versions.
    pub(crate) installed: BTreeMap<String, String>,
    /// The versions that apt can install of [`SERVERS`], its own choice first.
    pub(crate) offered: BTreeMap<String, Vec<String>>,
}

impl Packages {
    /// `installed`: a package, its state and its version in each line. `policy`: what `apt-cache policy` prints.
    pub(crate) fn read(installed: &str, policy: &str) -> Packages {
        let installed = installed.lines().filter_map(|line| line.split_once(" installed "));
        let mut offered: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut versions = &mut Vec::new();
        for line in policy.lines() {
            let words: Vec<&str> = line.trim_start_matches([' ', '*']).split(' ').collect();
            match words[..] {
                [name] if !line.starts_with(' ') => {
                    versions = offered.entry(name.trim_end_matches(':').to_owned()).or_default();
                }
                ["Candidate:", version] if version != "(none)" => versions.push(version.to_owned()),
                // A version with its priority. Where it comes from is below it, and begins with a priority.
                [version, priority] if priority.parse::<u32>().is_ok() => versions.push(version.to_owned()),
                _ => {}
            }
        }
        Packages {
            installed: installed
                .map(|(name, version)| (name.to_owned(), version.to_owned()))
                .collect(),
            offered,
        }
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.installed.contains_key(name)
    }

    /// The version of Pacemaker that is or would be installed, if baton does not support it.
    pub(crate) fn old_pacemaker(&self) -> Option<&str> {
        let version = self
            .installed
            .get(PACEMAKER)
            .or_else(|| self.offered.get(PACEMAKER)?.first())?;
        let numbers = version
            .split(|c: char| !c.is_ascii_digit())
            .map_while(|number| number.parse::<u32>().ok());
        numbers.take(3).lt(OLDEST_PACEMAKER).then_some(version)
    }

    /// The server that apt would install.
    pub(crate) fn server(&self, family: Family) -> Option<Product> {
        let name = match family {
            Family::MariaDb => MARIADB,
            Family::MySql => MYSQL,
        };
        Product::packaged(family, self.offered.get(name)?.first()?)
    }

    /// What has to be installed, as apt is told it. `family`: of the server; none: this machine only votes.
    pub(crate) fn missing(&self, family: Option<Family>, has_server: bool) -> Vec<String> {
        // Whoever has a server may have it from elsewhere.
        let server: &[&str] = match family {
            Some(Family::MariaDb) if has_server => &[BACKUP],
            Some(Family::MariaDb) => &[MARIADB, BACKUP],
            Some(Family::MySql) if !has_server => &[MYSQL],
            Some(Family::MySql) | None => &[],
        };
        let all = CLUSTER.iter().chain(server).filter(|name| !self.has(name));
        all.map(|name| match self.installed.get(MARIADB) {
            Some(version) if *name == BACKUP && self.upgrade().is_none() => format!("{name}={version}"),
            _ => (*name).to_owned(),
        })
        .collect()
    }

    /// From which version to which one apt would upgrade MariaDB: the program for backups demands a server of its own version, and
    /// there may be none any more for the one that is installed.
    pub(crate) fn upgrade(&self) -> Option<[String; 2]> {
        let (server, backups) = (self.installed.get(MARIADB)?, self.offered.get(BACKUP)?);
        let is_kept = self.has(BACKUP) || backups.contains(server);
        let newest = backups.first().filter(|_| !is_kept)?;
        Some([server.clone(), newest.clone()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As Debian 12 says it before a security update is installed.
    const POLICY: &str = "\
mariadb-server:
  Installed: 1:10.11.18-0+deb12u1
  Candidate: 1:10.11.19-0+deb12u1
  Version table:
     1:10.11.19-0+deb12u1 500
        500 http://deb.debian.org/debian-security bookworm-security/main amd64 Packages
 *** 1:10.11.18-0+deb12u1 500
        500 http://deb.debian.org/debian bookworm/main amd64 Packages
        100 /var/lib/dpkg/status
mariadb-backup:
  Installed: (none)
  Candidate: 1:10.11.19-0+deb12u1
  Version table:
     1:10.11.19-0+deb12u1 500
        500 http://deb.debian.org/debian-security bookworm-security/main amd64 Packages
     1:10.11.18-0+deb12u1 500
        500 http://deb.debian.org/debian bookworm/main amd64 Packages
";

    #[test]
    fn a_backup_program_comes_in_the_version_of_the_server() {
        let with = |version: &str| {
            Packages::read(
                &format!("mariadb-server installed {version}\ncrmsh unpacked 4\n"),
                POLICY,
            )
        };
        let (fits, old) = (with("1:10.11.18-0+deb12u1"), with("1:10.11.6-0+deb12u1"));
        let backup = |packages: &Packages| packages.missing(Some(Family::MariaDb), true).pop().unwrap();
        assert_eq!(
            (backup(&fits).as_str(), fits.upgrade()),
            ("mariadb-backup=1:10.11.18-0+deb12u1", None)
        );
        assert_eq!(backup(&old), "mariadb-backup");
        let versions = ["1:10.11.6-0+deb12u1", "1:10.11.19-0+deb12u1"].map(str::to_owned);
        assert_eq!(old.upgrade(), Some(versions));
        assert!(!fits.has("crmsh"), "its installation was interrupted");
    }

    #[test]
    fn a_machine_without_a_server_gets_what_apt_prefers() {
        let bare = Packages::read("", POLICY);
        assert_eq!(bare.server(Family::MariaDb).unwrap().to_string(), "MariaDB 10.11.19");
        assert_eq!(bare.server(Family::MySql), None);
        assert_eq!(
            bare.missing(Some(Family::MariaDb), false)[4..],
            ["mariadb-server", "mariadb-backup"]
        );
        assert_eq!(bare.missing(None, false), CLUSTER);
    }
}
