//! Clients outside the cluster that insert into both nodes, and remember each row whose commit succeeded.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use mysql::prelude::Queryable;
use mysql::{Conn, OptsBuilder, SslOpts};

use super::*;

const CLIENTS_PER_NODE: usize = 2;
const PAUSE: Duration = Duration::from_millis(30);

#[derive(Default)]
struct Shared {
    /// Each begins with the name of its node.
    committed: Mutex<BTreeSet<String>>,
    is_over: AtomicBool,
}

pub(super) struct Writers {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

pub(super) fn connect(host: &str) -> mysql::Result<Conn> {
    let limit = Some(Duration::from_secs(3));
    let tls = SslOpts::default().with_danger_accept_invalid_certs(true);
    let options = OptsBuilder::new()
        .ip_or_hostname(Some(host))
        .user(Some("app"))
        .pass(Some("app"))
        .db_name(Some("shop"))
        .ssl_opts(tls.with_danger_skip_domain_validation(true))
        .prefer_socket(false);
    Conn::new(options.tcp_connect_timeout(limit).read_timeout(limit))
}

fn write(shared: &Shared, host: &str, name: &str) {
    let mut connection = None;
    for number in (0_u64..).take_while(|_| !shared.is_over.load(Ordering::Relaxed)) {
        let token = format!("{name}-{number}");
        connection = connection.or_else(|| connect(host).ok());
        let insert = format!("INSERT INTO sales (token) VALUES ('{token}')");
        match connection.as_mut().map(|connection| connection.query_drop(insert)) {
            Some(Ok(())) => drop(shared.committed.lock().unwrap().insert(token)),
            _ => {
                connection = None;
                std::thread::sleep(10 * PAUSE);
            }
        }
        std::thread::sleep(PAUSE);
    }
}

impl Writers {
    pub(super) fn start(nodes: &Nodes) -> Writers {
        let (shared, mut threads) = (Arc::new(Shared::default()), Vec::new());
        for node in BOTH {
            for client in 0..CLIENTS_PER_NODE {
                let (shared, host) = (Arc::clone(&shared), address(nodes, node));
                threads.push(std::thread::spawn(move || {
                    write(&shared, &host, &format!("{node}-{client}"))
                }));
            }
        }
        Writers { shared, threads }
    }

    pub(super) fn committed(&self) -> BTreeSet<String> {
        self.shared.committed.lock().unwrap().clone()
    }

    pub(super) fn count(&self, node: &str) -> usize {
        let committed = self.shared.committed.lock().unwrap();
        committed.iter().filter(|token| token.starts_with(node)).count()
    }

    pub(super) fn await_commits(&self, node: &str) {
        let goal = self.count(node) + 20;
        support::eventually(&format!("commits on {node}"), PATIENCE, || {
            (self.count(node) >= goal).then_some(())
        });
    }

    pub(super) fn stop(&mut self) {
        self.shared.is_over.store(true, Ordering::Relaxed);
        self.threads.drain(..).for_each(|thread| thread.join().unwrap());
    }
}

impl Drop for Writers {
    fn drop(&mut self) {
        self.stop();
    }
}
