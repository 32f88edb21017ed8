//! Where a restore finds the backups, and where it builds its scratch server. It also works on a machine without a cluster.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::cluster::configuration::Resource;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::health::backups::Reports;
use crate::mysql::backup::archive::{self, Archive};
use crate::mysql::backup::scratch::Scratch;
use crate::mysql::backup::{Position, archiver};
use crate::mysql::records::backup_state;
use crate::mysql::records::work::{self, WorkGuard, WorkKind};
use crate::operations::journal::{self, CommandJournal, CommandRecord, Intent, Subject};
use crate::output;
use crate::recorder::Recorder;
use crate::remote;
use crate::sys::clock;
use crate::sys::deadline::Deadline;
use crate::sys::files::Lock;

/// How long the archive may make no progress toward the last commits.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(15);
/// A copy of a running archive may read a segment this long before its description.
const COPY_SKEW_SECONDS: i64 = 60;
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(clap::Args, Default)]
#[group(skip)]
pub(crate) struct Options {
    /// A backup directory or a copy of one; needs no cluster [default: the cluster's, on the node that has the backup]
    #[arg(long, value_name = "DIRECTORY", value_parser = |path: &str| std::path::absolute(path))]
    from: Option<PathBuf>,
    /// A new or empty directory for the scratch server [default: beside the backups, or else in /var/lib/baton-work]
    #[arg(long, value_name = "DIRECTORY", value_parser = |path: &str| std::path::absolute(path))]
    into: Option<PathBuf>,
    /// Start from this backup, as `baton backup` names it [default: the newest that fits]
    #[arg(long, value_name = "NAME", value_parser = super::input::backup)]
    pub(super) backup: Option<i64>,
    /// An option for the scratch server, such as innodb_buffer_pool_size=16G; repeatable
    #[arg(long, value_name = "NAME=VALUE")]
    server_option: Vec<String>,
}

pub(super) struct Location<'a> {
    pub(super) recorder: &'a Recorder,
    pub(super) options: &'a Options,
    pub(super) context: Option<ClusterContext>,
    pub(super) directory: PathBuf,
    /// The cluster is archiving to this directory.
    pub(super) is_live: bool,
    _retention: Lock,
}

