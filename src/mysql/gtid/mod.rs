//! Global transaction ids: the positions of servers, and their comparison. One file per family; the rest of the agent uses the
//! types of this file.
//!
//! What belongs to the other family than the server's own is always empty, so that no question depends on the family.

mod intervals;
pub(crate) mod mariadb;
pub(crate) mod mysql;

use std::fmt;

use serde::{Deserialize, Serialize};

use mariadb::GtidList;
use mysql::GtidSet;

/// A position in the history of transactions: MariaDB's list or MySQL's set, written as that server prints it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Position {
    pub(crate) list: GtidList,
    pub(crate) set: GtidSet,
}

impl Position {
    /// Reads either form: every GTID of MySQL has a colon, none of MariaDB has.
    pub(crate) fn parse(text: &str) -> Result<Position, String> {
        if text.contains(':') {
            GtidSet::parse(text).map(Position::from)
        } else {
            GtidList::parse(text).map(Position::from)
        }
    }

    /// How many transactions this position is ahead of `other`. On MariaDB only the sequence numbers of each domain count.
    pub(crate) fn count_beyond(&self, other: &Position) -> u64 {
        self.list.count_beyond(&other.list) + self.set.subtract(&other.set).len()
    }

    pub(crate) fn reaches(&self, other: &Position) -> bool {
        other.count_beyond(self) == 0
    }

    pub(crate) fn union(&self, other: &Position) -> Position {
        Position {
            list: self.list.iter().chain(other.list.iter()).collect(),
            set: self.set.union(&other.set),
        }
    }

    /// The position after these later transactions. Unlike a union, it has one MariaDB GTID for each domain.
    pub(crate) fn followed_by(&self, later: &Position) -> Position {
        Position {
            list: self.list.followed_by(&later.list),
            set: self.set.union(&later.set),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.list.is_empty() && self.set.is_empty()
    }
}

impl From<GtidList> for Position {
    fn from(list: GtidList) -> Position {
        let set = GtidSet::default();
        Position { list, set }
    }
}

impl From<GtidSet> for Position {
    fn from(set: GtidSet) -> Position {
        let list = GtidList::default();
        Position { list, set }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.list, self.set)
    }
}

impl TryFrom<String> for Position {
    type Error = String;

    fn try_from(text: String) -> Result<Position, String> {
        Position::parse(&text)
    }
}

impl From<Position> for String {
    fn from(position: Position) -> String {
        position.to_string()
    }
}

/// The transactions that one server has executed and received. Nodes report it to each other.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct GtidState {
    pub(crate) mariadb: mariadb::GtidState,
    pub(crate) mysql: mysql::GtidState,
}

impl From<mariadb::GtidState> for GtidState {
    fn from(mariadb: mariadb::GtidState) -> GtidState {
        let mysql = mysql::GtidState::default();
        GtidState { mariadb, mysql }
    }
}

impl From<mysql::GtidState> for GtidState {
    fn from(mysql: mysql::GtidState) -> GtidState {
        let mariadb = mariadb::GtidState::default();
        GtidState { mariadb, mysql }
    }
}

impl GtidState {
    /// The same server, if it is known that `primary` had executed `position` before it wrote anything. A MySQL server shows all
    /// of that by itself.
    pub(crate) fn knowing(&self, primary: u32, position: &Position) -> GtidState {
        GtidState {
            mariadb: self.mariadb.knowing(primary, &position.list),
            mysql: self.mysql.clone(),
        }
    }

    /// Counts what is in the binary log as executed. On MariaDB it is counted already.
    pub(crate) fn add(&mut self, logged: &Position) {
        self.mysql.executed = self.mysql.executed.union(&logged.set);
    }

    /// Transactions that this server has received and not executed yet.
    pub(crate) fn pending(&self) -> Position {
        Position {
            list: self.mariadb.pending(),
            set: self.mysql.pending(),
        }
    }

    /// What `other` has and this server has not executed.
    pub(crate) fn lacks(&self, other: &GtidState) -> Position {
        Position {
            list: self.mariadb.lacks(&other.mariadb),
            set: self.mysql.lacks(&other.mysql),
        }
    }

    /// The same server without what it received and has not executed.
    pub(crate) fn executed(&self) -> GtidState {
        GtidState {
            mariadb: self.mariadb.executed(),
            mysql: self.mysql.executed(),
        }
    }

    /// Whether everything up to a position was executed here.
    pub(crate) fn covers(&self, position: &Position) -> bool {
        self.mariadb.covers(&position.list) && self.mysql.covers(&position.set)
    }

    /// The transactions that were written on the server with this id (MariaDB) or uuid (MySQL).
    pub(crate) fn written_by(&self, id: u32, uuid: &str) -> Position {
        Position {
            list: self.mariadb.written_by(id),
            set: self.mysql.executed.written_by(uuid),
        }
    }

    /// Whether this server, which has this id and uuid, has executed all of its own transactions that `other` has received.
    pub(crate) fn has_own(&self, other: &GtidState, id: u32, uuid: &str) -> bool {
        self.mariadb.has_own(&other.mariadb, id) && self.mysql.has_own(&other.mysql, uuid)
    }

    /// The same server without its own transactions beyond a position: those that somebody wrote on a replica.
    pub(crate) fn without_own(&self, id: u32, uuid: &str, known: &Position) -> GtidState {
        GtidState {
            mariadb: self.mariadb.without_own(id, &known.list),
            mysql: self.mysql.without_own(uuid, &known.set),
        }
    }

    /// The shortest form with the same meaning, for other nodes: what is executed need not be among what was received.
    pub(crate) fn in_short(&self) -> GtidState {
        let mut short = self.clone();
        short.mysql.received = self.mysql.pending();
        short
    }

    /// Whether everything up to a position was received here, executed or not.
    pub(crate) fn has_received(&self, position: &Position) -> bool {
        self.mariadb.has_received(&position.list) && self.mysql.has_received(&position.set)
    }

    /// Whether both servers have transactions that the other one can never get: they diverged.
    pub(crate) fn conflicts(&self, other: &GtidState) -> bool {
        self.mariadb.conflicts(&other.mariadb) || self.mysql.conflicts(&other.mysql)
    }

    /// How many transactions `primary` has executed that this server has not.
    pub(crate) fn distance_to(&self, primary: &GtidState) -> u64 {
        primary.resume_position().count_beyond(&self.resume_position())
    }

    /// The position from which this server goes on replicating: what it applied or wrote.
    pub(crate) fn resume_position(&self) -> Position {
        Position {
            list: self.mariadb.resume_position(),
            set: self.mysql.executed.clone(),
        }
    }

    /// The position from which the server would go on by itself. On MariaDB its own transactions are not part of it.
    pub(crate) fn applied(&self) -> Position {
        Position {
            list: self.mariadb.applied.clone(),
            set: self.mysql.executed.clone(),
        }
    }

    /// The receiver's position, including what was executed since.
    pub(crate) fn received(&self) -> Position {
        Position {
            list: self.mariadb.received.clone(),
            set: self.mysql.received.clone(),
        }
    }

    pub(crate) fn is_received_empty(&self) -> bool {
        self.mariadb.received.is_empty() && self.mysql.received.is_empty()
    }
}

#[cfg(test)]
mod tests;
