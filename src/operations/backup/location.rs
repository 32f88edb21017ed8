//! Where a restore finds the backups, and where it builds its scratch server. It also works on a machine without a cluster.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::cluster::configuration::Resource;
use crate::context::{ClusterContext, PATIENT};
use crate::error::{Error, Result};
use crate::health::Health;
use crate::mysql::backup::archive::Archive;
use crate::mysql::backup::scratch::Scratch;
use crate::mysql::backup::{BackupReport, shared};
use crate::output;
use crate::remote;
use crate::sys::clock;
use crate::sys::deadline::Deadline;

/// How long the archive may take to receive the last commits.
const CATCH_UP: Duration = Duration::from_secs(15);
const STEP: Duration = Duration::from_millis(200);

#[derive(clap::Args)]
#[group(skip)]
pub(crate) struct Options {
    /// A backup directory or a copy of one; needs no cluster [default: the cluster's, on the node that has the backup]
    #[arg(long, value_name = "DIRECTORY", value_parser = |path: &str| std::path::absolute(path))]
    from: Option<PathBuf>,
    /// A new or empty directory for the scratch server [default: beside the backups]
    #[arg(long, value_name = "DIRECTORY", value_parser = |path: &str| std::path::absolute(path))]
    into: Option<PathBuf>,
}

pub(super) struct Location<'a> {
    options: &'a Options,
    pub(super) context: Option<ClusterContext>,
    pub(super) directory: PathBuf,
    /// The cluster is archiving to this directory.
    is_live: bool,
}

impl<'a> Location<'a> {
    pub(super) fn find(context: Result<ClusterContext>, options: &'a Options) -> Result<Location<'a>> {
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
            .and_then(|it| shared::settings(&it.configuration, &it.resource.id).ok()?);
        Ok(Location {
            is_live: settings.is_some_and(|settings| settings.directory == directory),
            options,
            context,
            directory,
        })
    }

    /// The archives of all nodes that this one can see, once they have what committed before this call.
    pub(super) fn archives(&self) -> Result<Vec<Archive>> {
        let own = self.context.as_ref().map(|it| self.directory.join(&it.resource.id));
        let roots = Archive::roots_in(&own.filter(|path| path.is_dir()).unwrap_or(self.directory.clone()))?;
        let (now, deadline) = (clock::unix_seconds(), Deadline::after(CATCH_UP));
        let is_archiving = self.is_live && self.context.as_ref().is_some_and(|it| it.last_primary().is_some());
        loop {
            let archives = roots
                .iter()
                .map(|root| Archive::load(root))
                .collect::<Result<Vec<_>>>()?;
            let until = archives
                .iter()
                .filter_map(|it| it.segments.last())
                .map(|last| last.until)
                .max();
            if !is_archiving || until.is_none_or(|until| until > now) || deadline.expired() {
                return Ok(archives);
            }
            deadline.pause(STEP);
        }
    }

    pub(super) fn scratch(&self, name: &str) -> Result<Scratch> {
        let standalone = Resource::default();
        let resource = self.context.as_ref().map_or(&standalone, |it| &it.resource);
        let node = self
            .context
            .as_ref()
            .map_or_else(clock::host_name, |it| it.own_name.clone());
        let default = self.directory.join(format!("{name}-{node}"));
        Scratch::at(resource, self.options.into.as_deref().unwrap_or(&default))
    }

    /// The command that runs `client` on the primary. The cluster is asked again, because a restore can take hours.
    pub(super) fn on_primary(&self, client: &str) -> String {
        let Some(context) = &self.context else {
            return client.to_owned();
        };
        let now = ClusterContext::find(Some(&context.resource.id), PATIENT);
        match now.ok().and_then(|now| now.last_primary()) {
            Some(primary) if primary == context.own_name => client.to_owned(),
            Some(primary) => format!("ssh {primary} {client}"),
            None => format!("ssh PRIMARY {client}"),
        }
    }

    /// The other nodes' reports, unless the administrator has named a directory on this one.
    pub(super) fn others(&self) -> Result<Vec<(String, BackupReport)>> {
        let Some(context) = self
            .context
            .as_ref()
            .filter(|it| self.options.from.is_none() && it.cluster.is_ok())
        else {
            return Ok(Vec::new());
        };
        let mut reports = shared::reports(&context.tools, &context.resource.id)?;
        reports.remove(&context.own_name);
        Ok(reports.into_iter().collect())
    }

    /// Runs the command on the node that has the backup.
    pub(super) fn continue_on(&self, node: &str, command: &[&str]) -> Result<Health> {
        output::say(&format!("The backup is on {node}: continuing there."));
        let mut arguments: Vec<String> = command.iter().map(|word| (*word).to_owned()).collect();
        arguments.push(format!("--from={}", self.directory.display()));
        arguments.extend(
            self.options
                .into
                .iter()
                .map(|into| format!("--into={}", into.display())),
        );
        arguments.extend(self.context.iter().map(|it| format!("--resource={}", it.resource.id)));
        remote::interactive(node, &arguments.iter().map(String::as_str).collect::<Vec<_>>())
    }

    /// The options that lead another command on this node to the same place.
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

pub(super) fn quoted(path: &Path) -> String {
    shlex::try_quote(&path.to_string_lossy())
        .unwrap_or_default()
        .into_owned()
}
