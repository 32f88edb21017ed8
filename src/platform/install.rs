//! Installs the running binary where baton's package would put it.

use std::fs::File;
use std::os::unix::fs::symlink;
use std::path::Path;

use digest_io::IoWrapper;
use sha2::{Digest, Sha256};

use super::distribution::Distribution;
use super::systemd;
use crate::error::{Error, Result};
use crate::sys::files;

pub(crate) const RUNNING: &str = "/proc/self/exe";
pub(crate) const INSTALLED: &str = "/usr/sbin/baton";
pub(crate) const FLOATING_IP: &str = "/usr/lib/ocf/resource.d/baton/floating-ip";
pub(crate) const LINKS: [&str; 4] = [
    "/usr/lib/ocf/resource.d/baton/mysql",
    "/usr/lib/ocf/resource.d/baton/dual-primary",
    FLOATING_IP,
    "/usr/sbin/fence_baton",
];
pub(crate) const HANDOVER_FILE: &str = "/usr/lib/systemd/system/baton-handover.service";
/// The files that belong to this binary: path, mode and text.
const PROGRAM_FILES: [(&str, u32, &str); 7] = [
    (
        "/usr/lib/systemd/system/baton-maintenance.service",
        0o644,
        include_str!("../../packaging/baton-maintenance.service"),
    ),
    (
        "/usr/lib/systemd/system/baton-verify.service",
        0o644,
        include_str!("../../packaging/baton-verify.service"),
    ),
    (
        "/usr/lib/systemd/system/baton-verify.timer",
        0o644,
        include_str!("../../packaging/baton-verify.timer"),
    ),
    (
        "/usr/lib/systemd/system/baton-observer.service",
        0o644,
        include_str!("../../packaging/baton-observer.service"),
    ),
    (
        "/usr/lib/systemd/system/baton-serve.service",
        0o644,
        include_str!("../../packaging/baton-serve.service"),
    ),
    (
        HANDOVER_FILE,
        0o644,
        include_str!("../../packaging/baton-handover.service"),
    ),
    (
        "/usr/lib/systemd/system/pacemaker.service.d/baton.conf",
        0o644,
        include_str!("../../packaging/pacemaker.conf"),
    ),
];
const DPKG_HOOK: (&str, u32, &str) = (
    "/usr/lib/baton/dpkg-hook",
    0o755,
    include_str!("../../packaging/dpkg-hook"),
);
/// The files that an administrator may edit.
const DEBIAN_CONFIGURATION: [(&str, &str); 2] = [
    (
        "/etc/needrestart/conf.d/baton.conf",
        include_str!("../../packaging/needrestart.conf"),
    ),
    ("/etc/dpkg/dpkg.cfg.d/baton", include_str!("../../packaging/dpkg.cfg")),
];

/// Existing links and configuration files are left alone.
pub(crate) fn install() -> Result<()> {
    if !is_installed()? {
        let binary = std::fs::read(RUNNING).map_err(|error| Error::file("cannot read", RUNNING, error))?;
        files::install(Path::new(INSTALLED), &binary, 0o755)?;
    }
    for link in LINKS.map(Path::new) {
        if !link.exists() {
            files::create_parent(link)?;
            files::remove(link)?;
            symlink(INSTALLED, link).map_err(|error| Error::file("cannot create", link, error))?;
        }
    }
    let is_debian = Distribution::of_this_node() == Distribution::Debian;
    for (path, mode, text) in PROGRAM_FILES.into_iter().chain(is_debian.then_some(DPKG_HOOK)) {
        if files::read(Path::new(path))?.as_deref() != Some(text.as_bytes()) {
            files::install(Path::new(path), text.as_bytes(), mode)?;
            systemd::reload()?;
        }
    }
    for (path, text) in DEBIAN_CONFIGURATION {
        if is_debian && !Path::new(path).exists() {
            files::install(Path::new(path), text.as_bytes(), 0o644)?;
        }
    }
    // Otherwise it starts with Pacemaker.
    if systemd::is_active("pacemaker.service") {
        systemd::Verb::Start.apply(&[systemd::MAINTENANCE])?;
    }
    Ok(())
}

/// Whether the running binary is the installed one.
pub(crate) fn is_installed() -> Result<bool> {
    Ok(Path::new(INSTALLED).exists() && digest(INSTALLED)? == own_digest()?)
}

pub(crate) fn own_digest() -> Result<String> {
    digest(RUNNING)
}

pub(crate) fn open(path: &str) -> Result<File> {
    File::open(path).map_err(|error| Error::file("cannot read", path, error))
}

fn digest(path: &str) -> Result<String> {
    let mut hash = IoWrapper(Sha256::new());
    std::io::copy(&mut open(path)?, &mut hash).map_err(|error| Error::file("cannot read", path, error))?;
    Ok(hex::encode(hash.0.finalize()))
}
