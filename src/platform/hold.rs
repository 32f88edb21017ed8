//! Holds new TCP connections: nftables drops their first packet, and the client's kernel repeats it a second later.

use std::net::IpAddr;
use std::time::Duration;

use crate::error::{Error, Result};
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

/// The first two commands replace the table, whether or not it exists.
const TABLE: &str = "table inet baton_hold\ndelete table inet baton_hold\nadd table inet baton_hold\n\
    add set inet baton_hold ports { type inet_service; flags timeout; }\n\
    add chain inet baton_hold input { type filter hook input priority filter; }\n\
    add chain inet baton_hold forward { type filter hook forward priority filter; }\n";
const RELEASE: &str = "flush chain inet baton_hold input\ndelete chain inet baton_hold input\n";
const LIMIT: Duration = Duration::from_secs(5);

/// Ends when it is dropped. If this process is killed, the kernel ends it.
///
/// Until it expires, a node that forwards packets also does not send those for a departed address back into their network. Two such
/// nodes would pass them back and forth, and the resulting ICMP error would fail the client's attempt.
pub(crate) struct Hold(());

impl Hold {
    /// Each address comes with the index of its interface.
    pub(crate) fn new(addresses: &[(IpAddr, u32)], port: u16, longest: Duration) -> Result<Hold> {
        nft(&rules(addresses, port, longest)).map(Hold)
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let _ = nft(RELEASE);
    }
}

fn rules(addresses: &[(IpAddr, u32)], port: u16, longest: Duration) -> String {
    let seconds = longest.as_secs();
    let mut rules = format!("{TABLE}add element inet baton_hold ports {{ {port} timeout {seconds}s }}\n");
    for (ip, link) in addresses {
        let rule = drop_rule(*ip);
        rules += &format!("add rule inet baton_hold input {rule}\n");
        rules += &format!("add rule inet baton_hold forward iif {link} oif {link} {rule}\n");
    }
    rules
}

/// Holds connections beyond the end of this process, and independently of a [`Hold`]. The addresses need not be on this node yet.
pub(crate) fn begin_on_replica(addresses: &[IpAddr], port: u16, longest: Duration) -> Result<()> {
    let table = replica_table(port);
    let seconds = longest.as_secs();
    let mut rules = format!(
        "table {table}\ndelete table {table}\nadd table {table}\n\
         add set {table} ports {{ type inet_service; flags timeout; }}\n\
         add element {table} ports {{ {port} timeout {seconds}s }}\n\
         add chain {table} input {{ type filter hook input priority filter; }}\n"
    );
    for ip in addresses {
        rules += &format!("add rule {table} input {}\n", drop_rule(*ip));
    }
    nft(&rules)
}

pub(crate) fn end_on_replica(port: u16) -> Result<()> {
    let table = replica_table(port);
    nft(&format!("table {table}\ndelete table {table}\n"))
}

fn replica_table(port: u16) -> String {
    format!("inet baton_replica_{port}")
}

fn drop_rule(ip: IpAddr) -> String {
    let family = if ip.is_ipv4() { "ip" } else { "ip6" };
    format!("{family} daddr {ip} tcp dport @ports tcp flags & (syn | ack) == syn drop")
}

fn nft(script: &str) -> Result<()> {
    let command = Command::new("nft").args(["--file", "-"]);
    let output = command.run_with(script.as_bytes(), Deadline::after(LIMIT))?;
    if output.status.success() {
        return Ok(());
    }
    Err(Error::State(format!("nft failed: {}", output.stderr.trim())))
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::net::{SocketAddr, TcpListener, TcpStream};

    use nix::sched::{CloneFlags, unshare};

    use super::*;

    #[test]
    fn only_the_given_addresses_are_held_and_a_forgotten_hold_expires() {
        // The namespace is that of this thread, and of the programs that it starts.
        std::thread::spawn(hold_and_forget).join().unwrap();
    }

    fn hold_and_forget() {
        unshare(CloneFlags::CLONE_NEWNET).expect("namespaces: run this as root");
        let up = Command::new("ip").args(["link", "set", "lo", "up"]);
        up.output(Deadline::after(LIMIT * 10)).unwrap();
        let _server = TcpListener::bind("[::]:3306").unwrap();
        let connect = |ip: IpAddr, limit| TcpStream::connect_timeout(&SocketAddr::new(ip, 3306), limit);
        let [v4, v6, other]: [IpAddr; 3] = ["127.0.0.2", "::1", "127.0.0.1"].map(|ip| ip.parse().unwrap());
        let hold = Hold::new(&[(v4, 1), (v6, 1)], 3306, Duration::from_secs(600)).unwrap();
        connect(other, LIMIT).unwrap();
        for ip in [v4, v6] {
            let error = connect(ip, Duration::from_millis(50)).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::TimedOut);
        }
        drop(hold);
        connect(v4, LIMIT).unwrap();
        std::mem::forget(Hold::new(&[(v4, 1)], 3306, Duration::from_secs(1)).unwrap());
        connect(v4, LIMIT * 10).unwrap();

        begin_on_replica(&[v4, v6], 3306, Duration::from_secs(600)).unwrap();
        connect(other, LIMIT).unwrap();
        for ip in [v4, v6] {
            connect(ip, Duration::from_millis(50)).unwrap_err();
        }
        end_on_replica(3306).unwrap();
        connect(v4, LIMIT).unwrap();
        begin_on_replica(&[v4], 3306, Duration::from_secs(1)).unwrap();
        connect(v4, LIMIT * 10).unwrap();
    }
}
