//! What every action of this agent works with, and the changes that it can make.

use std::time::Duration;

use super::decide::{Settings, resume_position};
use super::record;
use crate::cluster::Cluster;
use crate::cluster::configuration::writable_attribute;
use crate::error::Result;
use crate::mysql::agent::host::{Host, fact};
use crate::mysql::config::Config;
use crate::mysql::dialect::events;
use crate::mysql::dialect::logs::Place;
use crate::mysql::dialect::two_way::{self, TwoWay};
use crate::mysql::node::{LocalServer, Source};
use crate::mysql::server::{connect, datadir, log_files};
use crate::mysql::state::{Event, Server};
use crate::ocf::env::Context;
use crate::ocf::log;

/// The private attribute of a node whose server is read-only and shutting down.
const STOPPING: &str = "stopping";
/// Some statements take two seconds on a healthy server.
const LEAST_PATIENCE: Duration = Duration::from_secs(3);
const LIST_EVENTS: Duration = Duration::from_secs(1);

pub(super) struct Node<'a> {
    pub(super) context: &'a Context,
    pub(super) config: &'a Config,
    pub(super) host: Host<'a>,
    pub(super) cluster: Cluster,
}

impl<'a> Node<'a> {
    pub(super) fn open(context: &'a Context, config: &'a Config) -> Result<Node<'a>> {
        Ok(Node {
            context,
            config,
            host: Host::in_cluster(context, config)?,
            cluster: Cluster::open(context)?,
        })
    }

    pub(super) fn connect(&self) -> Result<Box<dyn TwoWay>> {
        let limit = self.config.hang_timeout.max(LEAST_PATIENCE);
        two_way::database(connect::local_connection(self.config, limit)?)
    }

    pub(super) fn settings(&self) -> Result<Settings> {
        two_way::settings(&mut connect::local_connection(self.config, self.config.hang_timeout)?)
    }

    pub(super) fn stopping_attribute(&self) -> String {
        fact(&self.context.instance, STOPPING)
    }

    /// Tells location rules and commands whether clients can write here.
    pub(super) fn publish_writable(&self, server: Option<&Server>) -> Result<()> {
        let value = if server.is_some_and(|server| !server.read_only) {
            "1"
        } else {
            "0"
        };
        self.cluster
            .set_attribute(&writable_attribute(&self.context.instance), value)
    }

    /// Starts replication from the peer at the position that both have.
    pub(super) fn attach(&self, name: &str, peer: &Server) -> Result<()> {
        let mut database = self.connect()?;
        if database.observe()?.link.is_some() {
            self.host.stop_replication(database.as_mut())?;
        } else {
            self.adopt_backup_position(database.as_mut())?;
        }
        let server = database.observe()?;
        if !peer.gtids.covers(&server.gtids.pending()) {
            let place = Place::of_applier(&mut connect::local_connection(self.config, LEAST_PATIENCE)?)?;
            log::warning(&format!(
                "{name} no longer has transactions up to {} that this node has not applied, as after a rebuild: they are \
                 dropped, and kept in {}",
                server.gtids.pending(),
                log_files::keep(&place.file.with_extension(""))?
            ));
        }
        let (replication, position) = (&self.config.replication, resume_position(&server, peer));
        database.follow_peer(&Source {
            host: &self.config.address_of(name),
            port: replication.port,
            login: &replication.credentials.login()?,
            resume: Some(&position),
            acknowledge: true,
        })?;
        log::info(&format!("replicating from {name}"));
        Ok(())
    }

    /// A copy made by mariadb-backup has its position in a file. Another server may have an outdated file of that name.
    fn adopt_backup_position(&self, database: &mut dyn TwoWay) -> Result<()> {
        let Some(note) = datadir::backup_note(&self.config.datadir)? else {
            return Ok(());
        };
        let server = database.observe()?;
        if server.read_only && server.binlog_position.is_empty() && !server.gtids.covers(&note.position) {
            log::info(&format!(
                "the data is a copy taken at {}, according to {}",
                note.position, note.file
            ));
            database.adopt_position(&note.position)?;
        }
        Ok(())
    }

    /// The record goes first: as soon as commits wait, the peer may become writable.
    pub(super) fn wait_for_peer(&self, name: &str) -> Result<()> {
        record::remove(&self.context.instance)?;
        self.connect()?.require_acknowledgement()?;
        log::info(&format!("commits now wait until {name} has received them"));
        Ok(())
    }

    pub(super) fn continue_alone(&self, name: &str) -> Result<()> {
        self.connect()?.disable_semi_sync()?;
        log::warning(&format!("{name} is stopped or fenced: commits no longer wait for it"));
        Ok(())
    }

    pub(super) fn enable_writes(&self) -> Result<()> {
        // A server that was started outside the cluster may still have it.
        self.cluster.reset_private(&self.stopping_attribute())?;
        self.connect()?.enable_writes()?;
        log::info("this node has caught up and accepts writes");
        self.switch_events()
    }

    /// A physical copy has the same events enabled as its source, so only one node may run them.
    fn runs_events(&self) -> Result<bool> {
        let is_first = |settings: Settings| {
            settings
                .get("auto_increment_offset")
                .is_some_and(|offset| offset == "1")
        };
        Ok(self.config.event_scheduler && is_first(self.settings()?))
    }

    pub(super) fn switch_events(&self) -> Result<()> {
        let mut database = self.connect()?;
        let is_writable = !database.observe()?.read_only;
        database.run_events(is_writable && self.runs_events()?)
    }

    /// Empty on the node that runs no events.
    pub(super) fn scheduled_events(&self) -> Result<Vec<Event>> {
        if !self.runs_events()? {
            return Ok(Vec::new());
        }
        events::list(&mut connect::local_connection(self.config, LIST_EVENTS)?)
    }
}
