//! Gives this node's server baton's replication defaults, without overriding what an administrator has set.

use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown};
use std::path::Path;
use std::time::Duration;

use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::mysql::config::configured::STANDARD_FILES;
use crate::mysql::config::{self, Config};
use crate::mysql::dialect::Product;
pub(crate) use crate::mysql::dialect::tuning::FILE;
use crate::mysql::dialect::tuning::{is_set, syncs_relay_log};
use crate::mysql::server::{connect, daemon};
use crate::sys::deadline::Deadline;
use crate::sys::files;

const ASK: Duration = Duration::from_secs(5);
const HEADER: &str = "# Written by baton. Settings in the server's other option files override these.\n[mysqld]\n";

/// What this node's option files lack.
pub(crate) struct Tuning {
    config: Config,
    product: Product,
    /// `name = value` for each default that no option file sets.
    pub(crate) missing: Vec<String>,
    /// The file from an earlier `baton setup` has `sync_relay_log = 1`. Once [`FILE`] exists, that line is the administrator's.
    pub(crate) has_old_sync: bool,
}

impl Tuning {
    /// # Errors
    /// When the server program cannot read its option files.
    pub(crate) fn look(resource: &Resource, own_name: &str) -> Result<Tuning> {
        let config = config::of(resource, own_name, ASK)?.1;
        let product = daemon::product(&daemon::binary(&config)?, Deadline::after(ASK))?;
        let mut tuning = Tuning {
            config,
            product,
            missing: Vec::new(),
            has_old_sync: false,
        };
        if tuning.can_write() && Path::new(FILE).exists() {
            return Ok(tuning);
        }
        let configured = daemon::configured_options(&tuning.config, Deadline::after(ASK))?;
        for (name, value) in product.tuning() {
            if !is_set(name, &configured) {
                tuning.missing.push(format!("{name} = {value}"));
            }
        }
        tuning.has_old_sync = tuning.can_write() && text_of(product.settings_file())?.lines().any(syncs_relay_log);
        Ok(tuning)
    }

    /// Whether the server would read [`FILE`].
    pub(crate) fn can_write(&self) -> bool {
        let is_standard = |file: &Path| STANDARD_FILES.iter().any(|standard| file == Path::new(standard));
        self.config.config.as_deref().is_none_or(is_standard) && Path::new(FILE).parent().is_some_and(Path::is_dir)
    }

    pub(crate) fn settings_file(&self) -> &'static Path {
        self.product.settings_file()
    }

    /// Takes effect when the server starts next. [`FILE`] comes last, so an interrupted call is repeated in full.
    pub(crate) fn write(&self) -> Result<()> {
        if !self.can_write() || Path::new(FILE).exists() {
            return Ok(());
        }
        if self.has_old_sync {
            remove_old_sync(self.settings_file())?;
        }
        let mut text = HEADER.to_owned();
        for line in &self.missing {
            text.push_str(line);
            text.push('\n');
        }
        files::replace(Path::new(FILE), text.as_bytes())?;
        std::fs::set_permissions(FILE, Permissions::from_mode(0o644))
            .map_err(|error| Error::file("cannot set the mode of", FILE, error))
    }

    /// Whether the server was started before [`FILE`] was written; false if it does not answer.
    pub(crate) fn needs_restart(&self) -> bool {
        let age = || std::fs::metadata(FILE).ok()?.modified().ok()?.elapsed().ok();
        let uptime = || {
            let mut connection = connect::local_connection(&self.config, ASK).ok()?;
            connection
                .row("SHOW GLOBAL STATUS LIKE 'Uptime'")
                .ok()?
                .number(&["Value"])
                .ok()
        };
        // The server counts whole seconds.
        self.can_write() && age().is_some_and(|age| uptime().is_some_and(|uptime| uptime > age.as_secs() + 2))
    }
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
