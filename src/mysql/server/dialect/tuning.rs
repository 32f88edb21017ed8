//! Replication defaults that keep a replica up to date under load. An administrator's own settings override them.

use super::{Family, Product, Version};

/// From this version on, MySQL's applier runs transactions of one schema in parallel by default.
const LOGICAL_CLOCK: Version = Version(8, 0, 27);
/// From this version on, MySQL always finds independent transactions by the rows they write.
const WRITESET: Version = Version(8, 4, 0);
/// From this version on, MySQL's documented default has no log writer threads on a machine with few processors.
const FEWER_LOG_WRITERS: Version = Version(9, 5, 0);
/// The number of processors from which that default has them.
const PROCESSORS_FOR_LOG_WRITERS: usize = 32;

impl Product {
    /// Option names and values. `loose_` lets a server start after an upgrade has removed the option.
    ///
    /// Sixteen workers keep up on a slow disk. More workers, `slave_parallel_mode = conservative` and delayed group commits gained
    /// nothing in the benchmark.
    pub(crate) fn tuning(self) -> Vec<(&'static str, &'static str)> {
        if self.family == Family::MariaDb {
            return vec![("slave_parallel_threads", "16")];
        }
        let mut options = vec![("replica_parallel_workers", "16")];
        if self.version < LOGICAL_CLOCK {
            options.push(("loose_replica_parallel_type", "LOGICAL_CLOCK"));
        }
        if self.version < WRITESET {
            options.push(("loose_binlog_transaction_dependency_tracking", "WRITESET"));
        }
        options
    }

    /// Options that only raise the throughput, so that a server without them needs no change.
    pub(crate) fn throughput_options(self, processors: usize) -> Vec<(&'static str, &'static str)> {
        let mut options = Vec::new();
        if self.family == Family::MySql && self.version < FEWER_LOG_WRITERS && processors < PROCESSORS_FOR_LOG_WRITERS {
            options.push(("loose_innodb_log_writer_threads", "OFF"));
        }
        options
    }
}

/// Whether `printed`, the output of `--print-defaults`, sets this option under any of its names.
pub(crate) fn is_set(option: &str, printed: &str) -> bool {
    let mut names = printed.split_whitespace().filter_map(|word| word.strip_prefix("--"));
    names.any(|name| canonical(name) == canonical(option))
}

/// Whether this line of an option file is `sync_relay_log = 1`.
pub(crate) fn syncs_relay_log(line: &str) -> bool {
    let setting = line.split_once('=');
    setting.is_some_and(|(name, value)| canonical(name.trim()) == "sync_relay_log" && value.trim() == "1")
}

fn canonical(option: &str) -> String {
    let name = option.split('=').next().unwrap_or_default().replace('-', "_");
    let name = name.strip_prefix("loose_").unwrap_or(&name);
    name.replace("slave_", "replica_").replace("_threads", "_workers")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_option_is_recognized_under_all_its_names() {
        for printed in ["--slave_parallel_threads=0", "x --loose-slave-parallel-workers=2 --y"] {
            assert!(is_set("slave_parallel_threads", printed), "{printed}");
            assert!(is_set("replica_parallel_workers", printed), "{printed}");
        }
        assert!(!is_set("slave_parallel_threads", "--slave_domain_parallel_threads=2"));
        assert!(syncs_relay_log("sync-relay-log=1\r") && syncs_relay_log("sync_relay_log = 1"));
        assert!(!syncs_relay_log("sync_relay_log = 10") && !syncs_relay_log("sync_relay_log_info = 1"));
    }

    #[test]
    fn only_an_older_mysql_on_a_small_machine_loses_its_log_writer_threads() {
        let count = |family, version, processors| Product { family, version }.throughput_options(processors).len();
        assert_eq!(count(Family::MySql, Version(8, 4, 2), 31), 1);
        assert_eq!(count(Family::MySql, Version(8, 4, 2), 32), 0);
        assert_eq!(count(Family::MySql, Version(9, 7, 0), 2), 0);
        assert_eq!(count(Family::MariaDb, Version(10, 11, 0), 2), 0);
    }

    #[test]
    fn the_manual_and_the_labs_have_the_same_defaults() {
        let manual = include_str!("../../../../docs/manual-setup.md");
        let tests = include_str!("../../../../tests/harness/support/src/family.rs");
        let mariadb = include_str!("../../../../vagrant/provision/mariadb.sh");
        let mysql = include_str!("../../../../vagrant/provision/mysql.sh");
        for (family, lab) in [(Family::MariaDb, mariadb), (Family::MySql, mysql)] {
            let version = Version(11, 0, 0);
            for (name, value) in (Product { family, version }).tuning() {
                let line = format!("\n{name} = {value}\n");
                assert!(manual.contains(&line) && lab.contains(&line), "{line}");
                assert!(tests.contains(&format!("{name}={value}")), "{line}");
            }
        }
    }
}
