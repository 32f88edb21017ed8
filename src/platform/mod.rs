//! What depends on the distribution: packages, file locations, units, the firewall and network configuration.

pub(crate) mod network_config;
