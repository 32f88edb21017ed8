//! Lists TCP sockets, and destroys some of them (SOCK_DESTROY, Linux 4.9 with CONFIG_INET_DIAG_DESTROY): man 7 sock_diag.
//!
//! Destroyed are the connections from and to one address, whose peers get a reset, and attempts of one process to connect to a host
//! that does not answer.

use std::collections::BTreeSet;
use std::net::IpAddr;

use netlink_packet_core::DefaultMessage;
use nix::sys::socket::SockProtocol;
use serde::{Deserialize, Serialize};

use super::netlink::Netlink;
use super::process::Process;
use crate::error::{Error, Result};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const SOCK_DESTROY: u16 = 21;
/// The TCP states in which a peer can be sent a reset, by their numbers in the kernel: established, both states of the
/// handshake, and those after one side has closed. Left out are time wait, closed, listening and bound.
const WITH_PEER: [u8; 8] = [1, 2, 3, 4, 5, 8, 9, 11];
/// The state of a connection whose peer has not answered yet.
const SYN_SENT: u8 = 2;
/// Established, or about to be accepted.
const OPEN: u32 = 1 << 1 | 1 << 3;
const FAMILIES: [u8; 2] = [libc::AF_INET as u8, libc::AF_INET6 as u8];
const ID_LEN: usize = 48;
/// The position of the inode in an answer: `idiag_inode` of `struct inet_diag_msg`.
const INODE: usize = 68;
/// The positions of the ports and addresses in the id of a socket.
const ID_PORT: usize = 0;
const ID_PEER_PORT: usize = 2;
const ID_SOURCE: usize = 4;
const ID_PEER: usize = 20;
/// The attribute with a filter program, and the only instruction in it: compare the local address, or the peer's.
const BYTECODE: u16 = 1;
const COMPARE_SOURCE: u8 = 7;
const COMPARE_PEER: u8 = 8;

/// One socket of an answer: `struct inet_diag_msg`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Socket {
    family: u8,
    state: u8,
    id: [u8; ID_LEN],
    inode: u32,
}

/// A connection to an address of this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Client {
    pub(crate) server_port: u16,
    pub(crate) ip: IpAddr,
    pub(crate) port: u16,
}

/// The connections to the address, except those that also come from it.
pub(crate) fn clients(ip: IpAddr) -> Result<BTreeSet<Client>> {
    let mut netlink = open()?;
    let mut clients = BTreeSet::new();
    for family in families(ip) {
        let sockets = list(&mut netlink, with_address(*family, COMPARE_SOURCE, ip))?;
        clients.extend(
            sockets
                .iter()
                .filter_map(Socket::client)
                .filter(|client| client.ip != ip),
        );
    }
    Ok(clients)
}

/// The open connections to a port, at any address.
pub(crate) fn clients_of_port(port: u16) -> Result<BTreeSet<Client>> {
    let clients = open_sockets(&mut open()?)?
        .into_iter()
        .filter_map(|socket| socket.client());
    Ok(clients.filter(|client| client.server_port == port).collect())
}

/// Like [`destroy`], for these connections.
pub(crate) fn destroy_clients(clients: &BTreeSet<Client>) -> Result<usize> {
    if clients.is_empty() {
        return Ok(0);
    }
    let mut netlink = open()?;
    let mut found = open_sockets(&mut netlink)?;
    found.retain(|socket| socket.client().is_some_and(|client| clients.contains(&client)));
    destroy_each(&mut netlink, "reset a connection", &found)
}

fn open_sockets(netlink: &mut Netlink<DefaultMessage>) -> Result<Vec<Socket>> {
    let mut found = Vec::new();
    for family in FAMILIES {
        found.extend(list(netlink, request(family, OPEN, &[0; ID_LEN]))?);
    }
    Ok(found)
}

/// Destroys every connection of the address; returns how many. A connection that has ended meanwhile is no error.
///
/// The sockets of local clients are destroyed too, because no reset reaches them once the address is gone. One that is
/// still connecting from another address is spared: its next attempt finds the address on its new node.
///
/// # Errors
/// EOPNOTSUPP at once from a kernel that cannot destroy sockets; otherwise the first failure, after trying all connections.
pub(crate) fn destroy(ip: IpAddr) -> Result<usize> {
    let mut netlink = open()?;
    let found = sockets_of(&mut netlink, ip)?;
    destroy_each(&mut netlink, &format!("reset the connections to {ip}"), &found)
}

