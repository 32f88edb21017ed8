//! The table of the agent's parameters. Names and meanings are those of ocf:heartbeat:IPaddr2, so a resource can change from
//! one agent to the other. Parameters of IPaddr2 that this agent does not support are refused, with the reason.

use crate::error::{Error, Result};
use crate::ocf::params::{Kind, Param, Params};

pub(crate) const PARAMS: &[Param] = &[
    Param::new("ip", Kind::Text, "").required().restarts(),
    Param::new("nic", Kind::Text, "").restarts(),
    Param::new("cidr_netmask", Kind::Text, "").alias("netmask").restarts(),
    Param::new("broadcast", Kind::Text, "+").restarts(),
    Param::new("iflabel", Kind::Text, "").restarts(),
    Param::new("arp_count", Kind::Integer, "6"),
    Param::new("arp_interval", Kind::Integer, ""),
    Param::new("arp_bg", Kind::Boolean, "true"),
    Param::new("arp_count_refresh", Kind::Integer, "0"),
    Param::new("announce_to", Kind::Text, ""),
    Param::new("run_arping", Kind::Boolean, "false"),
    Param::new("nodad", Kind::Boolean, "false"),
    Param::new("noprefixroute", Kind::Boolean, "false").restarts(),
    Param::new("preferred_lft", Kind::Text, "forever").restarts(),
    Param::new("network_namespace", Kind::Text, "").restarts(),
    Param::new("check_link_status", Kind::Boolean, "true"),
    Param::new("reset_connections", Kind::BooleanOr(&["kernel", "packets"]), "true"),
    Param::new("provider", Kind::Text, "local").restarts(),
    Param::new("token_file", Kind::Path, ""),
    Param::new("route_table", Kind::Text, "").restarts(),
    Param::new("server_id", Kind::Integer, ""),
    Param::new("api_url", Kind::Text, ""),
    Param::new("api_proxy", Kind::Text, ""),
    Param::new("api_proxy_file", Kind::Path, ""),
    Param::new("metadata_url", Kind::Text, ""),
    Param::new("ssl_cacert", Kind::Path, ""),
    Param::new("arp_sender", Kind::Text, ""),
    Param::new("send_arp_opts", Kind::Text, ""),
    Param::new("flush_routes", Kind::Boolean, "false"),
    Param::new("proto", Kind::Text, ""),
    Param::new("lvs_support", Kind::Boolean, "false").restarts(),
    Param::new("lvs_ipv6_addrlabel", Kind::Boolean, "false").restarts(),
    Param::new("lvs_ipv6_addrlabel_value", Kind::Text, "").restarts(),
    Param::new("clusterip_hash", Kind::Text, "").restarts(),
    Param::new("clusterip_firewall", Kind::Text, "").restarts(),
    Param::new("unique_clone_address", Kind::Boolean, "false").restarts(),
    Param::new("mac", Kind::Text, "").restarts(),
];

/// Parameters that are not supported, with the reason. Values such as "false" are accepted.
const UNSUPPORTED: [(&str, &str); 7] = [
    (
        "lvs_support",
        "is not supported: LVS real servers keep the address on lo permanently, so it does not move between nodes; \
         use ocf:heartbeat:IPaddr2 for LVS",
    ),
    (
        "lvs_ipv6_addrlabel",
        "is not supported: address labels are part of the LVS support of IPaddr2; to keep the virtual IP from being a \
         source address, set preferred_lft=0",
    ),
    (
        "lvs_ipv6_addrlabel_value",
        "is not supported: see lvs_ipv6_addrlabel; to keep the virtual IP from being a source address, set \
         preferred_lft=0",
    ),
    ("clusterip_hash", LOAD_SHARING),
    ("clusterip_firewall", LOAD_SHARING),
    ("unique_clone_address", LOAD_SHARING),
    ("mac", LOAD_SHARING),
];
const LOAD_SHARING: &str = "is not supported: sharing one IP address between several nodes needs a multicast MAC \
    address, which routers ignore, and an iptables target that was removed from the kernel; use one virtual IP per \
    node, or a load balancer";

pub(crate) fn refuse_unsupported(params: Params<'_>) -> Result<()> {
    for (name, why) in UNSUPPORTED {
        let value = params.text(name).unwrap_or_default();
        if !["", "0", "false", "no", "off", "n"].contains(&value.to_ascii_lowercase().as_str()) {
            return Err(Error::parameter(name, value, why));
        }
    }
    Ok(())
}
