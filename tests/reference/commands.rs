//! docs/commands.md, from the clap definitions.

use clap::{Arg, Command, CommandFactory};

use super::{code_list, table};
use crate::cli::Arguments;

const INTRODUCTION: &str = "# Command reference

Run all commands except `baton serve` as root. `baton COMMAND --help` and `man baton-COMMAND` have the same text.
See also the [exit codes](json.md#exit-codes).
";

pub(super) fn page() -> String {
    let mut baton = Arguments::command();
    baton.build();
    let commands: Vec<&Command> = baton.get_subcommands().filter(|one| !one.is_hide_set()).collect();
    let index_row = |command: &&Command| [format!("[{0}](#baton-{0})", command.get_name()), about(command)];
    let index: Vec<_> = commands.iter().map(index_row).collect();

    let mut page = format!("{INTRODUCTION}{}", table(["Command", "Purpose"], &index));
    page += "\n## Global options\n";
    page += &arguments(&baton, |_| true);
    for command in commands {
        page += &section(command, command.get_name());
        for inner in command.get_subcommands() {
            page += &section(inner, &format!("{} {}", command.get_name(), inner.get_name()));
        }
    }
    page
}

fn section(command: &Command, name: &str) -> String {
    let usage = command.clone().render_usage().to_string();
    let mut text = format!("\n## baton {name}\n\n{}.\n", about(command));
    let aliases = code_list(command.get_visible_aliases());
    if !aliases.is_empty() {
        text += &format!("\nAlias: {aliases}\n");
    }
    text += &format!("\n```text\n{}\n```\n", usage.trim_start_matches("Usage: "));
    text + &arguments(command, |arg| !arg.is_global_set() && arg.get_id() != "help")
}

fn about(command: &Command) -> String {
    command.get_about().unwrap().to_string()
}

/// The table of the visible arguments that `include` accepts; empty if there are none.
fn arguments(command: &Command, include: impl Fn(&Arg) -> bool) -> String {
    let visible = command.get_arguments().filter(|arg| !arg.is_hide_set() && include(arg));
    let rows: Vec<_> = visible.map(|arg| [spellings(arg), description(arg)]).collect();
    if rows.is_empty() {
        return String::new();
    }
    table(["Argument", "Description"], &rows)
}

fn spellings(arg: &Arg) -> String {
    let short = arg.get_short().map(|letter| format!("-{letter}"));
    let aliases = arg.get_visible_aliases().unwrap_or_default();
    let aliases = aliases.iter().map(|alias| format!("--{alias}"));
    code_list(short.into_iter().chain([arg.to_string()]).chain(aliases))
}

fn description(arg: &Arg) -> String {
    let help = arg.get_long_help().or(arg.get_help());
    let help = help.unwrap_or_else(|| panic!("{arg} needs a doc comment"));
    let mut text = help.to_string();
    if !arg.get_action().takes_values() {
        return text;
    }
    let values = code_list(arg.get_possible_values().iter().map(|value| value.get_name()));
    if !values.is_empty() {
        text += &format!(" [values: {values}]");
    }
    if let [default] = arg.get_default_values() {
        text += &format!(" [default: {}]", default.display());
    }
    text
}