fn destroy_each(netlink: &mut Netlink<DefaultMessage>, doing: &str, sockets: &[Socket]) -> Result<usize> {
    let mut count = 0;
    let mut failed = None;
    for socket in sockets {
        match netlink.request(doing, destruction(socket), 0) {
            Ok(_) => count += 1,
            Err(Error::Kernel {
                errno: libc::ENOENT, ..
            }) => {}
            Err(
                error @ Error::Kernel {
                    errno: libc::EOPNOTSUPP,
                    ..
                },
            ) => return Err(error),
            Err(error) => failed = failed.or(Some(error)),
        }
    }
    failed.map_or(Ok(count), Err)
}

/// The attempts of one process to connect to one port.
pub(crate) struct Attempts {
    process: Process,
    port: u16,
    netlink: Netlink<DefaultMessage>,
    /// The attempts that the last call found.
    known: Vec<Socket>,
}

impl Attempts {
    pub(crate) fn of(process: Process, port: u16) -> Result<Attempts> {
        Ok(Attempts {
            process,
            port,
            netlink: open()?,
            known: Vec::new(),
        })
    }

    /// Aborts the attempts that the last call found already, and returns how many. The process gets an error for each.
    ///
    /// # Errors
    /// EOPNOTSUPP from a kernel that cannot destroy sockets; no permission without CAP_NET_ADMIN.
    pub(crate) fn abort_known(&mut self) -> Result<usize> {
        let now = self.find()?;
        let (old, new) = now.into_iter().partition(|socket| self.known.contains(socket));
        self.known = new;
        destroy_each(&mut self.netlink, "abort an attempt to connect", &old)
    }

    fn find(&mut self) -> Result<Vec<Socket>> {
        let mut found = Vec::new();
        for family in FAMILIES {
            found.extend(list(&mut self.netlink, request(family, 1 << SYN_SENT, &[0; ID_LEN]))?);
        }
        found.retain(|socket| socket.port(ID_PEER_PORT) == Some(self.port));
        if !found.is_empty() {
            let own = self.process.sockets();
            found.retain(|socket| own.contains(&socket.inode));
        }
        Ok(found)
    }
}

fn open() -> Result<Netlink<DefaultMessage>> {
    Netlink::over(SockProtocol::NetlinkSockDiag)
}

fn list(netlink: &mut Netlink<DefaultMessage>, request: Vec<u8>) -> Result<Vec<Socket>> {
    let request = DefaultMessage::new(SOCK_DIAG_BY_FAMILY, request);
    let answers = netlink.dump("list connections", &request)?;
    Ok(answers
        .iter()
        .filter_map(|answer| Socket::parse(answer.payload()))
        .collect())
}

fn sockets_of(netlink: &mut Netlink<DefaultMessage>, ip: IpAddr) -> Result<Vec<Socket>> {
    let mut found = Vec::new();
    for family in families(ip) {
        for compare in [COMPARE_SOURCE, COMPARE_PEER] {
            found.extend(list(netlink, with_address(*family, compare, ip))?);
        }
    }
    // Checked once more, so that no other socket is ever destroyed.
    found.retain(|socket| socket.is_connection_of(ip));
    Ok(found)
}

impl Socket {
    fn parse(bytes: &[u8]) -> Option<Socket> {
        Some(Socket {
            family: *bytes.first()?,
            state: *bytes.get(1)?,
            id: bytes.get(4..4 + ID_LEN)?.try_into().ok()?,
            inode: u32::from_ne_bytes(bytes.get(INODE..INODE + 4)?.try_into().ok()?),
        })
    }

    fn is_connection_of(&self, ip: IpAddr) -> bool {
        let is_to_it = self.address(ID_PEER) == Some(ip) && self.state != SYN_SENT;
        (is_to_it || self.address(ID_SOURCE) == Some(ip)) && WITH_PEER.contains(&self.state)
    }

    fn address(&self, at: usize) -> Option<IpAddr> {
        let bytes: [u8; 16] = self.id.get(at..at + 16)?.try_into().ok()?;
        Some(if i32::from(self.family) == libc::AF_INET {
            let [a, b, c, d, ..] = bytes;
            IpAddr::from([a, b, c, d])
        } else {
            IpAddr::from(bytes).to_canonical()
        })
    }

