//! Where a machine configures its addresses, outside of the cluster.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// Files, and directories of files, with which the systems configure addresses at boot.
pub(crate) const AT_BOOT: &[&str] = &[
    "/etc/network/interfaces",
    "/etc/network/interfaces.d",
    "/etc/netplan",
    "/etc/systemd/network",
    "/etc/NetworkManager/system-connections",
    "/etc/sysconfig/network-scripts",
];
pub(crate) const BY_KEEPALIVED: &[&str] = &["/etc/keepalived", "/etc/keepalived/conf.d"];

/// A line of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Place {
    pub(crate) path: PathBuf,
    pub(crate) line: usize,
}

impl Place {
    pub(crate) fn edit(&self) -> String {
        format!("editor +{} {}", self.line, self.path.display())
    }
}

/// Where an address is first named in each of these files, and of the files of these directories.
pub(crate) fn find(address: IpAddr, places: &[&str]) -> impl Iterator<Item = Place> {
    let inside = |path: &Path| {
        let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
        entries.map(|entry| entry.path())
    };
    let all = places.iter().map(Path::new);
    let files = all
        .flat_map(move |path| std::iter::once(path.to_owned()).chain(inside(path)))
        .filter(|path| path.is_file());
    files.filter_map(move |path| {
        let text = std::fs::read(&path).ok()?;
        let line = line(address, &String::from_utf8_lossy(&text))?;
        Some(Place { path, line })
    })
}

pub(crate) fn line(address: IpAddr, text: &str) -> Option<usize> {
    let is_part = |c: char| c.is_ascii_hexdigit() || c == '.' || c == ':';
    let names = |line: &str| {
        let mut words = line.split(|c| !is_part(c)).map(str::parse);
        !line.trim_start().starts_with(['#', ';', '!']) && words.any(|word| word == Ok(address))
    };
    text.lines().position(names).map(|index| index + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_found_in_every_form_and_not_in_another_one() {
        let line = |ip: &str, text: &str| line(ip.parse().unwrap(), text);
        for (ip, text) in [
            ("10.0.0.100", "iface eth0\n  address 10.0.0.100/24\n"),
            ("10.0.0.100", "\n    addresses: [10.0.0.11/24, \"10.0.0.100/24\"]"),
            ("10.0.0.100", "virtual_ipaddress {\n    10.0.0.100 dev eth0\n}"),
            ("fd00::100", "#\nAddress=fd00:0::0100/64"),
        ] {
            assert_eq!(line(ip, text), Some(2), "{text}");
        }
        for text in ["address 10.0.0.10", "address 10.0.0.1000", "# address 10.0.0.100", ""] {
            assert_eq!(line("10.0.0.100", text), None, "{text}");
        }
    }
}
