//! `baton config`: shows and changes the parameters of the database resource.

pub(crate) mod check;
mod plan;

use super::consent::{Consent, end_dry_run};
use super::outcome::{ChangeReport, CommandResult, Details, Parameter};
use crate::cluster::cib_patch::{self, Edits};
use crate::cluster::configuration::Resource;
use crate::code::Code;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::mysql::admin::parameters::startup_settings;
use crate::output;
use crate::redact::REDACTED;
use crate::xml::Element;

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    report: ChangeReport,
}

#[derive(clap::Subcommand)]
enum Command {
    /// List all parameters, or describe one
    #[command(alias = "get")]
    Show {
        /// The parameter to describe
        name: Option<String>,
        #[command(flatten)]
        report: ChangeReport,
    },
    /// Validate new values, and then set them together
    Set {
        /// Such as max_lag=30s
        #[arg(required = true, value_name = "NAME=VALUE")]
        assignments: Vec<String>,
        #[command(flatten)]
        consent: Consent,
    },
    /// Return parameters to the agent's defaults, which may differ from what setup chose
    #[command(alias = "unset")]
    Reset {
        /// The parameters to reset
        #[arg(required = true, value_name = "NAME")]
        names: Vec<String>,
        #[command(flatten)]
        consent: Consent,
    },
}

pub(crate) fn run(context: &mut ClusterContext, options: &Options) -> Result<CommandResult> {
    let resource = &context.resource;
    let (edits, consent) = match &options.command {
        None => return show(resource, None),
        Some(Command::Show { name, .. }) => return show(resource, name.as_deref()),
        Some(Command::Set { assignments, consent }) => (plan::set(resource, assignments)?, consent),
        Some(Command::Reset { names, consent }) => (plan::reset(resource, names)?, consent),
    };
    change(context, &edits, *consent)
}

fn show(resource: &Resource, wanted: Option<&str>) -> Result<CommandResult> {
    let agent = plan::agent(resource);
    let wanted = wanted.map(|name| plan::find(resource, name)).transpose()?;
    let mut list = Vec::new();
    for param in agent.params {
        let value = printable(resource, param.name).or_else(|| printable(resource, param.alias?));
        list.push(Parameter {
            name: param.name.to_owned(),
            value,
            default: Some(param.default),
        });
    }
    for name in resource
        .parameters
        .keys()
        .filter(|name| !agent.params.iter().any(|param| param.is_named(name)))
    {
        list.push(Parameter {
            name: name.clone(),
            value: printable(resource, name),
            default: None,
        });
    }
    list.retain(|setting| wanted.is_none_or(|param| param.name == setting.name));
    list.sort_by(|a, b| a.name.cmp(&b.name));
    let mut rows = vec![["PARAMETER", "SOURCE", "VALUE"].map(str::to_owned).to_vec()];
    for parameter in &list {
        let (source, value) = match (parameter.value.as_deref(), parameter.default) {
            (_, None) => ("unknown", "has no effect"),
            (Some(value), _) => ("set", value),
            (None, Some(default)) => ("default", default),
        };
        rows.push([parameter.name.as_str(), source, value].map(str::to_owned).to_vec());
    }
    output::table(&rows);
    if let Some(param) = wanted {
        let metadata = Element::parse(agent.metadata).map_err(Error::State)?;
        let entry = metadata
            .items("parameters")
            .iter()
            .find(|element| element.text("name") == param.name);
        output::say("");
        output::say_wrapped(
            "",
            entry.and_then(|entry| entry.content("longdesc")).unwrap_or_default(),
        );
    }
    let details = Details {
        parameters: Some(list),
        ..Details::default()
    };
    Ok(CommandResult {
        state: Health::Fine,
        details,
    })
}

/// The configured value. An unknown name may be a mistyped one for a password.
fn printable(resource: &Resource, name: &str) -> Option<String> {
    let value = resource.parameters.get(name)?;
    let is_public = plan::find(resource, name).is_ok_and(|param| param.name != plan::PASSWORD);
    Some(if is_public { value } else { REDACTED }.to_owned())
}

fn change(context: &mut ClusterContext, edits: &Edits, consent: Consent) -> Result<CommandResult> {
    context.require_quorum()?;
    let old = context.resource.clone();
    let new = plan::apply(&context.resource, edits);
    let members = context.overview().map(|overview| overview.members).unwrap_or_default();
    let is_running = !old.is_disabled()
        || !context.running_nodes().is_empty()
        || members.iter().any(|member| member.transition().is_some());
    let needs_restart = is_running && startup_settings(&old).ok() != Some(startup_settings(&new)?);
    let is_restart_pending = members.iter().any(|member| member.has(Code::RestartNeeded));
    let details = Details {
        restart_needed: Some(needs_restart || is_restart_pending),
        ..Details::default()
    };
    let result = |state| CommandResult { state, details };
    if is_restart_pending && !needs_restart {
        output::say("An earlier change still needs a rolling restart: baton restart");
    }
    if edits.is_empty() {
        output::say("The parameters have these values already. Nothing was changed.");
        return Ok(result(Health::Fine));
    }
    for name in edits.keys() {
        let default = plan::find(&old, name).map_or("", |param| param.default);
        let [from, to] = [&old, &new].map(|value| printable(value, name).unwrap_or(format!("{default} (default)")));
        output::say_wrapped(&format!("{name}: "), &format!("{from} -> {to}"));
    }
    let mut verdict = plan::judge(context, edits);
    if is_running {
        verdict.refusals.extend(plan::needs_stop(&old, edits));
    }
    if verdict.refusals.is_empty() && plan::depends_on_nodes(&old, edits) {
        check::on_all_nodes(context, edits, &mut verdict)?;
    }
    for text in &verdict.refusals {
        context.recorder.say_error(text);
    }
    for text in &verdict.warnings {
        output::say_wrapped("", text);
    }
    if !verdict.refusals.is_empty() {
        context.recorder.say_error("Nothing was changed.");
        return Ok(result(Health::Degraded));
    }
    if needs_restart {
        output::say("This takes effect after a rolling restart: baton restart");
    } else if old.is_disabled() {
        output::say("This takes effect at the next start: baton start");
    } else {
        output::say("This change needs no restart.");
    }
    if consent.dry_run {
        return Ok(result(end_dry_run()));
    }
    if !verdict.warnings.is_empty()
        && let Some(health) = consent.declined(&context.recorder, "Continue?")?
    {
        return Ok(result(health));
    }
    write(context, edits)?;
    Ok(result(Health::Fine))
}

fn write(context: &mut ClusterContext, edits: &Edits) -> Result<()> {
    context.settle()?;
    let id = context.resource.id.clone();
    if let Some(patch) = cib_patch::parameters(&context.configuration, &id, edits) {
        context.change().patch(&patch)?;
    }
    context.reread_resource()?;
    for (name, value) in edits {
        if context.resource.parameters.get(name) != value.as_ref() {
            return Err(Error::State(format!(
                "{id} inherits {name} from a template: change it there with crm or pcs"
            )));
        }
    }
    Ok(())
}
