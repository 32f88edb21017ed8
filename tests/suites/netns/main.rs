//! ocf:baton:floating-ip on real network stacks: what its neighbours, its clients and the administrator see.
//!
//! Each test has its own namespaces and drives the built program. Needs root, iproute2 and util-linux.

#![expect(clippy::disallowed_methods, reason = "a test may start programs and wait")]

mod announcing;
mod aws;
mod capture;
mod cases;
mod clouds;
mod cost;
mod degraded;
mod droplet;
mod ipv6;
mod lab;
mod links;
mod local_client;
mod presence;

const VIP: &str = "10.0.0.100";
const IP: (&str, &str) = ("ip", VIP);
/// Marks a recurring monitor; without it, Pacemaker probes.
const RECURRING: (&str, &str) = ("CRM_meta_interval", "1000");
/// No repetitions in the background.
const ONCE: (&str, &str) = ("arp_count", "1");
