//! Applies archived transactions to a scratch server, through the server's own binlog tool and client.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use super::archive::{Segment, require_room};
use super::events::Events;
use super::plan::{Period, Until};
use super::{LONGEST, Position};
use crate::error::{During, Error, Result};
use crate::mysql::config::Config;
use crate::mysql::config::credentials::{Login, Secret};
use crate::mysql::server::log_events::{Event, MAGIC};
use crate::mysql::server::logged;
use crate::sys::deadline::Deadline;

/// The tools hold all rows of a statement in memory, and the server accepts at most 1 GB. A larger statement is split.
const LARGEST_STATEMENT: usize = 1 << 20;
const REPORT: Duration = Duration::from_millis(500);

pub(super) struct Target<'a> {
    pub(super) config: &'a Config,
    pub(super) socket: &'a Path,
    pub(super) login: &'a Login,
    pub(super) directory: &'a Path,
}

#[derive(Debug, Default)]
pub(crate) struct Replayed {
    pub(crate) transactions: u64,
    /// The last one, and its commit time.
    pub(crate) last: Option<(Position, i64)>,
}

pub(super) fn run(target: &Target<'_>, period: Period<'_>, until: &Until, tell: &dyn Fn(String)) -> Result<Replayed> {
    let server = period.backup.server;
    let mut ends = period
        .segments
        .iter()
        .flat_map(|segment| [&segment.start, &segment.end]);
    ends.try_for_each(|end| require_same_history(&period.backup.position, end))?;
    if period
        .segments
        .last()
        .is_none_or(|last| period.backup.position.reaches(&last.end))
    {
        return Ok(Replayed::default());
    }
    let decoder = logged::program(target.config, logged::binlog_tool(server.family))?.args(["-"]);
    let client = logged::program(target.config, server.client())?
        .args(["--binary-mode", "--max-allowed-packet=1G", "--comments"])
        .args([
            format!("--socket={}", target.socket.display()),
            format!("--user={}", target.login.user),
        ])
        .secret("MYSQL_PWD", target.login.password.as_ref().map_or("", Secret::reveal));
    let mut replayed = Replayed::default();
    let write = |to: &mut dyn Write| {
        let mut report = Deadline::after(Duration::ZERO);
        send(period, until, to, &mut replayed, &mut |percent| {
            if report.expired() {
                report = Deadline::after(REPORT);
                tell(format!("replaying the binary logs: {percent}%"));
                require_room(target.directory, 0)?;
            }
            Ok(())
        })
    };
    let piped = decoder
        .tied()
        .feed_into(&client.tied(), write, Deadline::after(LONGEST));
    piped.during("replaying the binary logs")?;
    Ok(replayed)
}

/// Writes one binary log with the transactions between the backup and `until`.
fn send(
    period: Period<'_>,
    until: &Until,
    to: &mut dyn Write,
    replayed: &mut Replayed,
    progress: &mut dyn FnMut(u64) -> Result<()>,
) -> Result<()> {
    let backed_up = &period.backup.position;
    let segments = period
        .segments
        .iter()
        .filter(|segment| !backed_up.reaches(&segment.end));
    let is_after = |segment: &&Segment| match until {
        Until::Time(time) => segment.since > *time,
        Until::Gtid(gtid) => segment.start.reaches(gtid),
        Until::Latest => false,
    };
    let total: u64 = segments.clone().filter(|it| !is_after(it)).map(|it| it.bytes).sum();
    let mut write = |bytes: &[u8]| {
        to.write_all(bytes)
            .map_err(|error| Error::os("writing to the binlog tool", error))
    };
    let (mut done, mut statement, mut is_wanted) = (0, Statement::default(), false);
    write(&MAGIC)?;
    for segment in segments {
        let mut events = Events::open(segment)?;
        write(events.description.bytes())?;
        while let Some(event) = events.next()? {
            if let Some(gtid) = event.gtid() {
                require_same_history(backed_up, &gtid)?;
                is_wanted = !backed_up.reaches(&gtid);
                // A session may have set its timestamp to the future.
                if is_wanted && stops(until, &gtid, event.commit_time().min(segment.until)) {
                    return Ok(());
                }
                if is_wanted {
                    replayed.transactions += 1;
                    replayed.last = Some((gtid, event.commit_time()));
                }
            }
            if is_wanted {
                statement.pass(event, &mut write)?;
            }
            progress((100 * (done + events.offset) / total.max(1)).min(100))?;
        }
        done += segment.bytes;
    }
    Ok(())
}

/// After a promotion that lost transactions, MariaDB gives their sequence numbers to others.
fn require_same_history(backed_up: &Position, logged: &Position) -> Result<()> {
    for own in backed_up.list.iter() {
        let mut rivals = logged
            .list
            .iter()
            .filter(|it| (it.domain, it.sequence) == (own.domain, own.sequence));
        if let Some(rival) = rivals.find(|it| it.server != own.server) {
            return Err(Error::State(format!(
                "the backup ends with transaction {own}, but the binary logs have {rival} in its place: name another node's \
                 directory with --from, or a time before this backup"
            )));
        }
    }
    Ok(())
}

fn stops(until: &Until, gtid: &Position, committed: i64) -> bool {
    match until {
        Until::Time(time) => committed >= *time,
        Until::Gtid(wanted) => gtid == wanted,
        Until::Latest => false,
    }
}

/// The row events of the current statement.
#[derive(Default)]
struct Statement {
    table_maps: Vec<u8>,
    bytes: usize,
}

impl Statement {
    fn pass(&mut self, mut event: Event, write: &mut dyn FnMut(&[u8]) -> Result<()>) -> Result<()> {
        if event.table_name().is_some() {
            self.table_maps.extend(event.bytes());
        } else if event.row_change().is_some() {
            self.bytes += event.bytes().len();
            if event.ends_statement() {
                *self = Statement::default();
            } else if self.bytes > LARGEST_STATEMENT {
                self.bytes = 0;
                event.end_statement();
                return write(&[event.bytes(), &self.table_maps].concat());
            }
        }
        write(event.bytes())
    }
}