impl<'a> Location<'a> {
    pub(super) fn find(
        recorder: &'a Recorder,
        context: Result<ClusterContext>,
        options: &'a Options,
    ) -> Result<Location<'a>> {
        let (context, directory) = match (context, &options.from) {
            (context, Some(from)) => (context.ok(), from.clone()),
            (Ok(context), None) => {
                let settings = super::require_settings(&context);
                let hint = |error| Error::State(format!("{error}. For earlier backups, add --from DIRECTORY"));
                (Some(context), settings.map_err(hint)?.directory)
            }
            (Err(error), None) => {
                return Err(Error::State(format!(
                    "{error}. Without a cluster, add --from DIRECTORY"
                )));
            }
        };
        let settings = context
            .as_ref()
            .and_then(|context| backup_state::settings(&context.configuration, &context.resource.id).ok()?);
        Ok(Location {
            is_live: settings.is_some_and(|settings| settings.directory == directory),
            _retention: archive::suspend_retention()?,
            recorder,
            options,
            context,
            directory,
        })
    }

    /// Loads every node's archive that is visible here, after waiting until the transactions committed before this call are archived. If
    /// some are still missing, also returns a sentence that says how many.
    pub(super) fn archives(&self) -> Result<(Vec<Archive>, Option<String>)> {
        let own = self
            .context
            .as_ref()
            .map(|context| self.directory.join(&context.resource.id));
        let roots = Archive::roots_in(&own.filter(|path| path.is_dir()).unwrap_or(self.directory.clone()))?;
        let load = || roots.iter().map(|root| Archive::load(root)).collect::<Result<Vec<_>>>();
        let now = clock::unix_seconds();
        let mut archives = load()?;
        let Some(context) = self.context.as_ref().filter(|_| self.is_live && !roots.is_empty()) else {
            let shortfall = shortfall_of_copy(&archives);
            return Ok((archives, shortfall));
        };
        let goal = context
            .last_primary()
            .and_then(|node| archiver::position_of(&context.resource, &node).ok());
        let mut deadline = Deadline::after(CATCH_UP_TIMEOUT);
        loop {
            let (until, end) = end_of(&archives);
            let ends = format!("The archive ends at {}", clock::exact(until));
            let shortfall = match goal.as_ref().map(|goal| goal.count_beyond(&end)) {
                None => format!("{ends}. No primary answers, so later commits may be missing."),
                Some(0) if until > now || deadline.expired() => return Ok((archives, None)),
                Some(count) => format!("{ends}, and the primary is {count} transactions ahead: see baton backup."),
            };
            if goal.is_none() || deadline.expired() {
                return Ok((archives, Some(shortfall)));
            }
            deadline.pause(POLL_INTERVAL);
            archives = load()?;
            if end_of(&archives).1 != end && goal.as_ref().is_some_and(|goal| !end.reaches(goal)) {
                deadline = Deadline::after(CATCH_UP_TIMEOUT);
            }
        }
    }

    pub(super) fn node(&self) -> String {
        self.context
            .as_ref()
            .map_or_else(clock::host_name, |context| context.own_name.clone())
    }

    /// Publishes the running work to the cluster. Returns `None` outside a cluster.
    pub(super) fn begin_work(&self, kind: WorkKind) -> Option<WorkGuard> {
        let context = self.context.as_ref()?;
        Some(work::begin(&context.resource.id, &context.own_name, kind))
    }

    pub(super) fn begin_journal(&self, intent: Intent<'_>) -> CommandJournal {
        match &self.context {
            Some(context) => CommandJournal::begin(context, intent),
            None => CommandJournal::unrecorded(),
        }
    }

    /// The record of the last command with this subject, if that was interrupted.
    pub(super) fn interrupted(&self, subject: Subject<'_>) -> Result<Option<CommandRecord>> {
        match &self.context {
            Some(context) => journal::interrupted_about(context, subject),
            None => Ok(None),
        }
    }

    /// A `baton restore` command for a shell on this node, for the same backups and the same scratch directory.
    pub(super) fn command_line(&self, options: &[String]) -> String {
        let mut words = vec!["restore"];
        for option in options {
            // A value that begins with a hyphen would pass for an option.
            words.extend(option.splitn(if option.contains("=-") { 1 } else { 2 }, '='));
        }
        let command = match &self.context {
            Some(context) => context.command_line(&words),
            None => format!("baton {}", shlex::try_join(words).unwrap_or_default()),
        };
        command + &self.typed()
    }

    /// The backup reports of all nodes. Empty unless this is the cluster's backup directory, which the reports describe.
    pub(super) fn reports(&self) -> Result<Reports> {
        match self
            .context
            .as_ref()
            .filter(|context| self.is_live && context.cluster.is_ok())
        {
            Some(context) => backup_state::reports(&context.tools, &context.resource.id),
            None => Ok(Reports::new()),
        }
    }

    pub(super) fn scratch(&self, name: &str) -> Result<Scratch> {
        let standalone = Resource::default();
        let resource = self.context.as_ref().map_or(&standalone, |context| &context.resource);
        let mut scratch = match &self.options.into {
            Some(directory) => Scratch::at(resource, directory)?,
            None => Scratch::beside(resource, &self.directory, &format!("{name}-{}", self.node()))?,
        };
        for option in &self.options.server_option {
            scratch.overrides.push(format!("--{}", option.trim_start_matches('-')));
        }
        Ok(scratch)
    }

    /// The other nodes' reports, unless the administrator has named a directory on this one.
    pub(super) fn others(&self) -> Result<Reports> {
        if self.options.from.is_some() {
            return Ok(Reports::new());
        }
        let mut reports = self.reports()?;
        reports.remove(&self.node());
        Ok(reports)
    }

    pub(super) fn is_default(&self) -> bool {
        self.options.into.is_none()
    }

    /// The options that choose the backup, and how it is replayed.
    pub(super) fn source_arguments(&self) -> Vec<String> {
        let mut arguments = Vec::new();
        if let Some(backup) = self.options.backup {
            arguments.push(format!("--backup={}", archive::name_of(backup)));
        }
        for option in &self.options.server_option {
            arguments.push(format!("--server-option={option}"));
        }
        arguments
    }

    /// Runs the command on another node, with the same options.
    pub(super) fn continue_on(&self, node: &str, mut arguments: Vec<String>) -> Result<Health> {
        output::say(&format!("Continuing on {node}."));
        arguments.extend(self.remote_arguments());
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        remote::interactive(self.recorder, node, &arguments)
    }

    /// The options for a command on another node. They keep that node from forwarding the command again.
    pub(super) fn remote_arguments(&self) -> Vec<String> {
        let mut arguments = self.source_arguments();
        arguments.push(format!("--from={}", self.directory.display()));
        arguments.extend(
            self.options
                .into
                .iter()
                .map(|into| format!("--into={}", into.display())),
        );
        arguments.extend(
            self.context
                .iter()
                .map(|context| format!("--resource={}", context.resource.id)),
        );
        arguments
    }

    /// The `--from` and `--into` options that another command on this node needs to use the same directories.
    pub(super) fn typed(&self) -> String {
        let from = self
            .options
            .from
            .iter()
            .filter(|_| !self.is_live)
            .map(|path| ("from", path));
        let options = from.chain(self.options.into.iter().map(|path| ("into", path)));
        options
            .map(|(name, path)| format!(" --{name} {}", quoted(path)))
            .collect()
    }
}

/// The time and the position at which the longest archive ends.
fn end_of(archives: &[Archive]) -> (i64, Position) {
    let last = archives
        .iter()
        .filter_map(|archive| archive.segments.last())
        .max_by_key(|segment| segment.until);
    last.map(|segment| (segment.until, segment.end.clone()))
        .unwrap_or_default()
}

fn shortfall_of_copy(archives: &[Archive]) -> Option<String> {
    let Some(described) = archives
        .iter()
        .filter_map(|archive| archive.described_end.as_ref())
        .max_by_key(|end| end.until)
    else {
        return Some("This directory has no binary logs.".to_owned());
    };
    let (until, end) = end_of(archives);
    let missing = described.end.count_beyond(&end);
    let is_skew = described.until - until <= COPY_SKEW_SECONDS && end != described.start;
    (missing > 0 && !is_skew).then(|| {
        let until = clock::exact(until);
        let expected = clock::exact(described.until);
        format!("This copy of the archive ends at {until}, and lacks {missing} transactions up to {expected}.")
    })
}

pub(super) fn quoted(path: &Path) -> String {
    shlex::try_quote(&path.to_string_lossy())
        .unwrap_or_default()
        .into_owned()
}
