//! What is wrong with the database servers on the nodes that are up.

use super::problems::{Problem, ProblemKind, cure_command};
use super::service::Service;
use crate::cluster::status::Status;
use crate::context::ClusterContext;
use crate::mysql::admin::overview::{Access, Condition, ConditionKind, Cure, FailedAction, Member, Overview};

const ADMIN_PASSWORD_FILE: &str = "/etc/baton/admin.password";

pub(super) fn all(
    context: &ClusterContext,
    status: &Status,
    overview: &Overview,
    (service, primary): (Service, Option<&str>),
) -> Vec<Problem> {
    let mut found = Vec::new();
    for member in overview.members.iter().filter(|it| context.is_ready(&it.node)) {
        if let Some(problem) = not_managed(context, status, member) {
            found.push(problem);
            continue;
        }
        let node = member.node.as_str();
        let mut condition = member.condition.as_ref();
        if primary == Some(node) && overview.waits_for_replicas(member) {
            found.push(waiting_commits(overview, node));
            condition = condition.filter(|it| it.kind != ConditionKind::TooFewReplicas);
        }
        found.extend(super::hooks::veto(context, member));
        if primary.is_none() {
            found.extend(failed_promotion(overview, member));
        }
        if let Some(condition) = condition {
            let next = next_command(context, overview, member, condition);
            let kind = kind_of(member, condition, primary);
            found.push(Problem::on(node, describe(overview, member, condition), next).of_kind(kind));
        }
        if service.is_writable() && !member.has(ConditionKind::ReceiverFailed) {
            found.extend(failing_connection(overview, member));
        }
        found.extend(inaccessible(overview, member));
    }
    // A server that is out of connections refuses the other nodes as well, and needs no password.
    let is_locked_out = |it: &Member| it.has(ConditionKind::AdminRefused) && !matches!(it.access, Access::Failed(_));
    if overview.members.iter().any(is_locked_out) {
        found.push(admin_password(context));
    }
    found
}

fn kind_of(member: &Member, condition: &Condition, primary: Option<&str>) -> ProblemKind {
    let is_replica = primary.is_some_and(|primary| primary != member.node);
    match condition.kind {
        ConditionKind::TooFewReplicas => ProblemKind::SemiSync,
        ConditionKind::Lagging | ConditionKind::ApplierBlocked => ProblemKind::ReplicaLag,
        ConditionKind::DiskFull => ProblemKind::DiskSpace,
        _ if is_replica && !member.is_faithful() => ProblemKind::ReplicaBroken,
        _ => ProblemKind::Other,
    }
}

/// The agent's text is the same before and after the fallback to asynchronous replication.
fn describe<'a>(overview: &Overview, member: &Member, condition: &'a Condition) -> &'a str {
    if condition.kind == ConditionKind::TooFewReplicas && overview.is_asynchronous(member) {
        return "no semi-sync replica is connected, and the primary has fallen back to asynchronous replication: its latest \
                commits exist only on this node";
    }
    &condition.reason
}

/// A server that Pacemaker has not started, or does not manage.
pub(super) fn not_managed(context: &ClusterContext, status: &Status, member: &Member) -> Option<Problem> {
    let (id, node) = (&context.resource.id, &member.node);
    let cleanup = format!("crm_resource --cleanup --resource {id} --node {node}");
    let instance = status.of(id).find(|instance| instance.nodes.contains(node));
    let (text, next) = match (instance, context.start_failure(node)) {
        (None, Some(shortened)) => {
            let failure = member.failure_of(FailedAction::Start);
            let reason = failure.map_or(shortened, |failure| &failure.reason);
            let text = format!("the server failed to start: {}", reason.trim_end_matches('.'));
            match failure.and_then(|failure| failure.cure) {
                Some(cure) => (text, cure_command(cure, node)),
                None => (text + ". Fix the cause, then let Pacemaker try again:", cleanup),
            }
        }
        // After a clean-up, Pacemaker lists a running server as stopped until it has probed it. A stop deletes the score.
        (None, None) if context.score(node).is_some() && member.silence().is_none() => return None,
        (None, None) => (
            "the server is not running: Pacemaker has not started it yet".to_owned(),
            format!("crm_resource --why --resource {id} --node {node}"),
        ),
        _ if status.maintenance || status.node(node)?.maintenance => return None,
        (Some(instance), _) if instance.blocked => (
            "the server failed to stop, and Pacemaker has blocked it. Stop it manually, then:".to_owned(),
            cleanup,
        ),
        (Some(instance), _) if !instance.managed => (
            "Pacemaker does not manage the server (is-managed=false)".to_owned(),
            format!("crm_resource --resource {id} --meta --delete-parameter is-managed"),
        ),
        (Some(_), _) => return None,
    };
    let kind = match instance {
        None => ProblemKind::ServerDown,
        Some(_) => ProblemKind::Other,
    };
    Some(Problem::on(node, text, Some(next)).of_kind(kind))
}

