//! What a server needs before a cluster can have it: its settings, and the account of its replicas.

use std::path::Path;

use super::{Family, Product, Version};
use crate::mysql::config::credentials::Secret;
use crate::mysql::connection::{Statement, quote};

/// From here on MariaDB makes itself a certificate.
const OWN_CERTIFICATE: Version = Version(11, 4, 1);
/// For older ones, with its key.
pub(crate) const CERTIFICATE: &str = "/etc/mysql/baton.pem";

const COMMON: &str = "log_bin = binlog\nsync_binlog = 1\ninnodb_flush_log_at_trx_commit = 1\nbind_address = *\n";
/// The last one is where copies of data arrive: programs such as `mariadb-upgrade` fail at a schema of that name.
const MARIADB: &str = "log_slave_updates = ON\ngtid_strict_mode = ON\nbinlog_format = ROW\n\
                       slave_net_timeout = 4\nignore_db_dirs = .baton\n";
/// The agent loads the plugins itself. They are named for a server that somebody else starts. The old semi-synchronous plugins
/// would conflict with them.
const MYSQL: &str = "gtid_mode = ON\nenforce_gtid_consistency = ON\nlog_replica_updates = ON\n\
                     replica_preserve_commit_order = ON\nreplica_net_timeout = 4\n\
                     plugin_load_add = semisync_source.so;semisync_replica.so;mysql_clone.so\n\
                     loose_rpl_semi_sync_master = OFF\nloose_rpl_semi_sync_slave = OFF\n";

impl Product {
    /// The file for settings that are read after those of Debian's packages.
    pub(crate) fn settings_file(self) -> &'static Path {
        Path::new(match self.family {
            Family::MariaDb => "/etc/mysql/mariadb.conf.d/zz-baton.cnf",
            Family::MySql => "/etc/mysql/mysql.conf.d/zz-baton.cnf",
        })
    }

    /// The unit with which Debian starts the server.
    pub(crate) fn unit(self) -> &'static str {
        match self.family {
            Family::MariaDb => "mariadb.service",
            Family::MySql => "mysql.service",
        }
    }

    /// The same settings as docs/manual-setup.md.
    pub(crate) fn settings(self, server_id: usize) -> String {
        let (group, own) = match self.family {
            Family::MariaDb => ("mariadbd", MARIADB),
            Family::MySql => ("mysqld", MYSQL),
        };
        format!("# Written by `baton setup`.\n[{group}]\nserver_id = {server_id}\n{own}{COMMON}")
    }

    /// The file that names [`CERTIFICATE`], and its text; none: the server makes itself one. It is read early, so that one of the
    /// administrator's wins.
    pub(crate) fn certificate_settings(self) -> Option<(&'static str, String)> {
        let text = format!("# Written by `baton setup`.\n[mariadbd]\nssl_cert = {CERTIFICATE}\n");
        let lacks_one = self.family == Family::MariaDb && self.version < OWN_CERTIFICATE;
        lacks_one.then_some(("/etc/mysql/conf.d/00-baton.cnf", text))
    }

    /// Makes the account with which replicas log in, or gives it this password.
    pub(crate) fn replica_account(self, user: &str, password: &Secret) -> Vec<Statement> {
        let account = format!("{}@'%'", quote(user));
        let identified = |verb: &str| {
            let form = |shown: &str| format!("{verb} {account} IDENTIFIED BY {shown}");
            Statement::hiding(form, password.clone())
        };
        let privileges = match self.family {
            Family::MariaDb => "REPLICATION SLAVE, REPLICA MONITOR, PROCESS",
            // The last one is for `baton rebuild`.
            Family::MySql => "REPLICATION SLAVE, REPLICATION CLIENT, CONNECTION_ADMIN, BACKUP_ADMIN",
        };
        vec![
            identified("CREATE USER IF NOT EXISTS"),
            identified("ALTER USER"),
            format!("GRANT {privileges} ON *.* TO {account}").into(),
        ]
    }

    /// Makes the account with which the server's own account backs it up. MariaDB's packages make it with the data, but not before
    /// 10.4, and no upgrade does.
    pub(crate) fn backup_account(self, user: &str) -> Vec<Statement> {
        let account = format!("{}@localhost", quote(user));
        let statements = [
            format!("CREATE USER IF NOT EXISTS {account} IDENTIFIED VIA unix_socket"),
            format!("GRANT RELOAD, PROCESS, LOCK TABLES, BINLOG MONITOR ON *.* TO {account}"),
        ];
        match self.family {
            Family::MariaDb => statements.map(Statement::from).to_vec(),
            Family::MySql => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_settings_are_those_of_the_manual() {
        let manual = include_str!("../../../docs/manual-setup.md");
        let versions = [(Family::MariaDb, Version(11, 8, 6)), (Family::MySql, Version(9, 7, 4))];
        for (family, version) in versions {
            let settings = Product { family, version }.settings(1);
            for line in settings.lines().skip(1) {
                assert!(manual.contains(&format!("\n{line}")), "{line}");
            }
        }
    }
}
