//! `baton backup setup` and `baton backup off`.

use std::path::PathBuf;

use super::location::quoted;
use super::{input, request, show};
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::keys;
use crate::mysql::backup::archive::Archive;
use crate::mysql::backup::{BackupSettings, directory, plan, take};
use crate::mysql::records::backup_state;
use crate::operations::consent::{Consent, end_dry_run};
use crate::output::{self, Colour};
use crate::sys::{clock, random};

const DEFAULT_MINUTE: u16 = 2 * 60 + 30;
const DEFAULT_DAYS: u16 = 7;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The directory, on every node. It may be a shared file system
    #[arg(value_parser = |path: &str| std::path::absolute(path))]
    directory: PathBuf,
    /// Local time of the nightly backup [default: 02:30]
    #[arg(long, value_name = "HH:MM", value_parser = input::minute_of_day)]
    at: Option<u16>,
    /// How far back a restore must be possible [default: 7]
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u16).range(1..=3660))]
    keep_days: Option<u16>,
    /// Time between two test restores on a replica; 0 for none [default: 24]
    #[arg(long, value_name = "HOURS")]
    verify_hours: Option<u16>,
    /// A shell command that copies $BATON_DIRECTORY off-site; every node runs it every 15 minutes. '' removes it
    #[arg(long, value_name = "COMMAND")]
    ship: Option<String>,
    #[command(flatten)]
    consent: Consent,
}

pub(super) fn set_up(context: &mut ClusterContext, options: &Options) -> Result<Health> {
    if !context.topology().has_replication() {
        return Err(Error::State(
            "backups need a replicated cluster, and this is a single server".to_owned(),
        ));
    }
    if request::is_refused(context) {
        return Ok(Health::Degraded);
    }
    take::require_outside_data(&context.resource, &options.directory)?;
    if let Err(error) = directory::create_passage(directory::nearest_existing(&options.directory)) {
        context.recorder.say_error(&format!("Nothing was changed: {error}"));
        return Ok(Health::Degraded);
    }
    let previous = backup_state::settings(&context.configuration, &context.resource.id).unwrap_or_else(|error| {
        output::say_wrapped("", &format!("Replacing the previous settings: {error}."));
        None
    });
    let settings = options.applied_to(previous.clone().map_or_else(first_settings, Ok)?);
    show::print_schedule(&settings);
    if let Some(previous) = previous
        .as_ref()
        .filter(|previous| settings.keep_days < previous.keep_days)
    {
        output::say(&format!("The retention was {} days until now.", previous.keep_days));
    }
    let oldest = oldest_backup(context, &settings);
    let losses = losses(previous.as_ref(), &settings, oldest, clock::unix_seconds());
    for loss in &losses {
        output::say_painted(Colour::Yellow, loss);
    }
    if options.consent.dry_run {
        return Ok(end_dry_run());
    }
    if !losses.is_empty() && !context.recorder.confirm("Continue?", options.consent.yes)? {
        return Ok(Health::Degraded);
    }
    if let Err(error) = directory::create_passage(&options.directory) {
        context.recorder.say_error(&format!("Nothing was changed: {error}"));
        return Ok(Health::Degraded);
    }
    let fallback = previous.filter(|previous| previous.directory != options.directory);
    request::run(context, settings, fallback)
}

impl Options {
    fn applied_to(&self, settings: BackupSettings) -> BackupSettings {
        let ship = self.ship.clone().or(settings.ship);
        BackupSettings {
            directory: self.directory.clone(),
            minute_of_day: self.at.unwrap_or(settings.minute_of_day),
            keep_days: self.keep_days.unwrap_or(settings.keep_days),
            verify_hours: self.verify_hours.or(settings.verify_hours),
            ship: ship.filter(|command| !command.trim().is_empty()),
            revision: settings.revision + 1,
            ..settings
        }
    }
}

fn first_settings() -> Result<BackupSettings> {
    Ok(BackupSettings {
        id: random::hex::<8>()?,
        minute_of_day: DEFAULT_MINUTE,
        keep_days: DEFAULT_DAYS,
        ..BackupSettings::default()
    })
}