fn waiting_commits(overview: &Overview, primary: &str) -> Problem {
    let text = format!(
        "commits are waiting for a semi-sync replica to acknowledge them. After {} s (alone_after), the primary falls \
         back to asynchronous replication. On each replica, check:",
        overview.alone_after().as_secs()
    );
    let next = format!("{} --vertical --execute 'SHOW REPLICA STATUS'", overview.client());
    Problem::on(primary, text, Some(next)).of_kind(ProblemKind::SemiSync)
}

fn failed_promotion(overview: &Overview, member: &Member) -> Option<Problem> {
    let failure = member.failure_of(FailedAction::Promote)?;
    // If the cause is the condition of this or another node, it is reported there, with the command that fixes it.
    let mut conditions = overview.members.iter().filter_map(|it| it.condition.as_ref());
    let is_veto = member
        .notices
        .veto()
        .is_some_and(|veto| failure.reason.contains(&veto.reason));
    if is_veto || conditions.any(|condition| failure.reason.contains(&condition.reason)) {
        return None;
    }
    let text = format!(
        "promotion failed (attempt {}): {}. Pacemaker keeps trying. To check privileges and settings, run on {}:",
        failure.attempts,
        failure.reason.trim_end_matches('.'),
        member.node
    );
    Some(Problem::on(&member.node, text, Some("baton doctor".to_owned())))
}

fn next_command(
    context: &ClusterContext,
    overview: &Overview,
    member: &Member,
    condition: &Condition,
) -> Option<String> {
    let node = member.node.as_str();
    // Without a primary, a rebuild has no donor.
    if context.primary().is_none() {
        let needs_consent = overview.waiting_for_consent().iter().any(|(name, _)| *name == node);
        match condition.cure {
            _ if overview.has_diverged(node) => return Some(format!("baton standby {node}")),
            Some(Cure::Repair | Cure::AcceptLoss) => {}
            _ if needs_consent => return Some(cure_command(Cure::AcceptLoss, node)),
            Some(Cure::Rebuild) => return Some("baton explain".to_owned()),
            Some(Cure::Restart) | None => {}
        }
    }
    match (condition.cure, condition.kind) {
        (Some(Cure::AcceptLoss), _) => Some(format!("baton explain {node}")),
        (Some(cure), _) => Some(cure_command(cure, node)),
        (None, ConditionKind::ReceiverFailed) => Some(overview.login_command(&context.primary()?)),
        (None, ConditionKind::ApplierBlocked | ConditionKind::WritesLocked) => {
            Some(format!("{} --execute 'SHOW FULL PROCESSLIST'", overview.client()))
        }
        (None, _) => None,
    }
}

/// The agent does not report this: to a replica, it looks the same as a failed primary.
fn failing_connection(overview: &Overview, member: &Member) -> Option<Problem> {
    let (node, source, error) = (&member.node, member.source.as_ref()?, member.connection_error()?);
    let text = format!(
        "the replica cannot connect to {source}: error {}: {}. To test the connection, run on {node}:",
        error.code,
        error.text.trim_end_matches('.')
    );
    Some(Problem::on(node, text, Some(overview.login_command(source))).of_kind(ProblemKind::ReplicaBroken))
}

pub(super) fn inaccessible(overview: &Overview, member: &Member) -> Option<Problem> {
    let text = match &member.access {
        Access::Open => return None,
        Access::Denied(error) => format!(
            "the server rejects the replication account: {error}. Check that the account is unlocked and has the password \
             in replication_password_file. To test it:"
        ),
        Access::Failed(error) => format!("the server is unreachable: {error}. To test the connection:"),
    };
    let next = overview.login_command(&member.node);
    Some(Problem::on(&member.node, text, Some(next)).of_kind(ProblemKind::ServerDown))
}

fn admin_password(context: &ClusterContext) -> Problem {
    let (id, parameters) = (&context.resource.id, &context.resource.parameters);
    let user = parameters.get("admin_user").map_or("root", String::as_str);
    let configured = parameters.get("admin_password_file");
    let file = configured.map_or(ADMIN_PASSWORD_FILE, String::as_str);
    let mut text = format!(
        "an agent that cannot log in cannot promote or restart its server. If the password of {user} has changed, store it \
         on every node (type it, then Enter and Ctrl-D)"
    );
    let mut next = format!("install -D -m 600 /dev/stdin {file}");
    if configured.is_none() {
        text += ", and then set the parameter on one node";
        next += &format!("\ncrm_resource --resource {id} --set-parameter admin_password_file --parameter-value {file}");
    }
    Problem::everywhere(text + ":", Some(next))
}
