//! Stored state on three real servers: the formats of earlier releases, and state that cannot be read.
//!
//! Uses the harness of `replication.rs`. The ignored tests run old builds, which `tests/old-build` must have made.

#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "helpers of tests may panic and start programs"
)]
#![allow(dead_code, reason = "the harness is shared with other test programs")]

mod support;

#[path = "replication/lab.rs"]
mod lab;
#[path = "replication/load.rs"]
mod load;
#[path = "replication/relay.rs"]
mod relay;
#[path = "replication/transition.rs"]
mod transition;

#[path = "upgrade/cibadmin.rs"]
mod cibadmin;
#[path = "upgrade/common.rs"]
mod common;
#[path = "upgrade/fixtures.rs"]
mod fixtures;
#[path = "upgrade/old_builds.rs"]
mod old_builds;
#[path = "upgrade/unreadable.rs"]
mod unreadable;
