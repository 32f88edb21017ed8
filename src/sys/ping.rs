//! ICMP echo requests, for root: not every system has the ping program.

use std::io::ErrorKind;
use std::net::{IpAddr, UdpSocket};
use std::time::{Duration, Instant};

use nix::sys::socket::{AddressFamily, SockFlag, SockProtocol, SockType, socket};

use super::deadline::Deadline;
use crate::error::{Error, Result};

const REQUESTS: u32 = 4;
/// How long each request waits for a reply, also for one to an earlier request.
const WAIT: Duration = Duration::from_millis(250);
/// How long a silent host is waited for.
pub(crate) const LIMIT: Duration = WAIT.saturating_mul(REQUESTS);

/// Whether a host answers within a second. One to which there is no route does not.
pub(crate) fn answers(ip: IpAddr) -> Result<bool> {
    answers_one_of(ip, REQUESTS)
}

/// The round-trip time of a single request; none if it is lost.
pub(crate) fn round_trip(ip: IpAddr) -> Option<Duration> {
    let began = Instant::now();
    answers_one_of(ip, 1).ok()?.then(|| began.elapsed())
}

fn answers_one_of(ip: IpAddr, requests: u32) -> Result<bool> {
    let (family, protocol, request, reply) = match ip {
        IpAddr::V4(_) => (AddressFamily::Inet, SockProtocol::Icmp, 8, 0),
        IpAddr::V6(_) => (AddressFamily::Inet6, SockProtocol::IcmpV6, 128, 129),
    };
    let raw = socket(family, SockType::Raw, SockFlag::SOCK_CLOEXEC, protocol);
    let socket = UdpSocket::from(raw.map_err(|errno| Error::os(format!("opening a socket to ping {ip}"), errno))?);
    // From now on the kernel delivers only packets from that host.
    if socket.connect((ip, 0)).is_err() {
        return Ok(false);
    }
    // The identifier and the sequence number cancel out, so the checksum is that of the type alone. For IPv6 the kernel sets it.
    let [high, low, ..] = std::process::id().to_le_bytes();
    let packet = [request, 0, !request, 0xff, high, low, !high, !low];
    for _ in 0..requests {
        // A firewall's refusal, or a route that has vanished, counts as a lost packet.
        let _ = socket.send(&packet);
        if receives(&socket, ip, reply, Deadline::after(WAIT)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether an ICMP message of this type arrives in time.
fn receives(socket: &UdpSocket, from: IpAddr, kind: u8, deadline: Deadline) -> bool {
    let mut packet = [0; 128];
    while !deadline.expired() && socket.set_read_timeout(Some(deadline.remaining())).is_ok() {
        match socket.recv(&mut packet) {
            Ok(length) => {
                // Only IPv4 includes its header, which states its length in words.
                let start = if from.is_ipv4() {
                    usize::from(packet[0] & 0x0f) * 4
                } else {
                    0
                };
                if packet[..length].get(start) == Some(&kind) {
                    return true;
                }
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(_) => deadline.pause(WAIT),
        }
    }
    false
}
