//! What depends on the distribution: packages, file locations, units, the firewall and network configuration.

pub(crate) mod apparmor;
mod apt;
pub(crate) mod deb;
pub(crate) mod distribution;
pub(crate) mod dnf;
pub(crate) mod firewall;
pub(crate) mod hold;
pub(crate) mod host_firewall;
pub(crate) mod hosts;
pub(crate) mod install;
pub(crate) mod interfaces;
pub(crate) mod network_config;
pub(crate) mod package_manager;
pub(crate) mod packages;
pub(crate) mod rpm;
pub(crate) mod sbd;
pub(crate) mod selinux;
pub(crate) mod systemd;
