//! The AppArmor profile of the database server. An administrator who moves the server's files must permit the new paths there.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::systemd;
use crate::error::{Error, Result};
use crate::sys;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

pub(crate) const DIRECTORY: &str = "/etc/apparmor.d";
const PROFILES: [&str; 3] = ["usr.sbin.mysqld", "usr.sbin.mariadbd", "mariadbd"];
const UNIT: &str = "apparmor.service";
const LIMIT: Duration = Duration::from_secs(300);

/// The profile, its local additions, and the files with aliases for the server's paths.
pub(crate) fn files() -> Vec<PathBuf> {
    let directory = Path::new(DIRECTORY);
    let mut found = Vec::new();
    for name in PROFILES {
        found.extend([directory.join(name), directory.join("local").join(name)]);
    }
    let more = std::fs::read_dir(directory.join("tunables/alias.d"));
    let more = more.into_iter().flatten().flatten().map(|entry| entry.path());
    for path in more.chain([directory.join("tunables/alias")]) {
        if path.extension().is_none_or(|end| end != "orig")
            && has_server_alias(&std::fs::read_to_string(&path).unwrap_or_default())
        {
            found.push(path);
        }
    }
    found.retain(|path| path.is_file());
    found
}

/// The stock file has such a line as a comment.
fn has_server_alias(text: &str) -> bool {
    let mut aliases = text.lines().filter(|line| line.trim_start().starts_with("alias"));
    aliases.any(|line| line.contains("mysql") || line.contains("mariadb"))
}

/// The links that disable the profile, each with its target.
pub(crate) fn disabling_links() -> Vec<(PathBuf, PathBuf)> {
    let links = PROFILES.map(|name| Path::new(DIRECTORY).join("disable").join(name));
    let with_target = |link: PathBuf| Some((link.clone(), link.read_link().ok()?));
    links.into_iter().filter_map(with_target).collect()
}

/// Makes the kernel follow the files.
pub(crate) fn reload() -> Result<()> {
    if !systemd::is_active(UNIT) {
        return Ok(());
    }
    // A reload skips a disabled profile, and so leaves it in force. This fails if it is not loaded.
    for (link, _) in disabling_links() {
        let profile = Path::new(DIRECTORY).join(link.file_name().unwrap_or_default());
        let remove = Command::new("apparmor_parser").args(["--remove", &profile.display().to_string()]);
        remove.run(Deadline::after(LIMIT))?;
    }
    systemd::systemctl(&["reload", UNIT], Deadline::after(LIMIT))
}

/// Adds these directories to the local part of the server's profile, if the kernel has loaded one.
pub(crate) fn allow(directories: &[&Path]) -> Result<()> {
    let loaded = std::fs::read_to_string("/sys/kernel/security/apparmor/profiles").unwrap_or_default();
    if !loaded.contains("mysqld") && !loaded.contains("mariadbd") {
        return Ok(());
    }
    let root = Path::new(DIRECTORY);
    for name in PROFILES {
        let (profile, local) = (root.join(name), root.join("local").join(name));
        if !profile.is_file() || root.join("disable").join(name).exists() {
            continue;
        }
        let mut text = sys::files::read(&local)?.unwrap_or_default();
        for directory in directories {
            let rule = rule_for(
                &directory
                    .canonicalize()
                    .map_err(|error| Error::file("cannot read", directory, error))?,
            );
            if !String::from_utf8_lossy(&text).contains(&rule) {
                text.extend(
                    format!("\n# For the temporary servers of baton backup and baton restore.\n{rule}\n").bytes(),
                );
                sys::files::install(&local, &text, 0o644)?;
            }
        }
        let load = Command::new("apparmor_parser").args(["--replace", &profile.display().to_string()]);
        load.output(Deadline::after(LIMIT))?;
    }
    Ok(())
}

/// Any byte that could be syntax becomes `?`, which matches one byte of a name.
fn rule_for(directory: &Path) -> String {
    let mut rule = String::new();
    for &byte in directory.as_os_str().as_encoded_bytes() {
        let is_plain = byte.is_ascii_alphanumeric() || b"/._-".contains(&byte);
        rule.push(if is_plain { byte.into() } else { '?' });
    }
    rule + "/{,**} rwk,"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_name_cannot_add_a_rule() {
        assert_eq!(rule_for(Path::new("/srv/a r,\n/**")), "/srv/a?r??/??/{,**} rwk,");
    }
}
