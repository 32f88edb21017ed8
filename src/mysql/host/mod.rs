//! The real node: its server, its files, Pacemaker's tools. Implements the seams of `node.rs`; decides nothing.

mod audit;
mod cluster;
pub(super) mod history;
pub(super) mod locks;
mod rebuild;
mod server;
pub(super) mod store;

use std::cell::RefCell;
use std::time::Duration;

use super::config::Config;
use super::resource::Resource;
use super::state::Condition;
use crate::cluster::Cluster;
use crate::error::Result;
use crate::ocf::env::Context;
pub(super) use cluster::fact;
pub(super) use store::directory;

pub(crate) struct Host<'a> {
    context: &'a Context,
    config: &'a Config,
    /// None for a server without a cluster.
    cluster: Option<Cluster>,
    /// How long a connection to the local server waits for one answer.
    patience: Duration,
    /// What this action has found wrong, and published.
    condition: RefCell<Option<Condition>>,
}

impl<'a> Host<'a> {
    /// `patience`: how long the local server may take for one answer, where that is less than the action may take.
    ///
    /// # Errors
    /// When a promotable clone cannot find out this node's name.
    pub(crate) fn open(context: &'a Context, config: &'a Config, patience: Option<Duration>) -> Result<Host<'a>> {
        Ok(Host {
            context,
            config,
            patience: patience.unwrap_or(Duration::MAX),
            condition: RefCell::new(None),
            cluster: context.promotable.then(|| Cluster::open(context)).transpose()?,
        })
    }

    pub(crate) fn resource(&self) -> Resource<'_> {
        Resource {
            context: self.context,
            config: self.config,
            server: self,
            cluster: self,
            store: self,
        }
    }

    fn instance(&self) -> &str {
        &self.context.instance
    }
}