/// The time of the oldest backup in this node's directory or in another node's report. While backups are off, there are no reports.
fn oldest_backup(context: &ClusterContext, settings: &BackupSettings) -> Option<i64> {
    let root = settings.directory.join(&context.resource.id).join(&context.own_name);
    let own = Archive::load(&root).unwrap_or_default();
    let reports = backup_state::reports(&context.tools, &context.resource.id).unwrap_or_default();
    let others = reports.values().filter_map(|report| report.oldest_backup);
    others.chain(own.backups.first().map(|backup| backup.finished)).min()
}

/// Warnings about what is lost with the new settings.
fn losses(
    previous: Option<&BackupSettings>,
    new: &BackupSettings,
    oldest_backup: Option<i64>,
    now: i64,
) -> Vec<String> {
    let mut losses = Vec::new();
    let horizon = plan::horizon(now, new.keep_days);
    let is_shorter =
        previous.is_none_or(|previous| new.keep_days < previous.keep_days && new.directory == previous.directory);
    if let Some(oldest) = oldest_backup.filter(|oldest| is_shorter && *oldest < horizon) {
        losses.push(format!(
            "There are backups back to {}. With this retention they EXPIRE, and moments before {} will not be restorable. To keep \
             them, use a larger --keep-days.",
            clock::exact(oldest),
            clock::exact(horizon)
        ));
    }
    let Some(previous) = previous else { return losses };
    if previous.directory != new.directory && oldest_backup.is_some() {
        losses.push(format!(
            "The backups in {} are not moved, and no longer expire. A restore of their period will need --from.",
            previous.directory.display()
        ));
    }
    if previous.ship.is_some() && new.ship.is_none() {
        losses.push("Shipping ENDS: the off-site copy will not be updated any more.".to_owned());
    }
    losses
}

pub(super) fn turn_off(context: &ClusterContext, consent: Consent) -> Result<Health> {
    let settings = super::require_settings(context)?;
    let directory = settings.directory.display();
    let shipping = if settings.ship.is_some() {
        ", and shipping ends"
    } else {
        ""
    };
    output::say_wrapped(
        "",
        &format!(
            "Later changes will not be restorable{shipping}. The files in {directory} are kept, and no longer expire. The settings \
             are deleted. To resume with the same ones:"
        ),
    );
    output::say(&format!("    {}", output::printable(&setup_command(&settings))));
    if let Some(health) = consent.declined(&context.recorder, "Stop the backups?")? {
        return Ok(health);
    }
    let name = keys::BACKUP_SETTINGS.name(&context.resource.id);
    context.change().set_own_option(&name, None)?;
    output::say("Backups are stopped.");
    Ok(Health::Fine)
}

fn setup_command(settings: &BackupSettings) -> String {
    let mut command = format!(
        "baton backup setup {} --at {} --keep-days {}",
        quoted(&settings.directory),
        show::time_of_backup(settings),
        settings.keep_days
    );
    if let Some(hours) = settings.verify_hours {
        command += &format!(" --verify-hours {hours}");
    }
    if let Some(ship) = &settings.ship {
        command += &format!(" --ship {}", shlex::try_quote(ship).unwrap_or_default());
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_shorter_retention_makes_backups_expire() {
        const DAY: i64 = 24 * 3600;
        let keeping = |keep_days| BackupSettings {
            keep_days,
            ..BackupSettings::default()
        };
        for (previous, new, age_in_days, expires) in [
            (Some(30), 7, 20, true),
            (None, 7, 20, true),
            (Some(30), 7, 3, false),
            (Some(7), 7, 8, false),
            (Some(7), 30, 40, false),
        ] {
            let previous = previous.map(keeping);
            let found = losses(previous.as_ref(), &keeping(new), Some(0), age_in_days * DAY);
            assert_eq!(found.len(), usize::from(expires), "{previous:?} to {new}: {found:?}");
        }
    }
}