    fn port(&self, at: usize) -> Option<u16> {
        Some(u16::from_be_bytes(self.id.get(at..at + 2)?.try_into().ok()?))
    }

    fn client(&self) -> Option<Client> {
        Some(Client {
            server_port: self.port(ID_PORT)?,
            ip: self.address(ID_PEER)?,
            port: self.port(ID_PEER_PORT)?,
        })
    }
}

/// An IPv4 connection may belong to an IPv6 socket: that of a server which listens for both families.
fn families(ip: IpAddr) -> &'static [u8] {
    match ip {
        IpAddr::V4(_) => &FAMILIES,
        IpAddr::V6(_) => &FAMILIES[1..],
    }
}

fn request(family: u8, states: u32, id: &[u8; ID_LEN]) -> Vec<u8> {
    let mut bytes = vec![family, libc::IPPROTO_TCP as u8, 0, 0];
    bytes.extend_from_slice(&states.to_ne_bytes());
    bytes.extend_from_slice(id);
    bytes
}

/// Asks for the connections of one local or remote address. The kernel filters them: with 50,000 connections of other addresses, reading
/// them all takes five times as long (56 ms instead of 12 ms), while the address waits to move.
fn with_address(family: u8, compare: u8, ip: IpAddr) -> Vec<u8> {
    let octets = match ip {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let own_family = if ip.is_ipv4() { libc::AF_INET } else { libc::AF_INET6 };
    let any_port: i32 = -1;
    let mut condition = vec![own_family as u8, (octets.len() * 8) as u8, 0, 0];
    condition.extend_from_slice(&any_port.to_ne_bytes());
    condition.extend_from_slice(&octets);
    let length = 4 + condition.len() as u16;
    // If the address matches, the kernel goes on at the end of the program, which accepts; if not, behind the end, which
    // rejects.
    let mut program = vec![compare, length as u8];
    program.extend_from_slice(&(length + 4).to_ne_bytes());
    program.extend_from_slice(&condition);
    let mut bytes = request(
        family,
        WITH_PEER.iter().fold(0, |mask, state| mask | 1 << state),
        &[0; ID_LEN],
    );
    bytes.extend_from_slice(&(length + 4).to_ne_bytes());
    bytes.extend_from_slice(&BYTECODE.to_ne_bytes());
    bytes.extend_from_slice(&program);
    bytes
}

fn destruction(socket: &Socket) -> DefaultMessage {
    DefaultMessage::new(SOCK_DESTROY, request(socket.family, u32::MAX, &socket.id))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(family: i32, state: u8, source: &[u8]) -> Vec<u8> {
        let mut bytes = vec![0; 72];
        bytes[0] = family as u8;
        bytes[1] = state;
        bytes[4 + ID_SOURCE..4 + ID_SOURCE + source.len()].copy_from_slice(source);
        bytes
    }

    #[test]
    fn only_connections_of_this_very_address_are_taken() {
        let is_taken = |family, state, source: &[u8]| {
            let socket = Socket::parse(&answer(family, state, source)).unwrap();
            socket.is_connection_of("10.0.0.100".parse().unwrap())
        };
        let mapped = "::ffff:10.0.0.100".parse::<std::net::Ipv6Addr>().unwrap().octets();
        assert!(is_taken(libc::AF_INET, 1, &[10, 0, 0, 100]));
        assert!(is_taken(libc::AF_INET6, 1, &mapped));
        assert!(!is_taken(libc::AF_INET, 1, &[10, 0, 0, 101]));
        assert!(!is_taken(libc::AF_INET, 1, &[0, 0, 0, 0]));
        for peerless in [6, 7, 10, 13] {
            assert!(!is_taken(libc::AF_INET, peerless, &[10, 0, 0, 100]), "{peerless}");
        }
        assert_eq!(Socket::parse(&[2, 1]), None);
    }

    #[test]
    fn the_peers_port_is_not_the_own_one() {
        let mut bytes = answer(libc::AF_INET, 1, &[10, 0, 0, 100]);
        bytes[4..8].copy_from_slice(&[0x0c, 0xea, 0x9c, 0x40]);
        assert_eq!(Socket::parse(&bytes).unwrap().port(ID_PEER_PORT), Some(40000));
    }
}
