//! The options with which this node's server would start. The server of a node that needs a rebuild often does not run.

use std::time::Duration;

use crate::error::Result;
use crate::mysql::config::Config;
use crate::mysql::server::daemon;
use crate::sys::deadline::Deadline;

const TIMEOUT: Duration = Duration::from_secs(60);

/// The name of an option, with underscores and without `loose_`, and its value.
pub(super) type Setting = (String, String);

/// In the order in which the server reads them. They may contain passwords.
pub(super) struct Options(pub(super) Vec<Setting>);

impl Options {
    /// # Errors
    /// When the server cannot read its option files.
    pub(super) fn read(config: &Config) -> Result<Options> {
        let printed = daemon::configured_options(config, Deadline::after(TIMEOUT))?;
        Ok(Options::parse(&printed))
    }

    /// `printed`: in the form ` --name=value --name`.
    pub(super) fn parse(printed: &str) -> Options {
        let mut settings = Vec::new();
        for option in printed.replace('\n', " ").split(" --").skip(1) {
            let (name, value) = option.split_once('=').unwrap_or((option, ""));
            let name = name.trim().replace('-', "_");
            settings.push((name.trim_start_matches("loose_").to_owned(), value.trim().to_owned()));
        }
        Options(settings)
    }

    /// The value that takes effect; none if the option is not set, or has no value.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let (_, value) = self.0.iter().rfind(|(known, _)| known == name)?;
        Some(value.as_str()).filter(|value| !value.is_empty())
    }
}
