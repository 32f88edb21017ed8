//! Lists and loads the pages of the local server's buffer pool, through InnoDB's own dump file.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::time::Duration;

use super::pages::Pages;
use crate::error::{Error, Result};
use crate::mysql::config::Config;
use crate::mysql::connection::Connection;
use crate::mysql::dialect::{self, Family, probe};
use crate::mysql::server::{connect, daemon};
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::files;
use crate::sys::signals::SignalGuard;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The status of a load has its time in whole seconds, so two loads may end with the same text.
const STATUS_RESOLUTION: Duration = Duration::from_secs(1);
const SETTINGS: &str = "SELECT COALESCE(@@innodb_data_home_dir, '') AS home, @@innodb_buffer_pool_filename AS file, \
    @@innodb_page_size AS page_size, @@innodb_buffer_pool_size AS size, @@innodb_io_capacity AS io_capacity";

pub(super) struct Tablespace {
    pub(super) id: u64,
    pub(super) pages: u64,
}

pub(super) struct Pool<'a> {
    config: &'a Config,
    pub(super) session: Connection,
    dump_file: PathBuf,
    pub(super) page_size: u64,
    pub(super) capacity: usize,
    /// A busy MySQL server loads only so many pages per second.
    throttle: Option<u64>,
    pub(super) tablespaces: BTreeMap<String, Tablespace>,
    deadline: Deadline,
}

impl<'a> Pool<'a> {
    pub(super) fn open(config: &'a Config, deadline: Deadline) -> Result<Pool<'a>> {
        let mut session = connect::local_connection(config, deadline.remaining())?;
        probe::prepare(&mut session)?;
        let (settings, family) = (session.row(SETTINGS)?, dialect::product(&mut session)?.family);
        let page_size = settings.number(&["page_size"])?;
        Ok(Pool {
            dump_file: config
                .datadir
                .join(settings.text(&["home"])?)
                .join(settings.text(&["file"])?),
            capacity: (settings.number(&["size"])? / page_size.max(1)) as usize,
            throttle: (family == Family::MySql).then_some(settings.number(&["io_capacity"])?),
            tablespaces: tablespaces(&mut session, family)?,
            config,
            session,
            page_size,
            deadline,
        })
    }

    /// A load that is in progress, as after a start, delays this.
    pub(super) fn cached(&mut self) -> Result<Pages> {
        let (path, deadline) = (self.dump_file.clone(), self.deadline);
        let modified = || path.symlink_metadata().and_then(|file| file.modified()).ok();
        let before = modified();
        self.with_at_least("innodb_buffer_pool_dump_pct", 100, |pool| {
            pool.session.run("SET GLOBAL innodb_buffer_pool_dump_now = ON")?;
            deadline.poll("InnoDB's list of cached pages", POLL_INTERVAL, || {
                Ok(modified().filter(|now| Some(*now) != before))
            })
        })?;
        let file = files::open_regular(&path).map_err(|error| Error::file("cannot read", &path, error))?;
        let names = BTreeMap::from_iter(self.tablespaces.iter().map(|(name, it)| (it.id.to_string(), name)));
        let mut pages = Pages::default();
        for line in BufReader::new(file).lines().map_while(std::io::Result::ok) {
            if let Some((id, page)) = line.split_once(',')
                && let (Some(name), Ok(page)) = (names.get(id), page.parse())
            {
                pages.insert(name, page);
            }
        }
        Ok(pages)
    }

    /// Loads these tablespace IDs and page numbers. Returns false if the deadline came first.
    pub(super) fn load(&mut self, pages: &[(u64, u64)]) -> Result<bool> {
        let lines = String::from_iter(pages.iter().map(|(id, page)| format!("{id},{page}\n")));
        // The directory belongs to the server's user, so root must not write there.
        let write = Command::new("dd").args([format!("of={}", self.dump_file.display())]);
        write
            .under(&daemon::account(self.config)?)
            .output_with(lines.as_bytes(), Deadline::after(self.config.write_timeout))?;
        let (before, deadline) = (self.load_status()?, self.deadline);
        self.session.run("SET GLOBAL innodb_buffer_pool_load_now = ON")?;
        let ambiguous = Deadline::after(STATUS_RESOLUTION);
        let ended = deadline.poll("the load", POLL_INTERVAL, || {
            let status = self.load_status()?;
            Ok((!status.starts_with("Load") && (status != before || ambiguous.expired())).then_some(status))
        });
        match ended {
            Ok(status) if status.contains("completed") => Ok(true),
            Ok(status) => Err(Error::State(format!("InnoDB did not load the pages: {status}"))),
            Err(Error::Timeout { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Runs `work` while the server may load this many pages per second.
    pub(super) fn unthrottled<T>(&mut self, rate: u64, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.throttle.is_none_or(|throttle| throttle >= rate) {
            return work(self);
        }
        self.with_at_least("innodb_io_capacity_max", rate, |pool| {
            pool.with_at_least("innodb_io_capacity", rate, work)
        })
    }

    fn with_at_least<T>(&mut self, variable: &str, value: u64, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let _guard = SignalGuard::new()?;
        let former = self
            .session
            .row(&format!("SELECT @@{variable} AS value"))?
            .number(&["value"])?;
        self.session
            .run(format!("SET GLOBAL {variable} = {}", value.max(former)))?;
        let result = work(self);
        self.session
            .run(format!("SET GLOBAL {variable} = {former}"))
            .and(result)
    }

    fn load_status(&mut self) -> Result<String> {
        let row = self
            .session
            .row("SHOW GLOBAL STATUS LIKE 'Innodb_buffer_pool_load_status'")?;
        Ok(row.text(&["Value"])?.to_owned())
    }
}

/// Without undo logs and temporary tables, which have different contents on each node.
fn tablespaces(session: &mut Connection, family: Family) -> Result<BTreeMap<String, Tablespace>> {
    let query = match family {
        // MariaDB lists only the tablespaces that it has opened. It checks page numbers itself.
        Family::MariaDb => {
            "SELECT IF(SPACE = 0, 'innodb_system', NAME) AS name, SPACE AS id, ~0 AS pages \
            FROM information_schema.INNODB_SYS_TABLES"
        }
        Family::MySql => {
            "SELECT NAME AS name, SPACE AS id, FILE_SIZE DIV IF(ZIP_PAGE_SIZE > 0, ZIP_PAGE_SIZE, PAGE_SIZE) AS pages \
            FROM information_schema.INNODB_TABLESPACES WHERE SPACE_TYPE IN ('Single', 'General') AND FILE_SIZE > 0"
        }
    };
    let mut found = BTreeMap::new();
    for row in session.rows(query)? {
        let (id, pages) = (row.number(&["id"])?, row.number(&["pages"])?);
        found.insert(row.text(&["name"])?.to_owned(), Tablespace { id, pages });
    }
    Ok(found)
}
