//! Lets the local server's clients finish what they are doing, and closes their connections.
//!
//! A connection that is younger than [`OBSERVATION`] probably serves one request, and its client closes it. An older one belongs to
//! a pool, and is reset between two transactions. A reset, unlike `KILL`, cannot confirm an interrupted commit.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::cluster::configuration::Resource;
use crate::error::Result;
use crate::mysql::config;
use crate::mysql::server::connect;
use crate::mysql::server::connection::Connection;
use crate::mysql::server::dialect::sessions::{self, Activity, REFRESH};
use crate::mysql::server::dialect::variables;
use crate::sys::deadline::Deadline;
use crate::sys::sockets::{self, Client};

const OBSERVATION: Duration = Duration::from_secs(1);
const ANSWER: Duration = Duration::from_secs(1);
const STEP: Duration = Duration::from_millis(10);

pub(crate) struct Drain {
    connection: Connection,
    pub(crate) port: u16,
    pooled: BTreeSet<Client>,
}

/// Why a connection is still open.
#[derive(Debug, Clone, PartialEq, Eq)]
enum State {
    /// Its client is expected to close it.
    Request,
    /// A pooled connection whose work is awaited; none before the first look.
    Working(Option<Activity>),
    /// It has finished that work and begun more. Waiting for a client that never rests would only lengthen the pause.
    Restless,
}

impl Drain {
    /// Finds out which connections are pooled. Clients notice nothing of this.
    pub(crate) fn prepare(resource: &Resource, own_name: &str) -> Result<Drain> {
        let config = config::of(resource, own_name, ANSWER)?.1;
        let mut connection = connect::local_connection(&config, ANSWER)?;
        let port = variables::port(&mut connection)?;
        let port = u16::try_from(port).unwrap_or_default();
        let pooled = sockets::clients_of_port(port)?;
        // Fails early without the privilege.
        sessions::list(&mut connection)?;
        Deadline::after(OBSERVATION).pause(OBSERVATION);
        Ok(Drain {
            connection,
            port,
            pooled,
        })
    }

    /// Ends the connections that exist now, except those of replicas. Returns how many were still awaited at the deadline.
    pub(crate) fn run(&mut self, deadline: Deadline) -> Result<usize> {
        let mut open = BTreeMap::new();
        for client in sockets::clients_of_port(self.port)? {
            let is_pooled = self.pooled.contains(&client);
            open.insert(
                client,
                if is_pooled {
                    State::Working(None)
                } else {
                    State::Request
                },
            );
        }
        let awaited = |open: &BTreeMap<Client, State>| open.values().filter(|state| **state != State::Restless).count();
        let mut sessions = Vec::new();
        let mut next_look = Deadline::after(Duration::ZERO);
        loop {
            if next_look.expired() {
                sessions = sessions::list(&mut self.connection)?;
                self.reset(&update(&mut open, &sessions));
                next_look = Deadline::after(REFRESH);
            }
            if awaited(&open) == 0 || deadline.expired() {
                break;
            }
            deadline.pause(STEP);
            let now = sockets::clients_of_port(self.port)?;
            open.retain(|client, _| now.contains(client));
        }
        // Through a proxy, they would get error 1290 after the demotion. Another program may use the port at another address.
        let ports: BTreeSet<_> = sessions.iter().map(|(port, _)| *port).collect();
        open.retain(|client, _| ports.contains(&client.port));
        self.reset(&open.keys().copied().collect());
        Ok(awaited(&open))
    }

    /// Where the kernel cannot do this, the demotion closes them.
    fn reset(&self, clients: &BTreeSet<Client>) {
        let _ = sockets::destroy_clients(clients);
    }

    /// A demotion also ends this session.
    pub(crate) fn is_demoted(&mut self) -> bool {
        variables::is_read_only(&mut self.connection).unwrap_or(true)
    }
}

