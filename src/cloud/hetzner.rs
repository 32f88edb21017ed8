//! Hetzner Cloud: servers and floating IPs. <https://docs.hetzner.cloud/>
//!
//! The server must have a floating IP on its interface. An IPv6 one is a network of which any address may be used.

use std::net::{IpAddr, Ipv6Addr};

use serde::Deserialize;
use serde_json::json;

use super::client::{Client, Conventions, Refusal, Shown, number, page_query, pages, require_same};
use super::{
    Access, Action, AddressPlacement, Answer, Cloud, CloudApi, Failure, Machine, Metadata, Owner, Power, text,
};
use crate::error::{Error, Result};
use crate::sys::deadline::Deadline;
use crate::sys::http::{Method, Server};

pub(super) const CLOUD: &dyn Cloud = &Hetzner;

pub(super) const CONVENTIONS: Conventions = Conventions {
    name: "Hetzner Cloud",
    url: "https://api.hetzner.cloud/v1",
    code: "/error/code",
    message: "/error/message",
    passes,
    permission,
    running: "running",
    done: "success",
};

const POWER_LOSS_ACTIONS: [&str; 7] = [
    "stop_server",
    "poweroff_server",
    "reset_server",
    "reboot_server",
    "shutdown_server",
    "delete_server",
    "rebuild_server",
];

/// A token may write everywhere in its project, or nowhere. No server has the ID 0.
const WRITE_PROBE: &str = "/servers/0/actions/poweron";

struct Hetzner;

struct Api(Client);

pub(super) fn power(status: &str) -> Option<Power> {
    match status {
        "off" => Some(Power::Off),
        "running" | "initializing" | "starting" | "stopping" | "migrating" | "rebuilding" | "deleting" => {
            Some(Power::On)
        }
        _ => None,
    }
}

#[derive(Deserialize)]
struct FloatingIp {
    #[serde(deserialize_with = "text")]
    id: String,
    /// An IPv4 address, or an IPv6 network such as `2001:db8::/64`.
    ip: String,
    server: Option<u64>,
    #[serde(default)]
    home_location: serde_json::Value,
}

impl FloatingIp {
    fn is(&self, ip: IpAddr) -> bool {
        let (IpAddr::V6(ip), Some((network, prefix))) = (ip, self.ip.split_once('/')) else {
            return self.ip.parse() == Ok(ip);
        };
        match (network.parse::<Ipv6Addr>(), prefix.parse::<u32>()) {
            (Ok(network), Ok(prefix)) => (network.to_bits() ^ ip.to_bits()).leading_zeros() >= prefix,
            _ => false,
        }
    }
}

/// Whether a list has another page.
fn has_next(meta: &serde_json::Value) -> bool {
    meta["pagination"]["next_page"].is_number()
}

impl Api {
    fn floating_ip(&self, ip: IpAddr, deadline: Deadline) -> Answer<FloatingIp> {
        #[derive(Deserialize)]
        struct Page {
            floating_ips: Vec<FloatingIp>,
            #[serde(default)]
            meta: serde_json::Value,
        }
        let all = pages(|page| {
            let Page { floating_ips, meta } = self
                .0
                .get(&format!("/floating_ips?per_page=50&page={page}"), deadline)?;
            Ok((floating_ips, has_next(&meta)))
        })?;
        let missing = || Failure::Missing(Error::Refused(format!("floating IP {ip} was not found")));
        all.into_iter().find(|floating| floating.is(ip)).ok_or_else(missing)
    }
}

impl CloudApi for Api {
    fn server(&self) -> &Server {
        &self.0.server
    }

    fn progress(&self, action: &mut Action, deadline: Deadline) -> Answer<Option<()>> {
        self.0.progress(action, deadline)
    }

    fn machines(&self, name: Option<&str>, deadline: Deadline) -> Answer<Vec<Machine>> {
        #[derive(Deserialize)]
        struct Page {
            servers: Vec<Shown>,
            #[serde(default)]
            meta: serde_json::Value,
        }
        pages(|page| {
            let Page { servers, meta } = self.0.get(&format!("/servers?{}", page_query(page, name)), deadline)?;
            let machines = servers.into_iter().map(|server| server.machine(power));
            Ok((machines.collect(), has_next(&meta)))
        })
    }

    fn machine(&self, id: &str, deadline: Deadline) -> Answer<Machine> {
        #[derive(Deserialize)]
        struct Found {
            server: Shown,
        }
        let Found { server } = self.0.get(&format!("/servers/{id}"), deadline)?;
        Ok(server.machine(power))
    }

    fn switch(&self, machine: &str, to: Power, deadline: Deadline) -> Answer<Action> {
        let order = match to {
            Power::On => "poweron",
            Power::Off => "poweroff",
        };
        self.0
            .order(&format!("/servers/{machine}/actions/{order}"), &json!({}), deadline)
    }

    fn check_switch(&self, _: &str, deadline: Deadline) -> Answer<()> {
        self.0.check_permission(WRITE_PROBE, deadline)
    }

    fn power_loss(&self, machine: &str, deadline: Deadline) -> Answer<Option<Action>> {
        let target = format!("/servers/{machine}/actions?status=running");
        Ok(self.0.running(self.0.actions(&target, deadline)?, &POWER_LOSS_ACTIONS))
    }

    fn owner(&self, ip: IpAddr, deadline: Deadline) -> Answer<Owner> {
        let found = self.floating_ip(ip, deadline)?.server;
        Ok(found.map_or(Owner::Nobody, |id| Owner::Machine(id.to_string())))
    }

    fn is_moving(&self, ip: IpAddr, deadline: Deadline) -> Answer<Option<bool>> {
        let id = self.floating_ip(ip, deadline)?.id;
        let running = self
            .0
            .actions(&format!("/floating_ips/{id}/actions?status=running"), deadline)?;
        Ok(Some(!running.is_empty()))
    }

    fn assign(&self, ip: IpAddr, machine: &str, deadline: Deadline) -> Answer<Action> {
        let id = self.floating_ip(ip, deadline)?.id;
        let order = json!({ "server": number(machine)? });
        self.0
            .order(&format!("/floating_ips/{id}/actions/assign"), &order, deadline)
    }

    fn check_assign(&self, ip: IpAddr, machine: &str, deadline: Deadline) -> Answer<()> {
        let home = self.floating_ip(ip, deadline)?.home_location;
        let found: serde_json::Value = self.0.get(&format!("/servers/{machine}"), deadline)?;
        require_same(
            "network zone",
            &home["network_zone"],
            &found["server"]["location"]["network_zone"],
        )?;
        self.0.check_permission(WRITE_PROBE, deadline)
    }
}

impl Cloud for Hetzner {
    fn name(&self) -> &'static str {
        CONVENTIONS.name
    }

    fn open(&self, access: &Access<'_>, _: Deadline) -> Result<Box<dyn CloudApi>> {
        Ok(Box::new(Api(Client::with_token(&CONVENTIONS, access)?)))
    }

    fn own_id(&self, metadata: &Metadata, deadline: Deadline) -> Answer<String> {
        metadata.number("/hetzner/v1/metadata/instance-id", deadline)
    }

    fn placement(&self, _: IpAddr) -> AddressPlacement {
        AddressPlacement::Interface
    }
}

fn permission(method: Method, _: &str) -> &'static str {
    match method {
        Method::Get => "the permission Read",
        _ => "the permission Read & Write",
    }
}

/// `maintenance` has status 403, like a missing permission.
fn passes(refusal: &Refusal) -> bool {
    ["locked", "conflict", "resource_unavailable", "timeout", "maintenance"].contains(&refusal.code.as_str())
}
