//! Sends announcements of an address over a link, and finds other hosts that have the address. When to repeat an announcement
//! is the matter of [`super::repeat`].

use std::net::{IpAddr, Ipv4Addr};
use std::os::fd::{AsRawFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::PollFlags;
use nix::sys::socket::{self, AddressFamily, LinkAddr, MsgFlags, SockFlag, SockProtocol, SockType, SockaddrLike};

use super::config::AnnounceTo;
use super::frame::{self, BROADCAST, ETHERTYPE_ARP, ETHERTYPE_IPV6, Hardware, Host, Subject};
use super::state::Link;
use super::{route, sysctl};
use crate::error::{Error, Result};
use crate::sys::deadline::Deadline;
use crate::sys::netlink::Netlink;

/// How long a full send queue may delay an announcement.
const QUEUE_LIMIT: Duration = Duration::from_millis(500);
/// How many hosts of the neighbour table are told: thousands would delay the start.
const MOST_NEIGHBOURS: usize = 64;
/// For how many milliseconds the answer to each ARP probe is awaited. RFC 5227 has seconds, for hosts that are in no hurry.
const PROBE_WAITS: [u64; 3] = [60, 60, 80];

/// Sends announcements of one address over one link.
pub(crate) struct Announcer {
    socket: OwnedFd,
    to: LinkAddr,
    broadcast_frames: Vec<Vec<u8>>,
    unicast_frames: Vec<Vec<u8>>,
    pub(crate) ip: IpAddr,
    pub(crate) link: u32,
}

impl Announcer {
    /// None for a link without neighbours. Opened before the address is added, so that an address that cannot be announced is
    /// not started.
    pub(crate) fn open(
        netlink: &mut Netlink,
        ip: IpAddr,
        link: &Link,
        announce_to: &AnnounceTo,
    ) -> Result<Option<Announcer>> {
        let Some(hardware) = link.ethernet else { return Ok(None) };
        let subject = Subject {
            ip,
            hardware,
            router: ip.is_ipv6() && sysctl::is_on(&format!("ipv6/conf/{}/forwarding", link.name)),
        };
        let protocol = if ip.is_ipv4() { ETHERTYPE_ARP } else { ETHERTYPE_IPV6 };
        let hosts = hosts(netlink, announce_to, ip, link.index)?;
        Ok(Some(Announcer {
            socket: packet_socket(&format!("announcing {ip}"), None)?,
            to: address(link.index, protocol)?,
            broadcast_frames: frame::broadcast(subject),
            unicast_frames: hosts
                .into_iter()
                .flat_map(|host| frame::unicast(subject, host))
                .collect(),
            ip,
            link: link.index,
        }))
    }

    /// The socket, for another process to close: the kernel takes 10 to 20 ms for that.
    pub(crate) fn into_socket(self) -> OwnedFd {
        self.socket
    }

    /// Announces the address to all hosts on the link, in every form.
    ///
    /// # Errors
    /// When a frame could not be sent: the link went down, or its queue stays full.
    pub(crate) fn broadcast(&self, deadline: Deadline) -> Result<()> {
        self.send(&self.broadcast_frames, deadline)
    }

    /// Announces the address to each host that `announce_to` selects.
    pub(crate) fn unicast(&self, deadline: Deadline) -> Result<()> {
        self.send(&self.unicast_frames, deadline)
    }

    fn send(&self, frames: &[Vec<u8>], deadline: Deadline) -> Result<()> {
        let deadline = deadline.within(QUEUE_LIMIT);
        let what = format!("an announcement of {}", self.ip);
        frames
            .iter()
            .try_for_each(|frame| send(&self.socket, frame, &self.to, &what, deadline))
    }
}

/// Sends one frame; waits while the queue is full.
fn send(socket: &OwnedFd, frame: &[u8], to: &LinkAddr, what: &str, deadline: Deadline) -> Result<()> {
    let waiting_for = format!("room in the send queue for {what}");
    deadline.poll(&waiting_for, Duration::from_millis(20), || {
        match socket::sendto(socket.as_raw_fd(), frame, to, MsgFlags::MSG_DONTWAIT) {
            Ok(_) => Ok(Some(())),
            Err(Errno::ENOBUFS | Errno::EAGAIN | Errno::EINTR) => Ok(None),
            Err(errno) => Err(Error::os(format!("sending {what}"), errno)),
        }
    })
}

/// Finds another host on a link that has an IPv4 address.
pub(crate) struct Listener {
    socket: OwnedFd,
    to: LinkAddr,
    ip: Ipv4Addr,
    from: Hardware,
    /// Other interfaces of this node on the same network answer, too, and are no conflict.
    own: Vec<Hardware>,
}

impl Listener {
    /// None for an address or a link that has no ARP.
    pub(crate) fn open(netlink: &mut Netlink, ip: IpAddr, link: &Link) -> Result<Option<Listener>> {
        let (IpAddr::V4(ip), Some(from)) = (ip, link.ethernet) else {
            return Ok(None);
        };
        let to = address(link.index, ETHERTYPE_ARP)?;
        let socket = packet_socket(&format!("listening for an address conflict on {ip}"), Some(&to))?;
        let own = route::own_hardware(netlink)?;
        Ok(Some(Listener {
            socket,
            to,
            ip,
            from,
            own,
        }))
    }

    /// Asks all hosts on the link who has the address; returns the hardware address of another owner.
    pub(crate) fn other_owner(&self, deadline: Deadline) -> Result<Option<Hardware>> {
        let probe = frame::probe(self.ip, self.from);
        let what = format!("an ARP probe for {}", self.ip);
        for wait in PROBE_WAITS {
            send(&self.socket, &probe, &self.to, &what, deadline.within(QUEUE_LIMIT))?;
            let found = self.receive(deadline.within(Duration::from_millis(wait)))?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// Receives until another host claims the address, or until the deadline.
    fn receive(&self, deadline: Deadline) -> Result<Option<Hardware>> {
        let doing = || format!("listening for an address conflict on {}", self.ip);
        let mut buffer = [0; 128];
        loop {
            match socket::recv(self.socket.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
                Ok(length) => {
                    let claimant = frame::claimant(buffer.get(..length).unwrap_or_default(), self.ip);
                    if let Some(other) = claimant.filter(|hardware| !self.own.contains(hardware)) {
                        return Ok(Some(other));
                    }
                }
                Err(Errno::EAGAIN | Errno::EINTR) => match deadline.ready(&self.socket, PollFlags::POLLIN) {
                    Err(error) if error.kind() == std::io::ErrorKind::TimedOut => return Ok(None),
                    result => result.map_err(|error| Error::os(doing(), error))?,
                },
                // The link went down, and may come up again.
                Err(Errno::ENETDOWN) => {}
                Err(errno) => return Err(Error::os(doing(), errno)),
            }
            // A busy network must not hold this node.
            if deadline.expired() {
                return Ok(None);
            }
        }
    }
}

/// The hosts that `announce_to` selects, with their hardware addresses where the kernel knows them.
fn hosts(netlink: &mut Netlink, announce_to: &AnnounceTo, ip: IpAddr, link: u32) -> Result<Vec<Host>> {
    if *announce_to == AnnounceTo::default() {
        return Ok(Vec::new());
    }
    let known = route::neighbours(netlink, ip, link)?;
    let mut wanted = announce_to.hosts.clone();
    if announce_to.gateway {
        wanted.extend(route::gateways(netlink, ip, link)?);
    }
    if announce_to.neighbours {
        wanted.extend(known.iter().map(|neighbour| neighbour.ip).take(MOST_NEIGHBOURS));
    }
    wanted.retain(|host| host.is_ipv4() == ip.is_ipv4() && *host != ip);
    wanted.sort_unstable();
    wanted.dedup();
    let hardware = |ip| {
        known
            .iter()
            .find(|neighbour| neighbour.ip == ip)
            .map(|neighbour| neighbour.hardware)
    };
    let hosts = wanted.into_iter().map(|ip| Host {
        ip,
        hardware: hardware(ip),
    });
    Ok(hosts.collect())
}

/// A socket that sends frames, and receives only those that `from` selects.
pub(super) fn packet_socket(purpose: &str, from: Option<&LinkAddr>) -> Result<OwnedFd> {
    let failed = |errno| match errno {
        Errno::EPERM | Errno::EACCES => Error::NoPermission {
            what: format!("{purpose} (a packet socket)"),
            hint: "the agent must run as root with CAP_NET_RAW in this network namespace".to_owned(),
        },
        errno => Error::os(format!("opening a packet socket for {purpose}"), errno),
    };
    // Without a protocol, nothing is received until the socket is bound to one.
    let protocol: Option<SockProtocol> = None;
    let socket = socket::socket(AddressFamily::Packet, SockType::Raw, SockFlag::SOCK_CLOEXEC, protocol);
    let socket = socket.map_err(failed)?;
    if let Some(from) = from {
        socket::bind(socket.as_raw_fd(), from).map_err(failed)?;
    }
    Ok(socket)
}

pub(super) fn address(link: u32, protocol: u16) -> Result<LinkAddr> {
    let mut hardware = [0; 8];
    for (place, byte) in hardware.iter_mut().zip(BROADCAST) {
        *place = byte;
    }
    let raw = libc::sockaddr_ll {
        sll_family: libc::AF_PACKET as u16,
        sll_protocol: protocol.to_be(),
        sll_ifindex: link.cast_signed(),
        sll_hatype: 0,
        sll_pkttype: 0,
        sll_halen: 6,
        sll_addr: hardware,
    };
    let length = size_of_val(&raw) as libc::socklen_t;
    #[expect(unsafe_code, reason = "nix has no safe way to build a link-layer address")]
    // SAFETY: the pointer is to a whole, initialised sockaddr_ll with its own length and family; it is only read.
    let address = unsafe { LinkAddr::from_raw((&raw const raw).cast(), Some(length)) };
    address.ok_or_else(|| Error::State(format!("interface {link} has no usable link-layer address")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_go_to_all_hosts_on_the_given_link() {
        let address = address(7, ETHERTYPE_ARP).unwrap();
        assert_eq!((address.ifindex(), address.addr()), (7, Some(BROADCAST)));
        assert_eq!(address.protocol(), ETHERTYPE_ARP.to_be());
    }
}
