//! DigitalOcean: droplets and reserved addresses. <https://docs.digitalocean.com/reference/api/>, published as OpenAPI at
//! digitalocean/openapi.
//!
//! Packets for a reserved IPv4 address arrive at the droplet's anchor address; nothing has to be configured there. A
//! reserved IPv6 address is routed to the droplet, which must have it on its loopback interface.

use std::net::IpAddr;
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use super::client::{Client, Conventions, Refusal, Shown, number, page_query, pages, require_same};
use super::{
    Access, Action, AddressPlacement, Answer, Cloud, CloudApi, Failure, Machine, Metadata, Owner, Power, text,
};
use crate::error::Result;
use crate::sys::deadline::Deadline;
use crate::sys::http::{Method, Server};

pub(super) const CLOUD: &dyn Cloud = &DigitalOcean;

pub(super) const CONVENTIONS: Conventions = Conventions {
    name: "DigitalOcean",
    url: "https://api.digitalocean.com/v2",
    code: "/id",
    message: "/message",
    passes,
    permission,
    running: "in-progress",
    done: "completed",
};

const POWER_LOSS_ACTIONS: [&str; 7] = [
    "power_off",
    "power_cycle",
    "shutdown",
    "reboot",
    "destroy",
    "rebuild",
    "restore",
];

const ACTIONS_PER_PAGE: u64 = 50;

struct DigitalOcean;

struct Api(Client);

pub(super) fn power(status: &str) -> Option<Power> {
    match status {
        "off" | "archive" => Some(Power::Off),
        "new" | "active" => Some(Power::On),
        _ => None,
    }
}

fn address(ip: IpAddr) -> String {
    let kind = if ip.is_ipv4() { "reserved_ips" } else { "reserved_ipv6" };
    format!("/{kind}/{ip}")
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
            droplets: Vec<Shown>,
            #[serde(default)]
            links: Value,
        }
        pages(|page| {
            let Page { droplets, links } = self.0.get(&format!("/droplets?{}", page_query(page, name)), deadline)?;
            let machines = droplets.into_iter().map(|droplet| droplet.machine(power));
            Ok((machines.collect(), links["pages"]["next"].is_string()))
        })
    }

    fn machine(&self, id: &str, deadline: Deadline) -> Answer<Machine> {
        #[derive(Deserialize)]
        struct Found {
            droplet: Shown,
        }
        let Found { droplet } = self.0.get(&format!("/droplets/{id}"), deadline)?;
        Ok(droplet.machine(power))
    }

    /// `power_off` pulls the plug; `shutdown` asks politely, and completes without having been heard.
    fn switch(&self, machine: &str, to: Power, deadline: Deadline) -> Answer<Action> {
        let kind = match to {
            Power::On => "power_on",
            Power::Off => "power_off",
        };
        let order = json!({ "type": kind });
        self.0.order(&format!("/droplets/{machine}/actions"), &order, deadline)
    }

    fn check_switch(&self, machine: &str, deadline: Deadline) -> Answer<()> {
        self.0
            .check_permission(&format!("/droplets/{machine}/actions"), deadline)
    }

    /// The list has the droplet's whole history, without a filter and in no specified order, so both of its ends are read.
    fn power_loss(&self, machine: &str, deadline: Deadline) -> Answer<Option<Action>> {
        #[derive(Deserialize)]
        struct Page {
            actions: Vec<Action>,
            #[serde(default)]
            meta: Value,
        }
        let target = |page: u64| format!("/droplets/{machine}/actions?per_page={ACTIONS_PER_PAGE}&page={page}");
        let Page { actions, meta } = self.0.get(&target(1), deadline)?;
        let last = meta["total"].as_u64().unwrap_or(0).div_ceil(ACTIONS_PER_PAGE);
        match self.0.running(actions, &POWER_LOSS_ACTIONS) {
            None if last > 1 => Ok(self
                .0
                .running(self.0.actions(&target(last), deadline)?, &POWER_LOSS_ACTIONS)),
            found => Ok(found),
        }
    }

    fn owner(&self, ip: IpAddr, deadline: Deadline) -> Answer<Owner> {
        #[derive(Deserialize)]
        struct Found {
            #[serde(alias = "reserved_ipv6")]
            reserved_ip: Reserved,
        }
        #[derive(Deserialize)]
        struct Reserved {
            droplet: Option<Holder>,
            /// Only IPv4 addresses have it.
            #[serde(default)]
            locked: bool,
        }
        #[derive(Deserialize)]
        struct Holder {
            #[serde(deserialize_with = "text")]
            id: String,
        }
        let Found { reserved_ip } = self.0.get(&address(ip), deadline)?;
        Ok(match reserved_ip.droplet {
            _ if reserved_ip.locked => Owner::Moving,
            Some(holder) => Owner::Machine(holder.id),
            // Also what a token sees that may not read droplets.
            None => Owner::Nobody,
        })
    }

    /// An IPv4 address says itself that it is locked, which the question for its owner heeds. Of an IPv6 address, nothing
    /// tells.
    fn is_moving(&self, ip: IpAddr, _: Deadline) -> Answer<Option<bool>> {
        Ok(ip.is_ipv4().then_some(false))
    }

    fn assign(&self, ip: IpAddr, machine: &str, deadline: Deadline) -> Answer<Action> {
        let order = json!({ "type": "assign", "droplet_id": number(machine)? });
        self.0.order(&format!("{}/actions", address(ip)), &order, deadline)
    }

    fn check_assign(&self, ip: IpAddr, machine: &str, deadline: Deadline) -> Answer<()> {
        let reserved: Value = self.0.get(&address(ip), deadline)?;
        let droplet: Value = self.0.get(&format!("/droplets/{machine}"), deadline)?;
        let region = match ip {
            IpAddr::V4(_) => &reserved["reserved_ip"]["region"]["slug"],
            IpAddr::V6(_) => &reserved["reserved_ipv6"]["region_slug"],
        };
        require_same("region", region, &droplet["droplet"]["region"]["slug"])?;
        self.0.check_permission(&format!("{}/actions", address(ip)), deadline)
    }
}

