//! Removes a crashed MySQL primary's unreplicated transactions from its binary log, so that crash recovery rolls them back.
//!
//! InnoDB may have committed one of them, for example after a `KILL`. It stores a GTID atomically with each commit, so that GTID
//! is in `gtid_executed` after the recovery, and the comparison with the primary quarantines this node.

use std::collections::BTreeMap;
use std::path::Path;

use super::resource::Resource;
use crate::cluster::key::state_directory;
use crate::error::{Error, Result};
use crate::mysql::server::log_events::{self, Tail};
use crate::mysql::server::{binlog_copy, log_files};
use crate::mysql::state::{Epoch, Record};
use crate::ocf::log;
use crate::sys::deadline::Deadline;
use crate::sys::{clock, files};

/// The file with `server_uuid`. Without it the server generates a new one, and so never reuses the removed GTIDs, which a backup
/// or another replica may have.
const UUID_FILE: &str = "auto.cnf";

/// `epoch` must descend from this node's by proven promotions. Each step can be repeated after an interruption.
pub(super) fn binlog(resource: &Resource<'_>, record: &Record, epoch: &Epoch, deadline: Deadline) -> Result<()> {
    let mut logs = log_files::list(Path::new(&record.binlog_base))?;
    let Some(last) = logs.pop() else { return Ok(()) };
    let Some(Tail {
        offset,
        gtids,
        is_whole_file,
        mut doubt,
    }) = log_events::tail(&last, &epoch.position, deadline)?
    else {
        return Ok(());
    };
    let promoted_at = record
        .epoch
        .as_ref()
        .and_then(|own| clock::unix_seconds_of(&own.opened_at));
    for log in logs.iter().chain([&last]) {
        if log_events::startup_time(log, deadline)? > promoted_at {
            doubt = Some("the server has been restarted since its promotion");
        }
    }
    if let Some(previous) = logs.last().filter(|_| is_whole_file)
        && log_events::tail(previous, &epoch.position, deadline)?.is_some()
    {
        doubt = Some("they begin in an earlier file");
    }
    if record.was_shutting_down || record.generation != epoch.generation {
        doubt = Some("clients may have seen them committed");
    }
    if let Some(doubt) = doubt {
        return Err(Error::State(format!(
            "cannot roll back the transactions {gtids}, because {doubt}"
        )));
    }
    let starts = BTreeMap::from([(last.clone(), offset)]);
    let place = binlog_copy::copy_transactions(&state_directory(&resource.context.instance), record, &starts)?;
    log::warning(&format!(
        "removing the unreplicated transactions {gtids} from the binary log: a copy is in {}; read it with mysqlbinlog",
        place.display()
    ));
    resource.remember(|record| record.truncated = gtids)?;
    files::remove(&resource.config.datadir.join(UUID_FILE))?;
    files::sync_directory(&resource.config.datadir)
        .and_then(|()| files::truncate(&last, offset))
        .map_err(|error| Error::file("cannot truncate", &last, error))
}
