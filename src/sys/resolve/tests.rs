//! Names on a machine of its own, whose name servers answer, keep silent, or are behind a firewall.

use std::net::UdpSocket;
use std::time::Duration;

use nix::sched::{CloneFlags, unshare};

use super::*;

/// The kind of question for IPv4 addresses; the other one is for IPv6.
const A: u8 = 1;

fn soon() -> Deadline {
    Deadline::after(Duration::from_secs(10))
}

/// A name server: the addresses for a name and a kind of question, if it answers at all.
type Server = fn(&str, u8) -> Option<Vec<IpAddr>>;

fn silent(_: &str, _: u8) -> Option<Vec<IpAddr>> {
    None
}

/// It knows what ends with `.example`; a name with a digit has addresses of that family only.
fn good(name: &str, kind: u8) -> Option<Vec<IpAddr>> {
    let has = name.ends_with(".example") && !name.contains(if kind == A { '6' } else { '4' });
    let address = if kind == A { "192.0.2.7" } else { "2001:db8::7" };
    Some(has.then(|| address.parse().unwrap()).into_iter().collect())
}

/// Some firewalls drop the questions for IPv6 addresses.
fn without_ipv6(name: &str, kind: u8) -> Option<Vec<IpAddr>> {
    (kind == A).then(|| good(name, kind)).flatten()
}

/// An address behind its length.
fn record(ip: IpAddr) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => [&[4], &ip.octets()[..]].concat(),
        IpAddr::V6(ip) => [&[16], &ip.octets()[..]].concat(),
    }
}

fn serve(socket: &UdpSocket, server: Server) {
    let mut buffer = [0; 512];
    while let Ok((length, from)) = socket.recv_from(&mut buffer) {
        // Behind a header of 12 bytes: labels with their lengths in front, an empty one, the kind, the class.
        let end = 12 + buffer[12..length].iter().position(|byte| *byte == 0).unwrap();
        let name = String::from_utf8_lossy(&buffer[12..end]).replace(|c: char| c.is_ascii_control(), ".");
        let kind = buffer[end + 2];
        let Some(found) = server(&name, kind) else { continue };
        let mut answer = buffer[..end + 5].to_vec();
        // An answer of a server that asks others, with so many records behind the question.
        answer[2] |= 0x80;
        answer[3] |= 0x80;
        answer[7] = u8::try_from(found.len()).unwrap();
        for ip in found {
            // The name is that of the question; the class, 60 s to live, the length.
            answer.extend([&[0xc0, 12, 0, kind, 0, 1, 0, 0, 0, 60, 0], &record(ip)[..]].concat());
        }
        socket.send_to(&answer, from).unwrap();
    }
}

fn run(line: &str) {
    let mut words = line.split(' ');
    let command = Command::new(words.next().unwrap()).args(words);
    command.output(soon()).unwrap();
}

/// Runs a task where /etc/hosts has this text, and these are the name servers.
fn where_there_are<T: Send>(hosts: &str, servers: &[Server], task: impl FnOnce() -> T + Send) -> T {
    let inside = || {
        // Of this thread, and of the programs that it starts.
        unshare(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWNET).expect("namespaces: run this as root");
        run("mount --make-rprivate /");
        run("ip link set lo up");
        // Nobody asks for a family that the machine does not have.
        run("ip address add 192.0.2.99/32 dev lo");
        run("ip address add 2001:db8::99/128 dev lo");
        let mut configuration = String::new();
        for (number, server) in servers.iter().copied().enumerate() {
            let address = format!("127.0.0.{}", 53 + number);
            configuration += &format!("nameserver {address}\n");
            let socket = UdpSocket::bind((address, 53)).unwrap();
            std::thread::spawn(move || serve(&socket, server));
        }
        let directory = tempfile::tempdir().unwrap();
        for (name, text) in [
            ("hosts", hosts),
            ("resolv.conf", &configuration),
            ("nsswitch.conf", "hosts: files dns\n"),
        ] {
            let own = directory.path().join(name);
            std::fs::write(&own, text).unwrap();
            run(&format!("mount --bind {} /etc/{name}", own.display()));
        }
        task()
    };
    std::thread::scope(|scope| scope.spawn(inside).join().unwrap())
}

fn found(host: &str, deadline: Deadline) -> Vec<String> {
    let found = addresses(host, 3306, deadline).unwrap();
    found.iter().map(ToString::to_string).collect()
}

#[test]
fn an_address_needs_nobody() {
    let late = Deadline::after(Duration::ZERO);
    assert_eq!(found("192.0.2.1", late), ["192.0.2.1:3306"]);
    assert_eq!(found("2001:db8::1", late), ["[2001:db8::1]:3306"]);
    assert!(is_listed("192.0.2.1"));
}

#[test]
fn the_hosts_file_comes_before_name_servers_and_may_name_anything() {
    let hosts = "2001:db8::1 db1\n192.0.2.1 db1.example DB1 # rack 4\n192.0.2.2 --help\n";
    where_there_are(hosts, &[good], || {
        assert_eq!(found("db1", soon()), ["192.0.2.1:3306", "[2001:db8::1]:3306"]);
        assert_eq!(found("db1.example", soon()), ["192.0.2.1:3306"]);
        assert_eq!(found("--help", soon()), ["192.0.2.2:3306"]);
        assert!(is_listed("db1") && is_listed("--help"));
        assert!(!addresses("db2.example", 0, soon()).unwrap().is_empty() && !is_listed("db2.example"));
    });
}

#[test]
fn a_name_server_tells_the_addresses_of_both_families() {
    where_there_are("", &[good], || {
        assert_eq!(found("api.example", soon()), ["192.0.2.7:3306", "[2001:db8::7]:3306"]);
        assert_eq!(found("api4.example", soon()), ["192.0.2.7:3306"]);
        assert_eq!(found("api6.example", soon()), ["[2001:db8::7]:3306"]);
        let error = addresses("api.invalid", 0, soon()).unwrap_err();
        assert!(
            matches!(error, Error::Os { .. }),
            "whoever switches a node off must ask again: {error:?}"
        );
        assert!(
            error
                .to_string()
                .contains("api.invalid: the name was not found in /etc/hosts"),
            "{error}"
        );
    });
}

#[test]
fn a_family_that_nobody_answers_for_costs_little() {
    where_there_are("", &[without_ipv6], || {
        for limit in [1, 10] {
            let deadline = Deadline::after(Duration::from_secs(limit));
            assert_eq!(found("api.example", deadline), ["192.0.2.7:3306"]);
            support::bench::at_most(deadline.age(), Duration::from_secs(3));
        }
    });
}

#[test]
fn a_dead_server_leaves_time_for_one_that_lives() {
    where_there_are("", &[silent, good], || {
        let deadline = Deadline::after(Duration::from_secs(4));
        assert_eq!(found("api.example", deadline).len(), 2);
    });
}

#[test]
fn a_server_that_keeps_silent_cannot_hold_us() {
    where_there_are("", &[silent], || {
        let deadline = Deadline::after(Duration::from_millis(300));
        let error = addresses("api.example", 0, deadline).unwrap_err();
        assert!(matches!(error, Error::Timeout { .. }), "{error}");
        assert!(error.to_string().contains("looking up api.example"), "{error}");
        support::bench::at_most(deadline.age(), Duration::from_secs(2));
    });
}
