//! Hetzner Cloud: servers and floating IPs. <https://docs.hetzner.cloud/>
//!
//! The server must have a floating IP on its interface. An IPv6 one is a network of which any address may be used.

use std::net::{IpAddr, Ipv6Addr};

use serde::Deserialize;
use serde_json::json;

use super::client::{Client, Conventions, Refusal, Shown, number, pages};
use super::{
    Access, Action, AddressPlacement, Answer, Cloud, CloudApi, Failure, Machine, Metadata, Owner, Power, text,
};
use crate::error::{Error, Result};
use crate::sys::deadline::Deadline;

pub(super) const CLOUD: &dyn Cloud = &Hetzner;

pub(super) const CONVENTIONS: Conventions = Conventions {
    name: "Hetzner Cloud",
    url: "https://api.hetzner.cloud/v1",
    code: "/error/code",
    message: "/error/message",
    passes,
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
        let missing = || Failure::Missing(Error::State(format!("floating IP {ip} was not found")));
        all.into_iter().find(|floating| floating.is(ip)).ok_or_else(missing)
    }
}

impl CloudApi for Api {
    fn client(&self) -> &Client {
        &self.0
    }

    fn page(&self, query: &str, deadline: Deadline) -> Answer<(Vec<Machine>, bool)> {
        #[derive(Deserialize)]
        struct Page {
            servers: Vec<Shown>,
            #[serde(default)]
            meta: serde_json::Value,
        }
        let Page { servers, meta } = self.0.get(&format!("/servers?{query}"), deadline)?;
        let machines = servers.into_iter().map(|server| server.machine(power));
        Ok((machines.collect(), has_next(&meta)))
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

    fn power_loss(&self, machine: &str, deadline: Deadline) -> Answer<Option<Action>> {
        let target = format!("/servers/{machine}/actions?status=running");
        self.0.running(&target, &POWER_LOSS_ACTIONS, deadline)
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
}

impl Cloud for Hetzner {
    fn name(&self) -> &'static str {
        CONVENTIONS.name
    }

    fn open(&self, access: &Access<'_>) -> Result<Box<dyn CloudApi>> {
        Ok(Box::new(Api(Client::with_token(&CONVENTIONS, access)?)))
    }

    fn own_id(&self, metadata: &Metadata, deadline: Deadline) -> Answer<String> {
        metadata.number("/hetzner/v1/metadata/instance-id", deadline)
    }

    fn placement(&self, _: IpAddr) -> AddressPlacement {
        AddressPlacement::Interface
    }
}

fn passes(refusal: &Refusal) -> bool {
    ["locked", "conflict", "resource_unavailable", "timeout"].contains(&refusal.code.as_str())
}
