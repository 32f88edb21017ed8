//! This node's package manager, whichever it is.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::distribution::Distribution;
use super::packages::Packages;
use super::{apt, deb, dnf, rpm};
use crate::error::Result;

pub(crate) fn query() -> Packages {
    match Distribution::of_this_node() {
        Distribution::Debian => apt::query(),
        Distribution::RedHat => dnf::query(),
    }
}

/// The package that this file belongs to.
pub(crate) fn package_of(path: &Path) -> Option<String> {
    match Distribution::of_this_node() {
        Distribution::Debian => apt::package_of(path),
        Distribution::RedHat => dnf::package_of(path),
    }
}

/// Installs packages without starting or restarting anything.
pub(crate) fn install(distribution: Distribution, packages: &[String]) -> Result<()> {
    match distribution {
        Distribution::Debian => apt::install(packages),
        Distribution::RedHat if packages.is_empty() => Ok(()),
        Distribution::RedHat => dnf::install(packages),
    }
}

/// What [`install`] runs.
pub(crate) fn install_command(distribution: Distribution, packages: &[String]) -> String {
    let command = match distribution {
        Distribution::Debian => format!("apt-get {}", apt::INSTALL.join(" ")),
        Distribution::RedHat => dnf::INSTALL.join(" "),
    };
    format!("{command} {}", packages.join(" "))
}

/// The baton package on its way to a node that lacks it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum BatonPackage {
    Deb(deb::Package),
    Rpm(rpm::Package),
}

impl BatonPackage {
    /// The package of the running binary. `directory` is searched for an rpm's file.
    pub(crate) fn installed(directory: &Path) -> Result<Option<BatonPackage>> {
        Ok(match Distribution::of_this_node() {
            Distribution::Debian => deb::Package::installed()?.map(BatonPackage::Deb),
            Distribution::RedHat => rpm::Package::find(directory)?.map(BatonPackage::Rpm),
        })
    }

    pub(crate) fn version(&self) -> &str {
        match self {
            BatonPackage::Deb(package) => package.version(),
            BatonPackage::Rpm(package) => package.version(),
        }
    }

    pub(crate) fn install(&self) -> Result<()> {
        match self {
            BatonPackage::Deb(package) => package.install(),
            BatonPackage::Rpm(package) => package.install(),
        }
    }
}
