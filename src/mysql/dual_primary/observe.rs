//! Looks at this node's server, the peer and the cluster.

use std::time::Duration;

use super::decide::{Peer, View, misconfiguration};
use super::node::Node;
use super::record;
use crate::cluster::configuration::writable_attribute;
use crate::error::{Error, Result};
use crate::mysql::dialect::two_way;
use crate::mysql::node::ClusterState;
use crate::mysql::server::{connect, observe};
use crate::mysql::state::Server;

/// How long the peer may take to answer.
const ASK: Duration = Duration::from_secs(2);
/// A server counts as caught up if it reaches the other one's position within this time.
const CATCH_UP: Duration = Duration::from_secs(1);
const STEP: Duration = Duration::from_millis(20);

pub(super) fn view(node: &Node<'_>, server: Server) -> Result<View> {
    let (peer_name, peer) = peer(node, &server)?;
    let mut view = View {
        has_all_commits: record::exists(&node.context.instance, node.config)?,
        is_caught_up: false,
        peer_is_caught_up: false,
        misconfiguration: None,
        connectivity: node.host.connectivity(),
        server,
        peer_name,
        peer,
    };
    let mut theirs = None;
    if matches!(view.peer, Peer::Running(_)) {
        let mut connection = connect::remote_connection(node.config, &view.peer_name, ASK)?;
        theirs = Some(two_way::settings(&mut connection)?);
        compare(node, &mut view)?;
    }
    view.misconfiguration = misconfiguration(&node.settings()?, theirs.as_ref());
    Ok(view)
}

fn peer(node: &Node<'_>, server: &Server) -> Result<(String, Peer)> {
    let (configuration, instance) = (node.cluster.configuration()?, &node.context.instance);
    let mut others = configuration.nodes_for(instance);
    others.retain(|name| *name != node.cluster.node);
    let [name] = &others[..] else {
        return Err(Error::State(format!(
            "the clone must be allowed on exactly two nodes, but {} others may run it: ban it from all but one of them",
            others.len()
        )));
    };
    let Some(running) = node.cluster.running()? else {
        return Ok((name.clone(), Peer::Lost));
    };
    let (is_online, is_active) = (running.online.contains(name), running.active.contains(name));
    let is_writable = is_online && configuration.transient(name, &writable_attribute(instance)) == Some("1");
    // Pacemaker also lists a running server as stopped after a clean-up, and after it was shut down in maintenance mode.
    let is_down = !is_active && !is_writable;
    let peer = if is_active && !is_online {
        Peer::Lost
    } else if is_down && !server.receives() || is_stopping(node, server, name)? {
        Peer::Stopped
    } else {
        match observe::remote(node.config, name, ASK) {
            Ok(mut peer) => {
                // This node may have received commits that are still waiting there.
                peer.gtids.add(&peer.binlog_position);
                Peer::Running(Box::new(peer))
            }
            Err(_) if is_down => Peer::Stopped,
            Err(error) => Peer::Unreachable {
                error: error.cause().to_string(),
                is_writable,
            },
        }
    };
    Ok((name.clone(), peer))
}

/// Without this, commits would wait for the whole shutdown of the peer's server.
fn is_stopping(node: &Node<'_>, server: &Server, name: &str) -> Result<bool> {
    if server.semi_sync.clients > 0 && server.receives() {
        return Ok(false);
    }
    let stopping = node.cluster.private_of_all(&node.stopping_attribute())?;
    Ok(stopping.iter().any(|(node, _)| node == name))
}

/// Both positions move under load, so each server gets a moment to reach what the other one had.
fn compare(node: &Node<'_>, view: &mut View) -> Result<()> {
    let ask = || observe::remote(node.config, &view.peer_name, ASK);
    let reaches = |is_there: &mut dyn FnMut() -> Result<bool>| {
        let deadline = node.context.deadline.within(CATCH_UP);
        match deadline.poll("replication", STEP, || Ok(is_there()?.then_some(()))) {
            Err(Error::Timeout { .. }) => Ok(false),
            other => other.map(|()| true),
        }
    };
    let server = &view.server;
    if server.read_only && server.replicates() {
        // Asked again: this position includes all that the peer committed before it began to wait for this node.
        let peer = ask()?;
        let goal = peer.binlog_position.union(&peer.gtids.resume_position());
        let mut database = node.connect()?;
        view.is_caught_up = reaches(&mut || Ok(database.observe()?.gtids.covers(&goal)))?;
    }
    if !server.waits_for_peer() && server.semi_sync.clients > 0 && (view.is_caught_up || !server.read_only) {
        view.peer_is_caught_up = reaches(&mut || Ok(ask()?.gtids.has_received(&server.binlog_position)))?;
    }
    Ok(())
}
