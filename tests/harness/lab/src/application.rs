//! Clients that do not retry, for planned moves: some connect for each request, and some keep their connection like a pool.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};

use mysql::Conn;
use mysql::prelude::Queryable;
use support::wait::{self, scaled};

use crate::Result;
use crate::screen::pause;
use crate::sql::{Account, Endpoint};

const PER_REQUEST: u32 = 4;
const POOLED: u32 = 2;
/// Above the identities of the counting clients.
const FIRST_IDENTITY: u32 = 4_100_000_000;
/// Inside each transaction, and between two requests.
const THINKING: Duration = Duration::from_millis(40);
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Experience {
    errors: Vec<String>,
    longest: Duration,
}

/// Runs `action`, which moves the primary once, while the clients work. Fails if a per-request client had an error, or a pooled one
/// more than a broken connection. Returns the longest request.
pub fn during(endpoint: &Endpoint, action: impl FnOnce() -> Result<()>) -> Result<Duration> {
    let stop = AtomicBool::new(false);
    let served = AtomicU32::new(0);
    let await_requests = || {
        let wanted = served.load(Ordering::SeqCst) + 10 * (PER_REQUEST + POOLED);
        wait::until("requests", TIMEOUT, || match served.load(Ordering::SeqCst) >= wanted {
            true => Ok(()),
            false => Err("too few succeed".to_owned()),
        })
    };
    let (outcome, clients) = std::thread::scope(|scope| {
        let stop = &stop;
        let served = &served;
        let start = |number| scope.spawn(move || work(endpoint, number, stop, served));
        let threads = Vec::from_iter((0..PER_REQUEST + POOLED).map(start));
        let outcome = await_requests().and_then(|()| action()).and_then(|()| await_requests());
        stop.store(true, Ordering::SeqCst);
        (outcome, Vec::from_iter(threads.into_iter().map(|thread| thread.join())))
    });
    outcome?;
    let mut longest = Duration::ZERO;
    for (client, number) in clients.into_iter().zip(0..) {
        let Experience { errors, longest: own } = client.map_err(|_| "a client panicked")?;
        let (kind, allowed) = if number < PER_REQUEST {
            ("per-request", 0)
        } else {
            ("pooled", 1)
        };
        if errors.len() > allowed || errors.iter().any(|error| error.contains("1290")) {
            return Err(format!("a {kind} client had these errors: {}", errors.join("; ")));
        }
        longest = longest.max(own);
    }
    Ok(longest)
}

fn work(endpoint: &Endpoint, number: u32, stop: &AtomicBool, served: &AtomicU32) -> Experience {
    let mut experience = Experience::default();
    let mut pool = None;
    while !stop.load(Ordering::SeqCst) {
        let began = Instant::now();
        match request(endpoint, pool.take(), FIRST_IDENTITY + number) {
            Ok(connection) => {
                served.fetch_add(1, Ordering::SeqCst);
                pool = (number >= PER_REQUEST).then_some(connection);
            }
            Err(error) => experience.errors.push(error.to_string()),
        }
        experience.longest = experience.longest.max(began.elapsed());
        pause(THINKING);
    }
    experience
}

fn request(endpoint: &Endpoint, pooled: Option<Conn>, identity: u32) -> mysql::Result<Conn> {
    let mut connection = pooled.map_or_else(|| endpoint.connect(Account::App, scaled(TIMEOUT)), Ok)?;
    connection.query_drop("BEGIN")?;
    let row = format!("({identity}, FLOOR(RAND() * 1e18))");
    connection.query_drop(format!("INSERT INTO writes (writer, number) VALUES {row}"))?;
    pause(THINKING);
    connection.query_drop("COMMIT")?;
    Ok(connection)
}
