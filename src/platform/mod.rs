//! What depends on the distribution: packages, file locations, units, the firewall and network configuration.

pub(crate) mod apt;
pub(crate) mod deb;
pub(crate) mod firewall;
pub(crate) mod hold;
pub(crate) mod install;
pub(crate) mod interfaces;
pub(crate) mod network_config;
pub(crate) mod packages;
pub(crate) mod sbd;
pub(crate) mod systemd;
