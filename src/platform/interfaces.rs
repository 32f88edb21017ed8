//! Takes the floating address out of Debian's /etc/network/interfaces, where that is certain to change nothing else.
//!
//! The other ways to configure a network have a daemon, which remembers the address, and may drop more than that when it is told.

use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::network_config;
use crate::error::{Error, Result};
use crate::sys::files;

const MARK: &str = "# Pacemaker manages this virtual IP (baton setup): ";
/// What ends the options of an interface.
const STANZAS: [&str; 7] = ["iface", "auto", "allow-", "source", "mapping", "rename", "no-"];

/// The file as it is to be; none: a person has to do it.
pub(crate) fn edited(address: IpAddr, path: &Path) -> Option<String> {
    // One that not everybody may read has a secret, and a link leads to what another program writes.
    let is_plain = path
        .symlink_metadata()
        .is_ok_and(|file| file.mode() == libc::S_IFREG | 0o644);
    let is_ours = is_plain && path.starts_with("/etc/network");
    without(address, &std::fs::read_to_string(path).ok().filter(|_| is_ours)?)
}

pub(crate) fn release(address: IpAddr, path: &Path) -> Result<()> {
    let changed = || {
        Error::State(format!(
            "{} has changed: remove {address} from it by hand",
            path.display()
        ))
    };
    files::install(path, edited(address, path).ok_or_else(changed)?.as_bytes(), 0o644)
}

fn without(address: IpAddr, text: &str) -> Option<String> {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    while let Some(number) = network_config::line(address, &lines.join("\n")) {
        let words: Vec<Vec<&str>> = lines.iter().map(|line| line.split_whitespace().collect()).collect();
        let at = number - 1;
        let needless = match words.get(at)?[..] {
            ["address", _] => stanza(&words, at)?,
            [
                "up" | "post-up" | "down" | "pre-down",
                "ip" | "/sbin/ip",
                "a" | "addr" | "address",
                ..,
            ] if !lines.get(at)?.contains([';', '&', '|', '\\']) => vec![at],
            _ => return None,
        };
        for at in needless {
            lines.get_mut(at)?.insert_str(0, MARK);
        }
    }
    Some(lines.join("\n") + "\n")
}

/// The lines of the stanza around line `at`, if that only adds an address to an interface that another one brings up.
fn stanza(lines: &[Vec<&str>], at: usize) -> Option<Vec<usize>> {
    let all = || {
        lines.iter().enumerate().filter_map(|(at, words)| {
            let (first, rest) = words.split_first().filter(|(first, _)| !first.starts_with('#'))?;
            Some((at, *first, rest))
        })
    };
    let begins = |word: &str| STANZAS.iter().any(|stanza| word.starts_with(stanza));
    let (head, "iface", [name, _, "static"]) = all().rfind(|(line, word, _)| *line < at && begins(word))? else {
        return None;
    };
    let options = all()
        .filter(|(line, ..)| *line > head)
        .take_while(|(_, word, _)| !begins(word));
    let mut found = vec![head];
    for (line, word, _) in options {
        found.push((line == at || ["netmask", "broadcast", "network"].contains(&word)).then_some(line)?);
    }
    let naming = || all().filter(|(line, _, rest)| *line != head && rest.contains(name));
    if naming().any(|(_, word, _)| word == "iface") {
        return Some(found);
    }
    // An alias, such as eth0:1, ends with its only stanza.
    for (line, word, rest) in naming() {
        found.push((begins(word) && rest.len() == 1).then_some(line)?);
    }
    name.contains(':').then_some(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: &str = "auto eth0\niface eth0 inet static\n  address 10.0.0.11/24\n  gateway 10.0.0.1\n";

    fn left(more: &str) -> Option<String> {
        let text = without([10, 0, 0, 100].into(), &format!("{OWN}{more}auto lo\n"))?;
        Some(
            text.split_inclusive('\n')
                .filter(|line| !line.starts_with('#'))
                .collect(),
        )
    }

    #[test]
    fn only_the_address_goes() {
        for more in [
            "auto eth0:1\niface eth0:1 inet static\n  address 10.0.0.100\n# shop\n  netmask 255.255.255.0\n",
            "iface eth0 inet static\n  address 10.0.0.100/24\n",
            "  up ip addr add 10.0.0.100/24 dev eth0\n  down ip addr del 10.0.0.100/24 dev eth0\n",
        ] {
            assert_eq!(left(more), Some(format!("{OWN}auto lo\n")), "{more}");
        }
    }

    #[test]
    fn what_does_more_is_left_to_a_person() {
        for more in [
            "iface eth0 inet static\n  address 10.0.0.100/24\n  gateway 10.0.0.1\n",
            "auto eth1\niface eth1 inet static\n  address 10.0.0.100/24\n",
            "auto eth1 eth0:1\niface eth0:1 inet static\n  address 10.0.0.100/24\n",
            "  up ip addr add 10.0.0.100/24 dev eth0 && ip link set eth1 up\n",
            "  up ip route add default via 10.0.0.1 src 10.0.0.100\n",
        ] {
            assert_eq!(left(more), None, "{more}");
        }
    }
}
