//! Asks a running server what its applications rely on, besides the data.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::process_list::{self, Session};
use super::table::identifier;
use super::{column, users, variables};
use crate::error::Result;
use crate::mysql::server::connection::Connection;

/// A table that the server cannot open has no engine.
const STANDARD_ENGINES: [&str; 10] = [
    "",
    "INNODB",
    "MEMORY",
    "MYISAM",
    "MRG_MYISAM",
    "ARIA",
    "ARCHIVE",
    "CSV",
    "BLACKHOLE",
    "FEDERATED",
];
const OF_APPLICATIONS: &str =
    "TABLE_SCHEMA NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema', 'baton')";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ServerSettings {
    pub(crate) variables: BTreeMap<String, String>,
    /// The values of `SET PERSIST`, which are stored with the data but not cloned with it.
    pub(crate) persisted: BTreeMap<String, String>,
    /// The variables that were changed with `SET GLOBAL`, which a restart forgets.
    pub(crate) runtime_changes: Vec<String>,
    /// The hosts that are connected, each with its accounts.
    pub(crate) sessions: BTreeMap<String, String>,
    /// The hosts that replicate from it.
    pub(crate) replicas: Vec<String>,
    pub(crate) replica_ids: Vec<u32>,
    /// Users that may log in on this machine only.
    pub(crate) local_accounts: Vec<String>,
    pub(crate) tables: RiskyTables,
}

/// Tables that replication or a crash puts at risk, by their quoted names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RiskyTables {
    pub(crate) in_memory: Vec<String>,
    pub(crate) not_crash_safe: Vec<String>,
    pub(crate) keyless: Vec<String>,
    /// In an engine that no standard server has, such as RocksDB.
    pub(crate) in_other_engines: Vec<String>,
}

impl RiskyTables {
    /// Those whose rows MySQL's clone skips.
    pub(crate) fn not_cloned(&self) -> Vec<String> {
        [&self.not_crash_safe[..], &self.in_other_engines].concat()
    }
}

impl ServerSettings {
    /// Empty if the server does not have this variable.
    pub(crate) fn variable(&self, name: &str) -> &str {
        self.variables.get(name).map_or("", String::as_str)
    }

    pub(crate) fn number(&self, name: &str) -> u64 {
        self.variable(name).parse().unwrap_or_default()
    }

    pub(crate) fn is_on(&self, name: &str) -> bool {
        self.variable(name) == "ON"
    }

    /// The addresses at which the server listens, besides loopback; none if that may be all of them.
    pub(crate) fn bound(&self) -> Option<Vec<IpAddr>> {
        let mut addresses = Vec::new();
        for name in self.variable("bind_address").split(',') {
            match name.parse::<IpAddr>() {
                Ok(ip) if ip.is_loopback() => {}
                Ok(ip) if !ip.is_unspecified() => addresses.push(ip),
                Err(_) if name == "localhost" => {}
                _ => return None,
            }
        }
        Some(addresses)
    }
}

/// Everything except the tables.
pub(crate) fn settings(connection: &mut Connection) -> Result<ServerSettings> {
    let product = super::product(connection)?;
    let sessions = process_list::others(connection)?;
    let mut settings = ServerSettings {
        variables: variables::global(connection)?,
        sessions: accounts_by_host(&sessions),
        replicas: replica_hosts(&sessions),
        ..ServerSettings::default()
    };
    // An agent's account from a manual setup may not read the following, and MySQL may run without performance_schema.
    if let Some(query) = product.persisted_variables() {
        settings.persisted = pairs(connection, query, ["Variable_name", "Value"]).unwrap_or_default();
    }
    settings.runtime_changes = column(connection, product.runtime_changes(), "name").unwrap_or_default();
    let ids = column(connection, product.connected_replicas(), "Server_id").unwrap_or_default();
    settings.replica_ids = ids.iter().filter_map(|id| id.parse().ok()).collect();
    let accounts = users::local_accounts(connection).unwrap_or_default();
    settings.local_accounts = accounts.into_iter().map(|(user, _)| user).collect();
    Ok(settings)
}

/// Everything except `not_crash_safe`. Two listings instead of a join, whose cost on MariaDB is quadratic in the number of tables.
pub(crate) fn risky_tables(connection: &mut Connection) -> Result<RiskyTables> {
    let mut list = |source: &str| -> Result<Vec<(String, String)>> {
        let mut tables = Vec::new();
        for row in connection.rows(&format!(
            "SELECT TABLE_SCHEMA, TABLE_NAME, {source} AND {OF_APPLICATIONS}"
        ))? {
            let schema = row.text(&["TABLE_SCHEMA"])?;
            let name = row.text(&["TABLE_NAME"])?;
            let engine = row.get(&["ENGINE"]).unwrap_or_default().to_owned();
            tables.push((format!("{}.{}", identifier(schema), identifier(name)), engine));
        }
        Ok(tables)
    };
    let keyed = list("1 FROM information_schema.COLUMNS WHERE COLUMN_KEY = 'PRI'")?;
    let keyed: BTreeSet<_> = keyed.into_iter().map(|(table, _)| table).collect();
    let mut risky = RiskyTables::default();
    for (table, engine) in list("ENGINE FROM information_schema.TABLES WHERE TABLE_TYPE = 'BASE TABLE'")? {
        if !STANDARD_ENGINES.contains(&engine.to_ascii_uppercase().as_str()) {
            risky.in_other_engines.push(table.clone());
        }
        if engine == "MEMORY" {
            risky.in_memory.push(table);
        } else if !keyed.contains(&table) {
            risky.keyless.push(table);
        }
    }
    Ok(risky)
}

fn accounts_by_host(sessions: &[Session]) -> BTreeMap<String, String> {
    let mut by_host: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for session in sessions {
        let (host, _) = session.client();
        if !host.is_empty() && !session.is_internal() && session.user != "unauthenticated user" {
            by_host.entry(host).or_default().insert(&session.user);
        }
    }
    let hosts = by_host.into_iter();
    hosts
        .map(|(host, accounts)| (host.to_owned(), Vec::from_iter(accounts).join(",")))
        .collect()
}

fn replica_hosts(sessions: &[Session]) -> Vec<String> {
    let replicas = sessions.iter().filter(|session| session.sends_binlog());
    let hosts: BTreeSet<&str> = replicas.map(|session| session.client().0).collect();
    hosts.into_iter().map(str::to_owned).collect()
}

fn pairs(connection: &mut Connection, query: &str, [key, value]: [&str; 2]) -> Result<BTreeMap<String, String>> {
    let mut pairs = BTreeMap::new();
    for row in connection.rows(query)? {
        let value = row.get(&[value]).unwrap_or_default();
        pairs.insert(row.text(&[key])?.to_owned(), value.to_owned());
    }
    Ok(pairs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_open_unless_it_is_certain_that_it_is_not() {
        let bound = |address: &str| {
            let mut settings = ServerSettings::default();
            settings.variables.insert("bind_address".to_owned(), address.to_owned());
            settings.bound()
        };
        assert_eq!(
            ["", "*", "::", "127.0.0.1,0.0.0.0", "web1"].map(bound),
            [const { None }; 5]
        );
        assert_eq!(bound("localhost"), Some(Vec::new()));
        assert_eq!(bound("::1,192.0.2.11"), Some(vec![[192, 0, 2, 11].into()]));
    }
}
