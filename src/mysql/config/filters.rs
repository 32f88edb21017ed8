//! Server options with which a replica does not get all of the primary's changes. Many master-master guides recommend them.

use super::configured::Configured;

/// The agent does not promote a replica that has one of these.
const REPLICATION_FILTERS: [&str; 7] = [
    "replicate_do_db",
    "replicate_do_table",
    "replicate_wild_do_table",
    "replicate_ignore_db",
    "replicate_ignore_table",
    "replicate_wild_ignore_table",
    "replicate_rewrite_db",
];
const BINARY_LOG_FILTERS: [&str; 2] = ["binlog_do_db", "binlog_ignore_db"];
/// Each with the value that skips nothing.
const ERROR_HANDLING: [(&str, &str); 4] = [
    ("slave_skip_errors", "OFF"),
    ("replica_skip_errors", "OFF"),
    ("slave_exec_mode", "STRICT"),
    ("replica_exec_mode", "STRICT"),
];

impl Configured {
    /// As they would be written in a file.
    pub(crate) fn replication_filters(&self) -> Vec<String> {
        self.every_use_of(&REPLICATION_FILTERS)
    }

    /// A warning about the options that make the data differ while the GTIDs are equal, which no promotion can detect.
    pub(crate) fn silent_loss_warning(&self) -> Option<String> {
        let mut options = self.every_use_of(&BINARY_LOG_FILTERS);
        for (name, safe) in ERROR_HANDLING {
            if let Some(value) = self.value(name).filter(|value| !value.eq_ignore_ascii_case(safe)) {
                options.push(format!("{name} = {value}"));
            }
        }
        (!options.is_empty()).then(|| {
            format!(
                "a failover silently loses the changes that these options exclude or skip: {}. Remove them from the option \
                 files",
                options.join(", ")
            )
        })
    }

    /// Each use of a filter option adds to its list.
    fn every_use_of(&self, names: &[&str]) -> Vec<String> {
        let uses = self
            .iter()
            .filter(|(name, value)| names.contains(name) && !value.is_empty());
        uses.map(|(name, value)| format!("{name} = {value}")).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_filter_counts_but_only_the_last_error_handling() {
        let options = Configured::parse(
            "--binlog-do-db=a --binlog_do_db=b --replicate-do-db=c --replicate-same-server-id=0 --slave-skip-errors=1062 \
             --slave_skip_errors=off --replica-exec-mode=IDEMPOTENT",
        );
        assert_eq!(options.replication_filters(), ["replicate_do_db = c"]);
        let warning = options.silent_loss_warning().unwrap();
        let listed = ": binlog_do_db = a, binlog_do_db = b, replica_exec_mode = IDEMPOTENT. ";
        assert!(warning.contains(listed), "{warning}");
        assert_eq!(
            Configured::parse("--slave-exec-mode=strict").silent_loss_warning(),
            None
        );
    }
}
