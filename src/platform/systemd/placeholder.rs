//! The distribution's database unit while a cluster runs the server: it satisfies dependent units and starts nothing.

use std::path::Path;

use super::{Properties, drop_in, reload};
use crate::error::Result;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::files;

pub(crate) const TEXT: &str = include_str!("../../../packaging/placeholder.conf");

/// Drop-ins apply in the order of their names, and this one must override `override.conf`.
pub(crate) fn file(unit: &str) -> String {
    format!("/etc/systemd/system/{unit}.d/zz-baton.conf")
}

/// Whether this release or an older one wrote this drop-in.
pub(crate) fn is_own_file(path: &str) -> bool {
    path.ends_with("/zz-baton.conf") || path.ends_with("/baton.conf")
}

/// Whether systemd has loaded the unit as a placeholder. Older releases only refused manual starts.
pub(crate) fn is_loaded(unit: &Properties) -> bool {
    unit.get("Type") == "oneshot" && unit.list("DropInPaths").iter().any(|path| is_own_file(path))
}

/// Whether the unit is still active as a placeholder although its drop-in is gone. A start would then do nothing.
pub(super) fn lingers(unit: &Properties) -> bool {
    unit.get("SubState") == "exited" && unit.get("RemainAfterExit") == "no"
}

/// Starts the placeholder by dependency, which it does not refuse, and waits for it and its mounts.
pub(crate) fn start(unit: &str, deadline: Deadline) -> Result<()> {
    let command = Command::new("systemd-run")
        .args(["--quiet", "--collect", "--service-type=oneshot"])
        .args([format!("--property=Wants={unit}"), format!("--property=After={unit}")])
        .args(["true"]);
    command.output(deadline).map(drop)
}

/// Makes the unit a database server again.
pub(crate) fn remove(unit: &str) -> Result<()> {
    files::remove(Path::new(&file(unit)))?;
    files::remove(Path::new(&drop_in(unit)))?;
    reload()
}
