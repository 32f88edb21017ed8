//! What could switch this machine off, for somebody who has named no device. The way in is not to be found out: capitals are for that.

use std::path::Path;

/// The vendor that the firmware names, what that means, and the options of `fence_baton` for it.
const VENDORS: [(&str, &str, &str); 3] = [
    ("Hetzner", "is in Hetzner's cloud", "backend=hetzner token_file=FILE"),
    ("DigitalOcean", "is a droplet", "backend=digitalocean token_file=FILE"),
    (
        "QEMU",
        "is virtual",
        "backend=libvirt libvirt_uri=qemu+ssh://root@HOST/system",
    ),
];
const BOARD: &str = "backend=ipmi ip=BOARD username=USER password_file=FILE";

/// A sentence, and the devices that it recommends, a line each.
pub(super) fn suggestion(nodes: &[String]) -> String {
    let vendor = std::fs::read_to_string("/sys/class/dmi/id/sys_vendor").unwrap_or_default();
    suggest(vendor.trim(), Path::new("/dev/ipmi0").exists(), nodes)
}

fn suggest(vendor: &str, has_board: bool, nodes: &[String]) -> String {
    let device = |options: &str, nodes: &str| format!("\n    fence_baton {options} pcmk_host_list={nodes}");
    let boards = || nodes.iter().map(|node| device(BOARD, node)).collect();
    let (what, devices) = match VENDORS.iter().find(|(name, ..)| *name == vendor) {
        _ if has_board => ("has a management board", boards()),
        Some((_, what, options)) => (*what, device(options, &nodes.join(","))),
        None => ("shows no device. Any fence_* agent will do", boards()),
    };
    format!(
        "A lost machine must be switched off before another one takes over (fencing).\nThis one {what}. For example:{devices}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::files::Device;

    #[test]
    fn what_is_suggested_is_a_device_for_every_node() {
        let nodes = ["web1", "web2"].map(str::to_owned);
        for (vendor, has_board, count) in [
            ("Dell Inc.", true, 2),
            ("Hetzner", false, 1),
            ("QEMU", false, 1),
            ("", false, 2),
        ] {
            let text = suggest(vendor, has_board, &nodes);

            let devices: Vec<Device> = text.lines().skip(2).map(|text| Device::parse(text).unwrap()).collect();
            assert_eq!(devices.len(), count, "{text}");
            assert!(
                nodes
                    .iter()
                    .all(|node| devices.iter().any(|device| device.is_for(node)))
            );
        }
    }
}
