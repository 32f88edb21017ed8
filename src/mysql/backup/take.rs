//! Takes a physical backup of this node's server.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::archive::{Archive, BACKUPS, Backup, create_passage, entries, remove_tree, require_room, set_mode};
use super::archiver::Assignment;
use super::scratch::server::{Runtime, Server, create_for, require_access};
use super::{LONGEST, Position, plan};
use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::mysql::config::{self, Config};
use crate::mysql::dialect::{Family, Product};
use crate::mysql::reseed::{give, local};
use crate::mysql::server::{connect, daemon, datadir};
use crate::mysql::state;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;
use crate::sys::{clock, files};

const ASK: Duration = Duration::from_secs(20);
const CATCH_UP: Duration = Duration::from_secs(600);

/// A backup is written under this name, and renamed when it is complete.
fn partial(root: &Path) -> PathBuf {
    root.join(BACKUPS).join("running.partial")
}

/// Refuses a directory that a rebuild would move, or that the server would take for a schema.
pub(crate) fn require_outside_data(resource: &Resource, directory: &Path) -> Result<()> {
    let (_, config) = config::of(resource, "", LONGEST)?;
    let existing = directory.ancestors().find_map(|path| path.canonicalize().ok());
    let datadir = config.datadir.canonicalize().unwrap_or(config.datadir);
    if existing.is_some_and(|path| path.starts_with(&datadir)) {
        let (directory, datadir) = (directory.display(), datadir.display());
        return Err(Error::State(format!(
            "{directory} is in the data directory {datadir}: choose a directory outside it"
        )));
    }
    Ok(())
}

/// How far the running backup is.
pub(crate) fn percent(assignment: &Assignment) -> Result<u64> {
    let (_, config) = config::of(&assignment.resource, &assignment.own_name, LONGEST)?;
    let copied = give::size(&partial(&assignment.root).join("work/data"));
    Ok((100 * copied / give::size(&config.datadir).max(1)).min(99))
}

/// Deletes what an interrupted backup or deletion has left.
pub(crate) fn remove_partial(root: &Path) -> Result<()> {
    let mut paths = entries(&root.join(BACKUPS))?.into_iter();
    paths.try_for_each(|path| match path.extension() {
        Some(extension) if extension == "partial" => remove_tree(&path),
        _ => Ok(()),
    })
}

pub(crate) fn take(assignment: &Assignment, request: u64) -> Result<()> {
    let (_, config) = config::of(&assignment.resource, &assignment.own_name, LONGEST)?;
    remove_partial(&assignment.root)?;
    let taken = write(&config, assignment, request);
    taken.and(remove_partial(&assignment.root))
}

fn write(config: &Config, assignment: &Assignment, request: u64) -> Result<()> {
    let (root, directory) = (&assignment.root, partial(&assignment.root));
    let size = give::size(&config.datadir);
    require_room(root, size + size / 10)?;
    let before = await_archive_start(config, root)?;
    let server = daemon::product(&daemon::binary(config)?, Deadline::after(ASK))?;
    let work = directory.join("work");
    create_passage(&directory)?;
    create_for(config, &work)?;
    require_access(config, &work)?;
    let runtime = Runtime::create(config, &directory)?;
    local::copy(config, &assignment.own_name, server.family, &work, &runtime.socket())?;
    // The commit times of the transactions in it are rounded down.
    let finished = clock::unix_seconds() + 1;
    let after = connect::local(config, ASK)?.observe()?;
    if before.read_only && after.read_only && after.own_transactions() != before.own_transactions() {
        return Err(Error::State(
            "this replica had local writes during the backup".to_owned(),
        ));
    }
    let before = before.gtids.resume_position();
    let options = local::options(config)?;
    let position = before.followed_by(&position_of(config, server, &work.join("data"), &options, &runtime)?);
    runtime.remove()?;
    // From here on, the server's user can neither read nor change it.
    set_mode(&directory, 0o700)?;
    rename(&work.join("data"), &directory.join("data"))?;
    remove_tree(&work)?;
    let sync = Command::new("sync").args(["-f".to_owned(), directory.display().to_string()]);
    sync.output(Deadline::after(LONGEST))?;
    let backup = Backup {
        bytes: give::size(&directory.join("data")),
        node: assignment.own_name.clone(),
        epoch: assignment.epoch_number(),
        lineage: assignment.lineage(),
        is_abandoned: false,
        directory,
        finished,
        position,
        request,
        server,
        options,
    };
    backup.store()?;
    let name = clock::stamp_of(finished).replace([':', '-'], "");
    rename(&backup.directory, &backup.directory.with_file_name(name))?;
    files::sync_directory(&root.join(BACKUPS)).map_err(|error| Error::file("cannot sync", root, error))
}

/// The archive begins at the primary's position, which a replica must reach first. Returns the server's state then.
fn await_archive_start(config: &Config, root: &Path) -> Result<state::Server> {
    let waiting_for = "this server to reach the beginning of the archived binary logs";
    Deadline::after(CATCH_UP).poll(waiting_for, Duration::from_secs(1), || {
        let archive = Archive::load(root)?;
        let first = plan::chains(&archive.segments).next_back().and_then(<[_]>::first);
        let server = connect::local(config, ASK)?.observe()?;
        let has_reached = first.is_some_and(|first| server.gtids.resume_position().reaches(&first.start));
        Ok(has_reached.then_some(server))
    })
}

/// A clone shows its position only once a server has recovered it.
fn position_of(
    config: &Config,
    server: Product,
    data: &Path,
    options: &[String],
    runtime: &Runtime,
) -> Result<Position> {
    if server.family == Family::MariaDb {
        return Ok(datadir::backup_note(data)?
            .map(|note| note.position)
            .unwrap_or_default());
    }
    let copy = Server {
        config,
        family: server.family,
        data,
        options,
        runtime,
    };
    copy.without_accounts(|connection| {
        connection.run("RESET REPLICA ALL")?;
        let row = connection.row("SELECT @@GLOBAL.gtid_executed AS executed")?;
        Position::parse(row.text(&["executed"])?).map_err(Error::State)
    })
}

fn rename(from: &Path, to: &Path) -> Result<()> {
    std::fs::rename(from, to).map_err(|error| Error::file("cannot create", to, error))
}
