//! `baton backup`: sets up nightly backups, and shows them. The nodes' services do the work, so no node needs SSH to another.

pub(crate) mod assignment;
mod continuation;
mod copied;
pub(crate) mod destination;
mod input;
mod list;
mod location;
mod names;
mod narration;
mod removal;
mod request;
pub(crate) mod restore;
mod settings;
pub(crate) mod show;
mod source;
mod time;
pub(crate) mod verify;

use std::path::Path;

use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::mysql::backup::{BackupSettings, take};
use crate::mysql::records::backup_state;
use crate::operations::consent::Consent;
use crate::operations::outcome::ChangeReport;
use crate::recorder::Recorder;

#[derive(clap::Subcommand)]
pub(crate) enum Command {
    /// Take a backup now and every night, and archive the binary logs continuously; rerun it to change a setting
    Setup(settings::Options),
    /// Take a backup now, on a healthy replica if there is one
    Now {
        /// Has no effect: this command asks nothing
        #[arg(long = "yes", short = 'y')]
        _yes: bool,
        #[command(flatten)]
        report: ChangeReport,
    },
    /// Restore the last backup and its binary logs into a scratch server, check all tables, and delete the copy
    #[command(visible_alias = "verify")]
    Test {
        #[command(flatten)]
        options: location::Options,
        #[command(flatten)]
        report: ChangeReport,
    },
    /// Stop taking backups and archiving binary logs; the files are kept
    #[command(visible_alias = "stop")]
    Off(Consent),
    /// Take a backup of this node, for its service
    #[command(hide = true)]
    Take,
    /// Verify a backup on this node, for its service
    #[command(hide = true)]
    TestRestore,
}

pub(crate) fn run(
    recorder: &Recorder,
    context: Result<ClusterContext>,
    command: Option<&Command>,
    from: Option<&Path>,
    json: bool,
) -> Result<Health> {
    if let Some(directory) = from {
        return match command {
            None if json => copied::json(directory),
            None => copied::text(directory),
            Some(_) => Err(Error::State(
                "--from lists a directory. To test a copy, put it after the command: baton backup test --from DIRECTORY".to_owned(),
            )),
        };
    }
    match command {
        None if json => show::json(&context?),
        None => show::text(&context?),
        Some(Command::Setup(options)) => settings::set_up(&mut context?, options),
        Some(Command::Now { .. }) => {
            let mut context = context?;
            let settings = require_settings(&context)?;
            if request::is_refused(&context) {
                return Ok(Health::Degraded);
            }
            request::run(&mut context, settings, None)
        }
        Some(Command::Test { options, .. }) => verify::run(recorder, context, options),
        Some(Command::Off(consent)) => settings::turn_off(&context?, *consent),
        Some(Command::Take) => take_here(&context?).map(|()| Health::Fine),
        Some(Command::TestRestore) => verify::scheduled(recorder, context?).map(|()| Health::Fine),
    }
}

fn take_here(context: &ClusterContext) -> Result<()> {
    let settings = require_settings(context)?;
    let root = assignment::prepare_directory(context, &settings)?;
    let assignment = assignment::assignment(context, &settings, &root)?;
    take::take(
        &assignment.ok_or_else(|| Error::State("there is no primary".to_owned()))?,
        settings.request,
    )
}

fn require_settings(context: &ClusterContext) -> Result<BackupSettings> {
    let missing = || Error::State("backups are not set up: baton backup setup /var/backups/baton".to_owned());
    backup_state::settings(&context.configuration, &context.resource.id)?.ok_or_else(missing)
}
