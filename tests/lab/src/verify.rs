//! Is everything that was acknowledged still there, on the primary and on every replica?

use std::collections::HashSet;
use std::time::Duration;

use mysql::prelude::Queryable;
use support::wait::{self, scaled};

use crate::family::POSITION;
use crate::sql::{self, Account, Endpoint};
use crate::writer::{Acknowledged, Key};
use crate::{Lab, Node, Result};

/// There may be gigabytes.
const READ_TIMEOUT: Duration = Duration::from_secs(300);

/// What was looked for, and not found.
#[derive(Debug, Default)]
pub struct Verdict {
    /// Acknowledged keys that are missing on one node at least.
    pub lost: usize,
    /// For each node where something is missing: how much.
    pub missing: Vec<(Node, usize)>,
}

/// Waits until all nodes have the same position and the same rows. Nobody may write meanwhile.
///
/// The positions alone do not show that: a commit that awaits an acknowledgement is in the primary's binary log and on the replicas
/// before it is visible on the primary.
pub fn catch_up(lab: &Lab, limit: Duration) -> Result<()> {
    wait::until("waiting until the replicas have caught up", limit, || {
        positions_equal(lab).and_then(|()| tables_equal(lab))
    })
}

/// The loss check: the acknowledged writes that this server does not have.
pub fn missing(server: &Endpoint, acknowledged: &[Acknowledged]) -> Result<Vec<Key>> {
    let keys = || acknowledged.iter().map(|write| write.key);
    let first = keys().map(|key| key.writer).min().ok_or("nothing was written")?;
    let query = format!("SELECT writer, number FROM app.writes WHERE writer >= {first}");
    let present = server
        .connect(Account::App, scaled(READ_TIMEOUT))
        .and_then(|mut connection| connection.query_map(query, |(writer, number)| Key { writer, number }));
    let present: HashSet<Key> = present.map_err(|error| error.to_string())?.into_iter().collect();
    Ok(keys().filter(|key| !present.contains(key)).collect())
}

/// Looks for every acknowledged write on every node.
pub fn verify(lab: &Lab, acknowledged: &[Acknowledged]) -> Result<Verdict> {
    let mut lost = HashSet::new();
    let mut missing = Vec::new();
    for node in lab.nodes() {
        let absent = self::missing(&Endpoint::at(&lab.address(node)), acknowledged);
        let absent = absent.map_err(|problem| format!("{node}: {problem}"))?;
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
    let ask = || {
        let mut connection = Endpoint::at(&lab.address(node)).connect(Account::App, scaled(READ_TIMEOUT))?;
        let tables: Vec<String> = connection.query("SHOW TABLES FROM app")?;
        connection.query(format!("CHECKSUM TABLE app.{}", tables.join(", app.")))
    };
    ask().map_err(|error| format!("{node}: {error}"))
}

fn positions_equal(lab: &Lab) -> Result<()> {
    let mut positions = Vec::new();
    for node in lab.nodes() {
        let mut connection = sql::visit(lab, node, Account::App)?;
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
