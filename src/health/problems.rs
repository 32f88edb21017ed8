//! What is wrong in the cluster, each with the next command to type.

use serde::{Deserialize, Serialize};

use crate::cluster::status::{Instance, Node, Status};
use crate::context::ClusterContext;
use crate::mysql::admin::overview::{Cure, Member, Overview};
use crate::mysql::stored;
use crate::output;
use crate::sys::process;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Problem {
    /// The affected node; null for the whole cluster.
    pub(crate) node: Option<String>,
    /// Description for people; the wording may change.
    pub(crate) problem: String,
    /// A command that fixes the problem or shows details.
    pub(crate) next: Option<String>,
}

impl Problem {
    pub(crate) fn on(node: &str, problem: impl Into<String>, next: Option<String>) -> Problem {
        Problem {
            node: Some(node.to_owned()),
            problem: problem.into(),
            next,
        }
    }

    pub(crate) fn everywhere(problem: impl Into<String>, next: Option<String>) -> Problem {
        Problem {
            node: None,
            problem: problem.into(),
            next,
        }
    }

    pub(crate) fn print(&self) {
        let place = self.node.as_deref().map(|node| format!("{node}: ")).unwrap_or_default();
        output::say_wrapped(&place, &self.problem);
        if let Some(next) = &self.next {
            output::say(&format!("    {next}"));
        }
    }
}

/// Everything that is wrong, what matters most first.
pub(crate) fn problems(context: &ClusterContext, overview: &Overview, primary: Option<&str>) -> Vec<Problem> {
    let mut found = Vec::new();
    match &context.cluster {
        // Without quorum nothing else matters, and the summary says so.
        Ok(status) if !status.quorum => {}
        Ok(status) => {
            found.extend(cluster(status));
            found.extend(status.nodes.iter().filter_map(lost));
            found.extend(unreadable_state(context));
            found.extend(addresses(context, primary));
            found.extend(
                context
                    .nodes()
                    .iter()
                    .filter_map(|node| server(context, status, overview, node)),
            );
            found.extend(status.nodes.iter().filter_map(|node| paused(context, overview, node)));
            found.extend(others(context, status));
        }
        Err(error) => found.push(silent_pacemaker(&context.own_name, &error.to_string())),
    }
    if let (Ok(_), Some(error)) = (&context.cluster, &overview.unheard) {
        found.push(Problem::on(
            &context.own_name,
            format!("what the agents found wrong is not known: {error}"),
            None,
        ));
    }
    found.extend(left_behind(context));
    found.extend(accepted_loss(context, overview));
    found
}

/// While its nodes agree on who is there, Pacemaker does not answer for some seconds.
fn silent_pacemaker(own_name: &str, error: &str) -> Problem {
    match process::named("pacemakerd") {
        Some(_) => Problem::on(own_name, format!("Pacemaker runs and is busy: {error}"), None),
        None => Problem::on(own_name, error, Some("systemctl start pacemaker".to_owned())),
    }
}

fn cluster(status: &Status) -> Option<Problem> {
    let text = "the cluster is in maintenance mode: Pacemaker looks after nothing";
    let next = "crm_attribute --name maintenance-mode --delete".to_owned();
    status.maintenance.then(|| Problem::everywhere(text, Some(next)))
}

fn lost(node: &Node) -> Option<Problem> {
    if node.unclean && node.online {
        let text = "runs, but something there could not be stopped, and nothing has switched the node off: switch it off by \
                    hand";
        return Some(Problem::on(&node.name, text, None));
    }
    if node.unclean {
        let text = "lost, and not proven to be off: nothing that ran there is started elsewhere until it is. If you \
                    have looked and it is off:";
        return Some(Problem::on(
            &node.name,
            text,
            Some(format!("baton confirm-off {}", node.name)),
        ));
    }
    (!node.online).then(|| Problem::on(&node.name, "off, or Pacemaker does not run there", None))
}

