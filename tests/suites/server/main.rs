//! ocf:baton:mysql with a real database server: what Pacemaker, clients and the administrator see.
//!
//! Each test has its own server, data directory and port. Needs root and the Debian package mariadb-server;
//! `tests/tools/on` selects another server.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::disallowed_methods,
    reason = "helpers of tests may panic and start programs"
)]

mod accounts;
mod clone;
mod closing;
mod cost;
mod crashes;
mod faults;
mod hooks;
mod ocft;
mod others;
mod production;
mod readers;
mod roles;
mod socket_lock;
mod start;
