//! The OCF agent: Pacemaker's actions, their features, and the node on which they run.

pub(super) mod actions;
pub(super) mod audit;
pub(super) mod background;
mod backlog;
pub(super) mod connectivity;
pub(super) mod early_vip;
pub(super) mod events;
pub(super) mod failure;
pub(super) mod history;
pub(super) mod hooks;
pub(super) mod host;
pub(super) mod locks;
pub(super) mod moved_data;
pub(super) mod notices;
pub(super) mod publish;
pub(super) mod readings;
pub(super) mod rebuild;
pub(super) mod recover;
pub(super) mod replication;
pub(super) mod resource;
pub(super) mod slowness;
mod stored;
mod truncate;
pub(super) mod upgrade;
pub(super) mod watcher;