fn paused(context: &ClusterContext, overview: &Overview, node: &Node) -> Option<Problem> {
    if node.standby && !node.pending {
        // A rebuild, or what came of it.
        if let Some(condition) = overview.member(&node.name).and_then(|member| member.condition.as_ref()) {
            let next = match condition.cure {
                Some(cure) => cure_command(cure, &node.name),
                None => format!("baton unstandby {}", node.name),
            };
            return Some(Problem::on(
                &node.name,
                format!("paused: {}", condition.reason),
                Some(next),
            ));
        }
        let next = match context.nodes().contains(&node.name) {
            true => format!("baton unstandby {}", node.name),
            false => format!("crm_attribute --node {} --name standby --delete", node.name),
        };
        return Some(Problem::on(&node.name, "paused", Some(next)));
    }
    let next = format!("crm_attribute --node {} --name maintenance --delete", node.name);
    let text = "in maintenance mode: Pacemaker does not look after it";
    node.maintenance.then(|| Problem::on(&node.name, text, Some(next)))
}

fn addresses(context: &ClusterContext, primary: Option<&str>) -> Vec<Problem> {
    let Some(primary) = primary else { return Vec::new() };
    let missing = context
        .addresses()
        .into_iter()
        .filter(|address| !context.runs_on(&address.id, primary));
    let trouble = |address: crate::cluster::configuration::Resource| {
        let ip = address.parameters.get("ip").map_or("the address", String::as_str);
        let text = format!("{ip} is not on this node, so clients do not reach the primary");
        Problem::on(
            primary,
            text,
            Some(format!("crm_resource --why --resource {}", address.id)),
        )
    };
    missing.map(trouble).collect()
}

/// The server of a node that is up.
fn server(context: &ClusterContext, status: &Status, overview: &Overview, name: &str) -> Option<Problem> {
    let node = status.node(name).filter(|node| node.is_ready() && !node.standby)?;
    let id = &context.resource.id;
    let instance = status.of(id).find(|instance| instance.nodes.contains(&node.name));
    let Some(instance) = instance else {
        let why = context.start_failure(name).filter(|reason| !reason.is_empty());
        let next = match why {
            Some(why) if needs_data(why) => cure_command(Cure::Rebuild, name),
            Some(_) => format!("crm_resource --cleanup --resource {id} --node {name}"),
            None => format!("crm_resource --why --resource {id} --node {name}"),
        };
        let why = why.unwrap_or("Pacemaker has not started it yet");
        return Some(Problem::on(name, format!("the server does not run: {why}"), Some(next)));
    };
    let unmanaged = unmanaged(instance, name).filter(|_| !status.maintenance && !node.maintenance);
    if unmanaged.is_some() {
        return unmanaged;
    }
    let mut trouble = member(overview.member(name)?)?;
    if context.primary().is_none() {
        trouble.next = toward_a_primary(overview, name).or(trouble.next);
    }
    Some(trouble)
}

/// The command for a cluster without a primary, where it differs: a rebuild has no source then.
fn toward_a_primary(overview: &Overview, node: &str) -> Option<String> {
    if overview.has_diverged(node) {
        return Some(format!("baton standby {node}"));
    }
    let cure = overview.member(node)?.condition.as_ref()?.cure;
    let waits = overview.waiting_for_consent().iter().any(|(name, _)| *name == node);
    match cure {
        Some(Cure::Repair | Cure::AcceptLoss) => None,
        _ if waits => Some(cure_command(Cure::AcceptLoss, node)),
        Some(Cure::Rebuild) => Some("baton explain".to_owned()),
        Some(Cure::Restart) | None => None,
    }
}

/// Whether a start that failed for this reason fails again. A crash may pass by itself.
fn needs_data(why: &str) -> bool {
    let may_pass = why.contains("if it does so again");
    why.contains("prepared transactions") || why.contains("baton rebuild") && !may_pass
}

fn unmanaged(instance: &Instance, node: &str) -> Option<Problem> {
    let id = &instance.resource;
    if instance.blocked {
        let text = "Pacemaker could not stop the server, and does nothing any more until a person has helped";
        return Some(Problem::on(
            node,
            text,
            Some(format!("crm_resource --cleanup --resource {id} --node {node}")),
        ));
    }
    let next = format!("crm_resource --resource {id} --meta --delete-parameter is-managed");
    (!instance.managed).then(|| {
        Problem::on(
            node,
            "Pacemaker does not look after the server (is-managed)",
            Some(next),
        )
    })
}

