//! Holds new TCP connections: nftables drops their first packet, and the client's kernel repeats it a second later.

use std::net::IpAddr;
use std::time::Duration;

use crate::error::{Error, Result};
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

/// Works whether or not the table exists.
const DELETE: &str = "table inet baton_hold\ndelete table inet baton_hold\n";
const LIMIT: Duration = Duration::from_secs(5);

/// Ends when it is dropped. If this process is killed, the kernel ends it.
pub(crate) struct Hold(());

impl Hold {
    pub(crate) fn new(addresses: &[IpAddr], port: u16, longest: Duration) -> Result<Hold> {
        nft(&rules(addresses, port, longest)).map(Hold)
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let _ = nft(DELETE);
    }
}

fn rules(addresses: &[IpAddr], port: u16, longest: Duration) -> String {
    let mut rules = format!(
        "{DELETE}add table inet baton_hold\n\
         add set inet baton_hold ports {{ type inet_service; flags timeout; }}\n\
         add element inet baton_hold ports {{ {port} timeout {}s }}\n\
         add chain inet baton_hold input {{ type filter hook input priority filter; }}\n",
        longest.as_secs()
    );
    for ip in addresses {
        let family = if ip.is_ipv4() { "ip" } else { "ip6" };
        rules += &format!(
            "add rule inet baton_hold input {family} daddr {ip} tcp dport @ports tcp flags & (syn | ack) == syn drop\n"
        );
    }
    rules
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
        let hold = Hold::new(&[v4, v6], 3306, Duration::from_secs(600)).unwrap();
        connect(other, LIMIT).unwrap();
        for ip in [v4, v6] {
            let error = connect(ip, Duration::from_millis(50)).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::TimedOut);
        }
        drop(hold);
        connect(v4, LIMIT).unwrap();
        std::mem::forget(Hold::new(&[v4], 3306, Duration::from_secs(1)).unwrap());
        connect(v4, LIMIT * 10).unwrap();
    }
}
