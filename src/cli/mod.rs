//! What an administrator types: `baton COMMAND`. One file for each command; they may use every agent, and no agent uses them.

mod doctor;
mod explain;
mod generate;
mod history;
mod report;
mod status;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

use crate::context::{self, ClusterContext, LOOK, PATIENT};
use crate::error::{Error, Result};
use crate::health::Health;
use crate::operations::{loss, rebuild, repair, standby, switchover, tune};
use crate::output::{self, Consent};
use crate::redact;
use crate::setup;
pub(crate) use generate::main as generate;

#[derive(Parser)]
#[command(
    name = "baton",
    version,
    about = "Passes the write role of a replicated MySQL or MariaDB server between nodes under Pacemaker",
    after_help = "Exit codes: 0 fine or done, 1 degraded or refused, 2 critical or failed half-way, 3 unknown or wrong arguments.",
    disable_help_subcommand = true
)]
struct Arguments {
    /// The database resource, if the cluster has several
    #[arg(long, global = true, value_name = "NAME")]
    resource: Option<String>,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Make a cluster of servers, of which one may have data
    Setup(setup::Options),
    /// Take part in a `baton setup` that cannot log in here; reads its token from stdin
    Join {
        /// Where it waits
        node: String,
    },
    /// Make one machine more a node of the cluster
    Add(setup::Addition),
    /// Take a node out of the cluster
    Remove {
        #[arg(required_unless_present = "all")]
        node: Option<String>,
        /// End the cluster: the distribution's servers go on, with plain replication
        #[arg(long, conflicts_with = "node")]
        all: bool,
        #[command(flatten)]
        consent: Consent,
    },
    /// Whether the database is fine, and whether a failover now would lose anything
    Status {
        /// Print one JSON document
        #[arg(long)]
        json: bool,
        /// Look again every second, until Ctrl-C
        #[arg(long, conflicts_with = "json")]
        watch: bool,
    },
    /// Why a node is not promoted, does not follow or is quarantined, and what to do
    Explain {
        node: Option<String>,
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// The last failovers and switchovers: why, whether anything was lost, and how long each phase took
    History {
        /// How many
        #[arg(default_value_t = 5)]
        count: usize,
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// What would go wrong in a bad night, each with its cure
    Doctor(doctor::Options),
    /// One archive for a person who helps: logs, configuration and state of all nodes, without secrets
    Report(report::Options),
    /// Make another node the primary
    Switchover {
        /// The new primary; the best one if none is named
        node: Option<String>,
        /// Only say what would happen
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        consent: Consent,
    },
    /// Stop the server of a node, for an upgrade or a reboot; another node takes over first
    Pause {
        node: String,
        #[command(flatten)]
        consent: Consent,
    },
    /// Start the server of a paused node, and wait until it works
    Resume {
        node: String,
        /// It never asks: for scripts that pass this to every command
        #[arg(long, short)]
        yes: bool,
    },
    /// Restart the servers one after the other, for changed settings
    Restart {
        /// Only this one
        node: Option<String>,
        #[command(flatten)]
        consent: Consent,
    },
    /// Write the current replication defaults for this node's server; your own settings stay
    Tune,
    /// Replace the data of a node by a copy of another one's, while that goes on
    Rebuild(rebuild::Options),
    /// Fix a duplicate key, errant transactions that changed no row, or unreadable state
    Repair {
        node: String,
        #[command(flatten)]
        consent: Consent,
    },
    /// Promote a node although nothing proves that it has everything, because another one is lost for good
    AcceptLoss {
        /// The lost node, in place of typing its name when asked
        #[arg(long, value_name = "NODE")]
        lost: Option<String>,
    },
    /// Vouch for a lost node being off, where no device can switch it off
    ConfirmOff {
        node: String,
        #[command(flatten)]
        consent: Consent,
    },
    /// Hand the primary over, as this node shuts down
    #[command(hide = true)]
    Handover,
    /// What `setup` has each node do
    #[command(hide = true)]
    CarryOut,
}

/// Runs the command that these arguments name.
pub(crate) fn main(arguments: &[String]) -> ExitCode {
    let words = std::iter::once("baton").chain(arguments.iter().map(String::as_str));
    let redact = |message: String| redact::redact_arguments(&message, arguments);
    let health = match Arguments::try_parse_from(words) {
        Ok(arguments) => run(&arguments).unwrap_or_else(|error| {
            eprintln!("baton: {}", output::printable(&redact(error.to_string())));
            if context::has_changed() {
                Health::Critical
            } else {
                Health::Unknown
            }
        }),
        Err(error) if error.use_stderr() => {
            eprint!("{}", redact(error.to_string()));
            Health::Unknown
        }
        // Help and version are an answer, and go to stdout.
        Err(answer) => {
            let _ = answer.print();
            Health::Fine
        }
    };
    ExitCode::from(health as u8)
}

fn run(arguments: &Arguments) -> Result<Health> {
    if !nix::unistd::geteuid().is_root() {
        return Err(Error::State(
            "only root may read the cluster's passwords: sudo baton ...".to_owned(),
        ));
    }
    // Typed in the data directory, the agent would take our `mariadbd --version` for a server that starts there. A report is written
    // where it was asked for.
    if !matches!(arguments.command, Command::Report(_)) {
        nix::unistd::chdir("/").map_err(|errno| Error::os("leaving the working directory", errno))?;
    }
    let limit = match arguments.command {
        Command::Status { .. } | Command::Explain { .. } | Command::History { .. } => LOOK,
        _ => PATIENT,
    };
    let context = || ClusterContext::find(arguments.resource.as_deref(), limit);
    match &arguments.command {
        Command::Setup(options) => setup::run(options),
        Command::Join { node } => setup::join(node),
        Command::CarryOut => setup::task(),
        Command::Add(addition) => setup::add(&context()?, addition),
        Command::Remove { node, consent, .. } => setup::remove(&mut context()?, node.as_deref(), consent.yes),
        Command::Status { json, watch: false } => status::run(&context()?, *json),
        Command::Status { watch: true, .. } => status::watch(context),
        Command::Explain { node, json } => explain::run(&context()?, node.as_deref(), *json),
        Command::History { count, json } => history::run(&context()?, *count, *json),
        Command::Doctor(options) => doctor::run(context, *options),
        Command::Report(options) => report::run(&context()?, options),
        Command::Switchover { node, dry_run, consent } => {
            switchover::run(&mut context()?, node.as_deref(), *dry_run, consent.yes)
        }
        Command::Pause { node, consent } => standby::pause(&mut context()?, node, consent.yes),
        Command::Resume { node, .. } => standby::resume(&mut context()?, node),
        Command::Restart { node, consent } => standby::restart(&mut context()?, node.as_deref(), consent.yes),
        Command::Tune => tune::run(&context()?),
        Command::Repair { node, consent } => repair::run(&context()?, node, consent.yes),
        Command::Rebuild(options) => rebuild::run(&mut context()?, options),
        Command::AcceptLoss { lost } => loss::accept(&mut context()?, lost.as_deref()),
        Command::ConfirmOff { node, consent } => loss::confirm_off(&mut context()?, node, consent.yes),
        Command::Handover => standby::handover(limit),
    }
}
