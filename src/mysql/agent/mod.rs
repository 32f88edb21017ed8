//! The OCF agent: Pacemaker's actions, and the node on which they run.

pub(super) mod actions;
pub(super) mod background;
pub(super) mod host;
pub(super) mod readings;
pub(super) mod replication;
pub(super) mod resource;
pub(super) mod upgrade;
pub(super) mod watcher;
