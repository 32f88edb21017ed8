//! baton's commands as an administrator types them, and what they print.

use std::process::Command;

use serde_json::Value;
use support::server::SOON;
use support::{Ended, wait};

use crate::lab::Lab;

/// What a command has printed, and how it ended.
pub(crate) struct Printed(Ended);

impl Printed {
    /// Both outputs in one line, because baton wraps long ones.
    pub(crate) fn text(&self) -> String {
        let both = format!("{} {}", self.0.stdout, self.0.stderr);
        both.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[track_caller]
    pub(crate) fn exits(self, code: i32) -> Printed {
        Printed(self.0.expect(code))
    }

    #[track_caller]
    pub(crate) fn says(self, words: &str) -> Printed {
        assert!(self.text().contains(words), "\"{words}\" is not in: {}", self.text());
        self
    }

    #[track_caller]
    pub(crate) fn refuses(self, words: &str) -> Printed {
        assert!(self.0.code > 0, "{:#?}", self.0);
        self.says(words)
    }

    #[track_caller]
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.0.stdout).unwrap_or_else(|error| panic!("{error}: {:#?}", self.0))
    }

    /// The arguments of the suggested command that has these words.
    #[track_caller]
    pub(crate) fn suggestion(&self, words: &str) -> &str {
        let mut commands = self
            .0
            .stdout
            .lines()
            .filter_map(|line| line.trim().strip_prefix("baton "));
        let found = commands.find(|arguments| arguments.contains(words));
        found.unwrap_or_else(|| panic!("no command has {words}: {:#?}", self.0))
    }
}

impl Lab {
    /// `baton` on this node. The arguments are quoted as for a shell.
    pub(crate) fn command(&self, node: usize, arguments: &str) -> Command {
        let words = shlex::split(arguments).unwrap();
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        self.call(node).typed_command(&words)
    }

    pub(crate) fn baton(&self, node: usize, arguments: &str) -> Printed {
        let ended = support::run(self.command(node, arguments));
        eprintln!("{:5.1} s  baton {arguments}", ended.took.as_secs_f32());
        Printed(ended)
    }

    /// Repeats a command until it prints these words.
    #[track_caller]
    pub(crate) fn await_printed(&self, node: usize, arguments: &str, words: &str) -> Printed {
        let found = wait::until(words, 3 * SOON, || {
            let printed = Printed(support::run(self.command(node, arguments)));
            if printed.text().contains(words) {
                Ok(printed)
            } else {
                Err(printed.text())
            }
        });
        match found {
            Ok(printed) => printed,
            Err(problem) => panic!("{problem}"),
        }
    }
}
