//! Is everything that was acknowledged still there, on the primary and on every replica?

use std::collections::HashSet;
use std::time::Duration;

use mysql::prelude::Queryable;

use crate::family::POSITION;
use crate::lab::{Lab, Node, Result};
use crate::screen::Screen;
use crate::sql::{self, Account};
use crate::writer::{Acknowledged, IDENTITIES, Key};

/// What was looked for, and not found.
#[derive(Debug, Default)]
pub(crate) struct Verdict {
    /// Acknowledged keys that are missing on one node at least.
    pub(crate) lost: usize,
    /// For each node where something is missing: how much.
    pub(crate) missing: Vec<(Node, usize)>,
}

/// Waits until all nodes have the same position and the same rows. Nobody may write meanwhile.
///
/// The positions alone do not show that: a commit that awaits an acknowledgement is in the primary's binary log and on the replicas
/// before it is visible on the primary.
pub(crate) fn catch_up(screen: &Screen, lab: &Lab, limit: Duration) -> Result<()> {
    screen.wait("waiting until the replicas have caught up", limit, || {
        positions_equal(lab, &Account::app()).and_then(|()| tables_equal(lab))
    })
}

/// Compares what the writers from identity `first` on were told with what every node has.
pub(crate) fn verify(screen: &Screen, lab: &Lab, first: u32, acknowledged: &[Acknowledged]) -> Result<Verdict> {
    let account = Account::app();
    screen.step("looking for every acknowledged write on every node");
    let mut lost = HashSet::new();
    let mut missing = Vec::new();
    for node in lab.nodes() {
        let present = keys_on(lab, node, &account, first)?;
        let absent: Vec<Key> = acknowledged
            .iter()
            .map(|acknowledged| acknowledged.key)
            .filter(|key| !present.contains(key))
            .collect();
        if !absent.is_empty() {
            missing.push((node, absent.len()));
        }
        lost.extend(absent);
    }
    Ok(Verdict {
        lost: lost.len(),
        missing,
    })
}

/// Every row of the applications is the same on every node. Nobody may write meanwhile.
fn tables_equal(lab: &Lab) -> Result<()> {
    let first = checksums(lab, Node::FIRST)?;
    for node in lab.nodes().skip(1) {
        let own = checksums(lab, node)?;
        if own != first {
            return Err(format!(
                "tables differ: {} has {first:?}, {node} has {own:?}",
                Node::FIRST
            ));
        }
    }
    Ok(())
}

fn checksums(lab: &Lab, node: Node) -> Result<Vec<(String, Option<u64>)>> {
    /// There may be gigabytes.
    const LIMIT: Duration = Duration::from_secs(300);
    let ask = || {
        let mut connection = sql::connect(&lab.address(node), &Account::app(), LIMIT)?;
        let tables: Vec<String> = connection.query("SHOW TABLES FROM app")?;
        connection.query(format!("CHECKSUM TABLE app.{}", tables.join(", app.")))
    };
    ask().map_err(|error| format!("{node}: {error}"))
}

fn positions_equal(lab: &Lab, account: &Account) -> Result<()> {
    let mut positions = Vec::new();
    for node in lab.nodes() {
        let mut connection = sql::visit(lab, node, account)?;
        let position: String = sql::ask(&mut connection, node, POSITION.of(lab.family()))?;
        let mut parts: Vec<String> = position.split(',').map(|part| part.trim().to_owned()).collect();
        parts.sort();
        positions.push(parts.join(","));
    }
    if positions.iter().any(|position| *position != positions[0]) {
        return Err(format!("positions are {}", positions.join(", ")));
    }
    Ok(())
}

fn keys_on(lab: &Lab, node: Node, account: &Account, first: u32) -> Result<HashSet<Key>> {
    let last = first + IDENTITIES - 1;
    let query = format!("SELECT writer, number FROM app.writes WHERE writer BETWEEN {first} AND {last}");
    let rows: Vec<(u32, u64)> = sql::visit(lab, node, account)?
        .query(query)
        .map_err(|error| format!("{node}: {error}"))?;
    Ok(rows
        .into_iter()
        .map(|(writer, number)| Key { writer, number })
        .collect())
}
