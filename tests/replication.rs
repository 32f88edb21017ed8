//! ocf:baton:mysql with three real servers that replicate: elections, divergence, and what stops replication.
//!
//! Each test has its own servers, on one port of three loopback addresses, and is their Pacemaker: it calls the actions
//! and notifications of a transition in Pacemaker's order. Needs root and the Debian package mariadb-server; with another
//! server, MySQL for one, it runs in a container: `tests/in-lab`. What one family alone does is in `on_mariadb.rs`.

#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "helpers of tests may panic and start programs"
)]

mod support;

#[path = "replication/cost.rs"]
mod cost;
#[path = "replication/lab.rs"]
mod lab;
#[path = "replication/load.rs"]
mod load;
#[path = "replication/pair.rs"]
mod pair;
#[path = "replication/relay.rs"]
mod relay;
#[path = "replication/semi_sync.rs"]
mod semi_sync;
#[path = "replication/sql.rs"]
mod sql;
#[path = "replication/table_cost.rs"]
mod table_cost;
#[path = "replication/transition.rs"]
mod transition;

#[path = "replication/accounts.rs"]
mod accounts;
#[path = "replication/ackers.rs"]
mod ackers;
#[path = "replication/broken.rs"]
mod broken;
#[path = "replication/dead_ends.rs"]
mod dead_ends;
#[path = "replication/decisions/mod.rs"]
mod decisions;
#[path = "replication/diverged.rs"]
mod diverged;
#[path = "replication/events.rs"]
mod events;
#[path = "replication/evidence.rs"]
mod evidence;
#[path = "replication/facts.rs"]
mod facts;
#[path = "replication/failover.rs"]
mod failover;
#[path = "replication/hooks.rs"]
mod hooks;
#[path = "replication/observation.rs"]
mod observation;
#[path = "replication/parallel.rs"]
mod parallel;
#[path = "replication/power_loss.rs"]
mod power_loss;
#[path = "replication/received.rs"]
mod received;
#[path = "replication/repaired.rs"]
mod repaired;
#[path = "replication/restored.rs"]
mod restored;
#[path = "replication/rows.rs"]
mod rows;
#[path = "replication/statements.rs"]
mod statements;
#[path = "replication/switchover.rs"]
mod switchover;
