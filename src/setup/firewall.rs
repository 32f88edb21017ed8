//! Whether the nodes reach each other at the cluster's ports, before anything listens there: for a moment all of them listen at
//! those ports, and knock at each other's.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::files::Member;
use super::node::Node;
use super::plan::Wanted;
use super::task::Task;
use super::{QUICK, servers};
use crate::error::Result;
use crate::health::problems::Problem;
use crate::sys::deadline::Deadline;
use crate::sys::meeting;
use crate::sys::parallel::at_once;

/// The only one of UDP.
const COROSYNC: u16 = 5405;
const PORTS: [u16; 3] = [COROSYNC, servers::PORT, meeting::PORT];
/// The nodes do not begin at the same moment. What stays silent in a short round gets a long one.
const ROUNDS: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(10)];
const STEP: Duration = Duration::from_millis(100);

#[derive(Serialize, Deserialize)]
pub(super) struct Round {
    own: IpAddr,
    others: Vec<SocketAddr>,
    duration: Duration,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Report {
    /// The ports that were free, so that this node listened there.
    listened: Vec<u16>,
    /// Whose datagrams have arrived.
    heard: BTreeSet<IpAddr>,
    knocks: Vec<(SocketAddr, Knock)>,
}

#[derive(Serialize, Deserialize)]
enum Knock {
    Accepted,
    /// By a firewall, or since nobody listens.
    Refused,
    Lost,
    /// A datagram. The other side knows more.
    Sent,
}

/// The ports that are closed. `members` are `nodes`, in the same order.
pub(super) fn closed(wanted: &Wanted, nodes: &[Node], members: &[Member]) -> Result<Vec<Problem>> {
    let all: Vec<(&Node, &Member)> = nodes.iter().zip(members).collect();
    let mut found = Vec::new();
    for duration in ROUNDS {
        let reports = at_once(&all, |(node, member)| {
            let round = Round {
                own: member.address,
                others: needed(wanted, member, members),
                duration,
            };
            node.ask(&Task::Knock(round), QUICK + duration)
        });
        found = judge(members, &reports.into_iter().collect::<Result<Vec<Report>>>()?);
        if found.is_empty() {
            break;
        }
    }
    Ok(found)
}

fn needed(wanted: &Wanted, from: &Member, members: &[Member]) -> Vec<SocketAddr> {
    let others = members.iter().filter(|to| *to != from);
    let ways = others.flat_map(|to| PORTS.map(|port| (to, port)));
    let needed = ways.filter(|(to, port)| match *port {
        COROSYNC => !wanted.adopts,
        _ => !wanted.only_votes(&from.name) && !wanted.only_votes(&to.name),
    });
    needed.map(|(to, port)| SocketAddr::new(to.address, port)).collect()
}

fn judge(members: &[Member], reports: &[Report]) -> Vec<Problem> {
    let all = || members.iter().zip(reports);
    let pairs = all().flat_map(|from| all().map(move |to| (from, to)));
    let troubles = pairs.filter_map(|((from, here), (to, there))| {
        let knocks = here.knocks.iter().filter(|(place, _)| place.ip() == to.address);
        let closed = knocks.filter(|(place, knock)| match knock {
            Knock::Accepted => false,
            Knock::Lost => true,
            Knock::Sent if there.heard.contains(&from.address) => false,
            Knock::Sent | Knock::Refused => there.listened.contains(&place.port()),
        });
        let closed = closed.map(|(place, _)| match place.port() {
            COROSYNC => format!("UDP {COROSYNC}"),
            port => format!("TCP {port}"),
        });
        let closed = closed.collect::<Vec<_>>().join(", ");
        let text = format!(
            "{} does not reach it at {closed}: a firewall must let that pass",
            from.name
        );
        let next = format!("ufw allow from {}     # on {}, or the like", from.address, to.name);
        (!closed.is_empty()).then(|| Problem::on(&to.name, text, Some(next)))
    });
    troubles.collect()
}

/// This node's part. The port of the database is left alone: a server may be about to start.
pub(super) fn play(round: &Round) -> Report {
    let deadline = Deadline::after(round.duration);
    let tcp = TcpListener::bind((round.own, meeting::PORT)).ok();
    let udp = UdpSocket::bind((round.own, COROSYNC)).ok();
    let udp = udp.filter(|udp| udp.set_read_timeout(Some(STEP)).is_ok());
    let mut heard = BTreeSet::new();
    let knocks = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !deadline.expired() {
                match &udp {
                    Some(udp) => heard.extend(udp.recv_from(&mut [0]).map(|(_, from)| from.ip())),
                    None => deadline.pause(STEP),
                }
            }
        });
        at_once(&round.others, |place| (*place, knock(round.own, *place, deadline)))
    });
    let listened = [tcp.map(|_| meeting::PORT), udp.map(|_| COROSYNC)];
    Report {
        listened: listened.into_iter().flatten().collect(),
        heard,
        knocks,
    }
}

fn knock(own: IpAddr, place: SocketAddr, deadline: Deadline) -> Knock {
    let mut best = Knock::Lost;
    while !deadline.expired() {
        if place.port() == COROSYNC {
            // What this machine's own firewall refuses does not arrive either.
            let _ = UdpSocket::bind((own, 0)).and_then(|udp| udp.send_to(&[0], place));
            best = Knock::Sent;
        } else {
            match TcpStream::connect_timeout(&place, STEP * 5).map_err(|error| error.kind()) {
                Ok(_) => return Knock::Accepted,
                Err(ErrorKind::ConnectionRefused) => best = Knock::Refused,
                Err(_) => {}
            }
        }
        deadline.pause(STEP);
    }
    best
}