/// Takes a look at the sessions into account. Removes the connections to reset now, and returns them. Only its port identifies a
/// session's connection, so two hosts may be confused: then the busier session counts.
fn update(open: &mut BTreeMap<Client, State>, sessions: &[(u16, Activity)]) -> BTreeSet<Client> {
    let mut by_port: BTreeMap<u16, &Activity> = BTreeMap::new();
    for (port, activity) in sessions {
        let known = by_port.entry(*port).or_insert(activity);
        if **known == Activity::Idle || *activity == Activity::Replication {
            *known = activity;
        }
    }
    let mut idle = BTreeSet::new();
    open.retain(|client, state| {
        match (by_port.get(&client.port), &*state) {
            (Some(Activity::Replication), _) => return false,
            (_, State::Request) => {}
            (None, _) => return false,
            (Some(Activity::Idle), _) => {
                idle.insert(*client);
                return false;
            }
            (Some(now), State::Working(Some(before))) if has_moved_on(before, now) => *state = State::Restless,
            (Some(now), State::Working(_)) => *state = State::Working(Some((*now).clone())),
            (Some(_), State::Restless) => {}
        }
        true
    });
    idle
}

fn has_moved_on(before: &Activity, now: &Activity) -> bool {
    // The server does not always show which transaction a session has, or whether InnoDB knows of it.
    let unidentified = Activity::Transaction {
        started: None,
        id: None,
    };
    if *before == unidentified || *now == unidentified {
        return false;
    }
    match (before, now) {
        // That statement may have opened it.
        (Activity::Statement(_), Activity::Transaction { .. }) => false,
        // It may have written for the first time.
        (Activity::Transaction { started, id: None }, Activity::Transaction { started: now, .. }) => {
            now.is_some() && started != now
        }
        (Activity::Transaction { id, .. }, Activity::Transaction { id: now, .. }) => id != now,
        _ => before != now,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT: Client = Client {
        server_port: 3306,
        ip: std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST),
        port: 40000,
    };

    fn transaction(started: &str, id: Option<u64>) -> Activity {
        let started = Some(started.to_owned());
        Activity::Transaction { started, id }
    }

    /// What has become of a connection after these looks.
    fn after(state: State, looks: &[Activity]) -> &'static str {
        let mut open = BTreeMap::from([(CLIENT, state)]);
        for activity in looks {
            if !update(&mut open, &[(CLIENT.port, activity.clone())]).is_empty() {
                return "reset";
            }
        }
        match open.get(&CLIENT) {
            Some(State::Restless) => "not awaited",
            Some(_) => "awaited",
            None => "left alone",
        }
    }

    #[test]
    fn a_pooled_connection_is_awaited_for_one_transaction_and_reset_when_idle() {
        let statement = |text: &str| Activity::Statement(text.to_owned());
        let reading = transaction("10:00", None);
        let writing = transaction("10:00", Some(7));
        let without_start = |id| Activity::Transaction { started: None, id };
        for (looks, expected) in [
            (vec![Activity::Idle], "reset"),
            (vec![statement("a"), statement("a")], "awaited"),
            (vec![statement("a"), statement("b")], "not awaited"),
            (
                vec![statement("a"), reading.clone(), writing.clone(), writing.clone()],
                "awaited",
            ),
            (vec![writing.clone(), Activity::Idle], "reset"),
            (vec![writing.clone(), transaction("10:00", Some(8))], "not awaited"),
            (vec![writing.clone(), reading.clone()], "not awaited"),
            (vec![reading.clone(), transaction("10:01", None)], "not awaited"),
            (
                vec![
                    reading.clone(),
                    without_start(None),
                    without_start(Some(7)),
                    writing.clone(),
                ],
                "awaited",
            ),
            (vec![writing.clone(), without_start(None), statement("a")], "awaited"),
            (vec![writing.clone(), without_start(Some(8))], "not awaited"),
            (vec![writing, reading, Activity::Idle], "reset"),
        ] {
            assert_eq!(after(State::Working(None), &looks), expected, "{looks:?}");
        }
    }

    #[test]
    fn a_request_is_awaited_between_its_statements_and_a_replica_is_never_reset() {
        assert_eq!(after(State::Request, &[Activity::Idle]), "awaited");
        assert_eq!(after(State::Request, &[Activity::Replication]), "left alone");
        for sessions in [
            [Activity::Idle, Activity::Replication],
            [Activity::Replication, Activity::Idle],
        ] {
            let mut open = BTreeMap::from([(CLIENT, State::Working(None))]);
            assert!(update(&mut open, &sessions.map(|session| (CLIENT.port, session))).is_empty() && open.is_empty());
        }
    }
}
