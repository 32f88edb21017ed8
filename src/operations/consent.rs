//! `--yes` and `--dry-run`.

use super::outcome::ChangeReport;
use crate::error::Result;
use crate::health::Health;
use crate::output;
use crate::recorder::Recorder;

#[derive(Clone, Copy, Default, clap::Args)]
pub(crate) struct Consent {
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// Show what would happen without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    _report: ChangeReport,
}

impl Consent {
    /// For a step of a plan that was confirmed as a whole.
    pub(crate) fn given() -> Consent {
        Consent {
            yes: true,
            ..Consent::default()
        }
    }

    /// Asks for confirmation. Returns the command's result if it must end here: after a refusal, and in every dry run.
    pub(crate) fn declined(self, recorder: &Recorder, question: &str) -> Result<Option<Health>> {
        if self.dry_run {
            return Ok(Some(end_dry_run()));
        }
        Ok((!recorder.confirm(question, self.yes)?).then_some(Health::Degraded))
    }

    /// For a command that continues on another node.
    pub(crate) fn arguments<'a>(self) -> impl Iterator<Item = &'a str> {
        [self.yes.then_some("--yes"), self.dry_run.then_some("--dry-run")]
            .into_iter()
            .flatten()
    }
}

pub(crate) fn end_dry_run() -> Health {
    output::say("This was a dry run. Nothing was changed.");
    Health::Fine
}
