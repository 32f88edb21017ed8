//! Gives this node's server baton's replication defaults, without overriding what an administrator has set.

use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::provision::Packaging;
use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::mysql::config::{self, Config};
use crate::mysql::server::dialect::tuning::{is_set, syncs_relay_log};
use crate::mysql::server::dialect::variables;
use crate::mysql::server::{connect, daemon};
use crate::platform::distribution::Distribution;
use crate::sys::deadline::Deadline;
use crate::sys::files;

const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
const HEADER: &str = "# Written by baton. Settings in the server's other option files override these.\n[mysqld]\n";

/// Where the defaults go on this node.
pub(crate) fn file() -> PathBuf {
    Path::new(Distribution::of_this_node().conventions().defaults_directory).join("00-baton-defaults.cnf")
}

/// What this node's option files lack.
pub(crate) struct Tuning {
    config: Config,
    packaging: Packaging,
    /// `name = value` for each default that no option file sets.
    pub(crate) missing: Vec<String>,
    /// The same for the defaults that a server can do without. They are written only with a new file.
    optional: Vec<String>,
    /// The file from an earlier `baton setup` has `sync_relay_log = 1`. Once [`file`] exists, that line is the administrator's.
    pub(crate) has_old_sync: bool,
}

impl Tuning {
    pub(crate) fn look(resource: &Resource, own_name: &str) -> Result<Tuning> {
        let config = config::of(resource, own_name, QUERY_TIMEOUT)?.1;
        let product = daemon::product(&daemon::binary(&config)?, Deadline::after(QUERY_TIMEOUT))?;
        let mut tuning = Tuning {
            config,
            packaging: Packaging {
                distribution: Distribution::of_this_node(),
                family: product.family,
            },
            missing: Vec::new(),
            optional: Vec::new(),
            has_old_sync: false,
        };
        if tuning.can_write() && file().exists() {
            return Ok(tuning);
        }
        let configured = daemon::configured_options(&tuning.config, Deadline::after(QUERY_TIMEOUT))?;
        let processors = std::thread::available_parallelism().map_or(usize::MAX, usize::from);
        tuning.missing = unset_lines(&product.tuning(), &configured);
        tuning.optional = unset_lines(&product.throughput_options(processors), &configured);
        tuning.has_old_sync = tuning.can_write() && text_of(&tuning.settings_file())?.lines().any(syncs_relay_log);
        Ok(tuning)
    }

    /// Whether the server would read [`file`].
    pub(crate) fn can_write(&self) -> bool {
        let standard_files = self.packaging.conventions().main_option_files;
        let is_standard = |file: &Path| standard_files.iter().any(|standard| file == Path::new(standard));
        self.config.config.as_deref().is_none_or(is_standard) && file().parent().is_some_and(Path::is_dir)
    }

    pub(crate) fn settings_file(&self) -> PathBuf {
        self.packaging.settings_file()
    }

    /// Takes effect when the server starts next. [`file`] comes last, so an interrupted call is repeated in full.
    pub(crate) fn write(&self) -> Result<()> {
        if !self.can_write() || file().exists() {
            return Ok(());
        }
        if self.has_old_sync {
            remove_old_sync(&self.settings_file())?;
        }
        let mut text = HEADER.to_owned();
        for line in self.missing.iter().chain(&self.optional) {
            text.push_str(line);
            text.push('\n');
        }
        files::replace(&file(), text.as_bytes())?;
        std::fs::set_permissions(file(), Permissions::from_mode(0o644))
            .map_err(|error| Error::file("cannot set the mode of", file(), error))
    }

    /// Whether the server was started before [`file`] was written; false if it does not answer.
    pub(crate) fn needs_restart(&self) -> bool {
        let age = || std::fs::metadata(file()).ok()?.modified().ok()?.elapsed().ok();
        let uptime = || {
            let mut connection = connect::local_connection(&self.config, QUERY_TIMEOUT).ok()?;
            variables::uptime(&mut connection).ok()
        };
        // The server counts whole seconds.
        self.can_write() && age().is_some_and(|age| uptime().is_some_and(|uptime| uptime > age.as_secs() + 2))
    }
}

/// `name = value` for each of the options that `configured`, the output of `--print-defaults`, does not set.
fn unset_lines(options: &[(&str, &str)], configured: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, value) in options {
        if !is_set(name, configured) {
            lines.push(format!("{name} = {value}"));
        }
    }
    lines
}

fn text_of(path: &Path) -> Result<String> {
    Ok(String::from_utf8_lossy(&files::read(path)?.unwrap_or_default()).into_owned())
}

/// All other bytes of the file stay, and so do its owner and mode.
fn remove_old_sync(path: &Path) -> Result<()> {
    let failed = |error| Error::file("cannot change", path, error);
    let before = std::fs::symlink_metadata(path).map_err(failed)?;
    let mut kept = Vec::new();
    for line in files::read(path)?
        .unwrap_or_default()
        .split_inclusive(|byte| *byte == b'\n')
    {
        if !syncs_relay_log(&String::from_utf8_lossy(line)) {
            kept.extend_from_slice(line);
        }
    }
    files::replace(path, &kept)?;
    lchown(path, Some(before.uid()), Some(before.gid())).map_err(failed)?;
    std::fs::set_permissions(path, before.permissions()).map_err(failed)
}
