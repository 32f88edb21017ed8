//! Tickle ACKs: they end the connections that clients still have to a node that died.
//!
//! A client answers an ACK with a wrong sequence number by stating the right one. This node knows no such connection, so its kernel
//! replies with a reset that the client accepts. A connection that does exist here is unaffected.

use std::net::{IpAddr, UdpSocket};
use std::os::fd::AsRawFd;

use nix::sys::socket::{AddressFamily, SockFlag, SockProtocol, SockType, SockaddrStorage, bind, socket};

use super::frame::{TCP, checksum, octets};
use crate::error::{Error, Result};
use crate::sys::sockets::Client;

const HEADER_LENGTH: u8 = 20;
const ACK: u8 = 0x10;

/// `ip` must be on this node.
pub(super) fn send<'a>(ip: IpAddr, clients: impl Iterator<Item = &'a Client>) -> Result<()> {
    let failed = |errno| Error::os(format!("opening a raw socket at {ip}"), errno);
    let family = match ip {
        IpAddr::V4(_) => AddressFamily::Inet,
        IpAddr::V6(_) => AddressFamily::Inet6,
    };
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let raw = socket(family, SockType::Raw, flags, SockProtocol::Tcp).map_err(failed)?;
    bind(
        raw.as_raw_fd(),
        &SockaddrStorage::from(std::net::SocketAddr::new(ip, 0)),
    )
    .map_err(failed)?;
    let raw = UdpSocket::from(raw);
    for client in clients {
        // A client without a route, or a full queue, must not keep the others waiting. The caller repeats the round.
        let _ = raw.send_to(&segment(ip, client), (client.ip, 0));
    }
    Ok(())
}

/// A TCP header whose sequence numbers are zero.
fn segment(ip: IpAddr, client: &Client) -> [u8; HEADER_LENGTH as usize] {
    let mut header = [0; HEADER_LENGTH as usize];
    header[0..2].copy_from_slice(&client.server_port.to_be_bytes());
    header[2..4].copy_from_slice(&client.port.to_be_bytes());
    header[12] = (HEADER_LENGTH / 4) << 4;
    header[13] = ACK;
    // The window: a firewall would take zero for a stalled connection.
    header[14..16].copy_from_slice(&1024_u16.to_be_bytes());
    // The pseudo-headers of IPv4 and IPv6 add up alike.
    let sum = checksum(&[&octets(ip), &octets(client.ip), &[0, TCP, 0, HEADER_LENGTH], &header]);
    header[16..18].copy_from_slice(&sum.to_be_bytes());
    header
}