pub(crate) fn cure_command(cure: Cure, node: &str) -> String {
    match cure {
        Cure::Repair => format!("baton repair {node}"),
        Cure::Rebuild => format!("baton rebuild {node}"),
        Cure::Restart => format!("baton restart {node}"),
        Cure::AcceptLoss => "baton accept-loss".to_owned(),
    }
}

fn member(member: &Member) -> Option<Problem> {
    let node = member.node.as_str();
    if let Some(condition) = &member.condition {
        let next = match condition.cure {
            Some(Cure::AcceptLoss) => Some(format!("baton explain {node}")),
            cure => cure.map(|cure| cure_command(cure, node)),
        };
        return Some(Problem::on(node, &condition.reason, next));
    }
    member.silence().map(|silence| Problem::on(node, silence, None))
}

/// What Pacemaker remembers of other resources: a fencing device that does not answer, for example.
fn others(context: &ClusterContext, status: &Status) -> Vec<Problem> {
    let failures = status
        .failures
        .iter()
        .filter(|failure| failure.resource != context.resource.id);
    let trouble = |failure: &crate::cluster::status::Failure| {
        let (id, node) = (&failure.resource, &failure.node);
        let text = format!("{id}: {} failed: {}", failure.operation, failure.reason);
        Problem::on(
            node,
            text,
            Some(format!("crm_resource --cleanup --resource {id} --node {node}")),
        )
    };
    failures.map(trouble).collect()
}

/// A loss that somebody has accepted, while the promotion for which they did has not come.
fn accepted_loss(context: &ClusterContext, overview: &Overview) -> Option<Problem> {
    let epoch = overview.epoch.as_ref()?;
    let option = accept_loss_option(context);
    let accepted = context.configuration.option(&option)?.trim().parse() == Ok(epoch.number);
    let text = format!(
        "the next promotion needs no proof: somebody accepted the loss of what {} confirmed last. To take that back:",
        epoch.node
    );
    accepted.then(|| Problem::everywhere(text, Some(revocation(&option))))
}

/// Constraints that crm_resource --move or --ban left: they go on to hinder failovers.
fn left_behind(context: &ClusterContext) -> Vec<Problem> {
    let constraints = context.configuration.constraints().iter();
    let addresses = context.addresses();
    let is_ours = |rsc: &str| context.resource.is_called(rsc) || addresses.iter().any(|address| address.is_called(rsc));
    let left = constraints.filter(|constraint| {
        let id = constraint.text("id");
        (id.starts_with("cli-ban-") || id.starts_with("cli-prefer-")) && is_ours(constraint.text("rsc"))
    });
    let trouble = |constraint: &crate::cluster::configuration::Constraint| {
        let (id, rsc) = (constraint.text("id"), constraint.text("rsc"));
        let text = format!("constraint {id} was left behind by a move, and hinders failovers");
        Problem::everywhere(text, Some(format!("crm_resource --clear --resource {rsc}")))
    };
    left.map(trouble).collect()
}

/// What `baton status` reports about an unreadable cluster option.
pub(crate) fn unreadable_state(context: &ClusterContext) -> Option<Problem> {
    let problem = stored::unreadable(&context.configuration, &context.resource.id)?;
    let ready = || context.nodes().into_iter().find(|node| context.is_ready(node));
    let next = context
        .primary()
        .or_else(ready)
        .map(|node| format!("baton repair {node}"));
    Some(Problem::everywhere(format!("promotion is blocked: {problem}"), next))
}

/// The option of the cluster with the number of the epoch whose loss is accepted.
pub(crate) fn accept_loss_option(context: &ClusterContext) -> String {
    format!("baton-{}-accept-loss", context.resource.id)
}

/// The command that takes a consent back.
pub(crate) fn revocation(option: &str) -> String {
    format!("crm_attribute --type crm_config --set-name baton --name {option} --delete")
}
