//! A copy of this node's running server in another directory, for a backup.

use std::path::Path;

use super::{LONGEST, clone, files, give, raise_open_files_limit, refuse_empty, take};
use crate::error::Result;
use crate::mysql::config::Config;
use crate::mysql::dialect::Family;
use crate::mysql::server::{daemon, tables};
use crate::sys::deadline::Deadline;

/// Leaves a data directory in `work/data`. `work` and the directory of `socket` belong to the server's user.
pub(crate) fn copy(config: &Config, own_name: &str, family: Family, work: &Path, socket: &Path) -> Result<()> {
    raise_open_files_limit()?;
    let target = work.join("data");
    match family {
        Family::MariaDb => {
            let backup = give::backup(config)?.args([format!("--target-dir={}", target.display())]);
            backup
                .tied()
                .pipe_to(std::io::sink(), Deadline::after(LONGEST), LONGEST)?;
            take::prepare(config, &target, None)?;
            files::unlink_tablespaces(config, &target)
        }
        Family::MySql => {
            refuse_empty(&tables::not_crash_safe(&config.datadir))?;
            let helper = work.join("helper");
            let places = clone::Places {
                helper: &helper,
                socket,
                target: &target,
            };
            let mut unthrottled = config.clone();
            unthrottled.rebuild_max_rate = 0;
            clone::fetch(&unthrottled, own_name, &places, &mut |_| Ok(()))?;
            clone::copy_keyring_configuration(config, &target)
        }
    }
}

/// The options that a server needs to open such a copy. None of them has a secret.
pub(crate) fn options(config: &Config) -> Result<Vec<String>> {
    const NAMES: [&str; 14] = [
        "lower_case_table_names",
        "innodb_page_size",
        "innodb_data_file_path",
        "innodb_strict_mode",
        "innodb_default_row_format",
        "innodb_encrypt_tables",
        "innodb_encrypt_log",
        "default_storage_engine",
        "character_set_server",
        "collation_server",
        "default_time_zone",
        "plugin_load",
        "plugin_load_add",
        "file_key_management_encryption_algorithm",
    ];
    let configured = daemon::options(config)?;
    let mut options = clone::keyring_options(&config.datadir, &configured);
    for (name, value) in configured.iter() {
        let in_datadir = |path: &str| config.datadir.join(path).display().to_string();
        let value = match (name, value.strip_prefix("FILE:")) {
            ("file_key_management_filename", _) => in_datadir(value),
            ("file_key_management_filekey", Some(path)) => format!("FILE:{}", in_datadir(path)),
            _ if NAMES.contains(&name) => value.to_owned(),
            _ => continue,
        };
        let equals = if value.is_empty() { "" } else { "=" };
        options.push(format!("--loose-{name}{equals}{value}"));
    }
    Ok(options)
}
