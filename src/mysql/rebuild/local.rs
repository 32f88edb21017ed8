//! Copies of the data that stay on this machine: from its server into a backup, and from a restore into its data directory.

use std::path::Path;

use super::{
    COPY_TIMEOUT, OldData, SILENCE, clone, exchange, files, locations_outside, mariadb_backup, raise_open_files_limit,
    recipient, refuse_empty, run_in,
};
use crate::error::Result;
use crate::mysql::config::Config;
use crate::mysql::config::portable::Setting;
use crate::mysql::server::dialect::{Family, variables};
use crate::mysql::server::pacing::{self, Program};
use crate::mysql::server::{connect, daemon, tables};
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::files::sync_file_system;

/// Leaves a data directory in `work/data`. `work` and the directory of `socket` belong to the server's user.
pub(crate) fn copy(config: &Config, own_name: &str, family: Family, work: &Path, socket: &Path) -> Result<()> {
    raise_open_files_limit()?;
    let target = work.join("data");
    match family {
        Family::MariaDb => {
            let pacer = pacing::for_program(config, Program::MariadbBackup);
            let backup = mariadb_backup::command(config)?.tied().paced(&pacer);
            mariadb_backup::to_directory(backup, &target)?;
            drop(pacer);
            recipient::prepare(config, &target, None, &pacing::for_files(config))?;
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
            // Without SUPER, a KILL would wait for an account statement that is part of the deadlock.
            let donor = &|limit| connect::local_connection(config, limit);
            let pacer = pacing::for_program(config, Program::Clone);
            clone::fetch(&unthrottled, own_name, donor, &places, &pacer, &mut |_| Ok(()))?;
            clone::copy_keyring_configuration(config, &target)
        }
    }
}

/// The options from this node's files that go with a copy of its data. None of them has a secret.
pub(crate) fn configured_options(config: &Config) -> Result<Vec<String>> {
    let settings = Setting::parse_all(&daemon::configured_options(config, Deadline::after(SILENCE))?);
    Ok(settings
        .iter()
        .filter_map(|setting| setting.for_copy(&config.datadir))
        .collect())
}

/// Like [`configured_options`], plus the options from the running server's command line, `SET GLOBAL` and `SET PERSIST`.
pub(crate) fn current_options(config: &Config, family: Family) -> Result<Vec<String>> {
    let help = Command::new(daemon::binary(config)?.display().to_string()).args([
        "--no-defaults",
        "--datadir=/",
        "--verbose",
        "--help",
    ]);
    let help = help
        .under(&daemon::account(config)?)
        .run(Deadline::after(SILENCE))?
        .stdout;
    let mut options = configured_options(config)?;
    let changed = variables::set_outside_files(&mut connect::local_connection(config, SILENCE)?, family)?;
    for text in changed {
        let setting = Setting::parse(&text);
        if setting.is_option_in(&help) {
            options.extend(setting.for_copy(&config.datadir));
        }
    }
    Ok(options)
}

/// Moves the contents of `data` to the file system of the data directory, for [`install`]. The server may be running.
pub(crate) fn receive(config: &Config, data: &Path) -> Result<()> {
    const MOVE: &str = r#"cd / && mkdir "$2" && find "$1" -mindepth 1 -maxdepth 1 -exec mv -Z -t "$2" -- {} +"#;
    files::run(config, files::BEGIN)?;
    let target = files::new_data(&config.datadir);
    let paths = [data, &target].map(|path| path.display().to_string());
    let command = Command::new("sh").args(["-c", MOVE, "sh"]).args(paths);
    command
        .under(&daemon::account(config)?)
        .output(Deadline::after(COPY_TIMEOUT))?;
    sync_file_system(&target)
}

/// Puts the received data in place of the stopped server's, which is kept.
pub(crate) fn install(config: &Config) -> Result<()> {
    let outside = locations_outside(config)?;
    exchange(config, OldData::KeepForSetup, &outside)?;
    files::run(config, files::ARCHIVE)?;
    run_in(config, files::ARCHIVE, &outside)?;
    files::run(config, files::END)
}