/// The part of the metadata that says what is routed here.
#[derive(Deserialize)]
struct Document {
    reserved_ip: Families,
    #[serde(default)]
    interfaces: Interfaces,
}

#[derive(Deserialize)]
struct Families {
    #[serde(default)]
    ipv4: Routed,
    #[serde(default)]
    ipv6: Routed,
}

#[derive(Deserialize, Default)]
struct Routed {
    #[serde(default)]
    active: bool,
    /// Missing or empty where nothing is routed.
    #[serde(default)]
    ip_address: Option<String>,
}

#[derive(Deserialize, Default)]
struct Interfaces {
    #[serde(default)]
    public: Vec<Interface>,
}

#[derive(Deserialize)]
struct Interface {
    #[serde(default)]
    anchor_ipv4: Option<Anchor>,
}

#[derive(Deserialize)]
struct Anchor {
    ip_address: String,
}

fn document(metadata: &Metadata, deadline: Deadline) -> Answer<Document> {
    let response = metadata.get("/metadata/v1.json", deadline)?;
    let document = response.json("the metadata service");
    document.map_err(|error| Failure::Later(Duration::ZERO, error))
}

impl Cloud for DigitalOcean {
    fn name(&self) -> &'static str {
        CONVENTIONS.name
    }

    fn open(&self, access: &Access<'_>, _: Deadline) -> Result<Box<dyn CloudApi>> {
        Ok(Box::new(Api(Client::with_token(&CONVENTIONS, access)?)))
    }

    fn own_id(&self, metadata: &Metadata, deadline: Deadline) -> Answer<String> {
        metadata.number("/metadata/v1/id", deadline)
    }

    fn placement(&self, ip: IpAddr) -> AddressPlacement {
        if ip.is_ipv4() {
            AddressPlacement::Nowhere
        } else {
            AddressPlacement::Loopback
        }
    }

    fn metadata_has_addresses(&self) -> bool {
        true
    }

    fn metadata_says_here(&self, metadata: &Metadata, ip: IpAddr, deadline: Deadline) -> Answer<Option<bool>> {
        let Families { ipv4, ipv6 } = document(metadata, deadline)?.reserved_ip;
        let routed = if ip.is_ipv4() { ipv4 } else { ipv6 };
        let address = routed.ip_address.and_then(|text| text.parse().ok());
        Ok(Some(routed.active && address == Some(ip)))
    }

    fn private_address(&self, metadata: &Metadata, ip: IpAddr, deadline: Deadline) -> Answer<Option<IpAddr>> {
        if ip.is_ipv6() {
            return Ok(None);
        }
        // Droplets of custom images have none: there, packets arrive at the public address, with others.
        let public = document(metadata, deadline)?.interfaces.public;
        let anchor = public.into_iter().find_map(|interface| interface.anchor_ipv4);
        Ok(anchor.and_then(|anchor| anchor.ip_address.parse().ok()))
    }
}

fn permission(method: Method, target: &str) -> &'static str {
    match (target.starts_with("/reserved_ip"), method) {
        _ if target.starts_with("/actions") => "the scope actions:read",
        (true, Method::Get) => "the scope reserved_ip:read",
        (true, _) => "the scope reserved_ip:update",
        (false, Method::Get) => "the scope droplet:read",
        (false, _) => "the scope droplet:update",
    }
}

/// Orders for one droplet are carried out one after the other; a backup or a resize holds up all others. There is no
/// code of its own for that, only these sentences.
fn passes(refusal: &Refusal) -> bool {
    let message = refusal.message.to_ascii_lowercase();
    ["pending event", "blocking event"]
        .iter()
        .any(|words| message.contains(words))
}
