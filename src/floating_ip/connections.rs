//! Resets the TCP connections to an address that leaves this node: clients fail at once and connect again, instead of waiting
//! for an answer. Listening sockets are not touched.

use std::net::IpAddr;

use crate::ocf::log;
use crate::sys::sockets;

/// Resets every connection to the address. A failure is only logged: the address must leave.
pub(crate) fn reset(ip: IpAddr) {
    match sockets::destroy(ip) {
        Ok(0) => {}
        Ok(count) => log::info(&format!("{count} connections to {ip} were reset")),
        Err(error) => log::warning(&format!(
            "cannot reset connections to {ip}, so clients notice the move only when they next send data: {error}"
        )),
    }
}
