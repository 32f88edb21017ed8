//! Checks the options of all servers before the first one is stopped, because a server that rejects its options would not start again.

use std::time::Duration;

use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::health::model::Problem;
use crate::mysql::admin::{options, provision};
use crate::operations::recheck::SETTLE;
use crate::output;
use crate::recorder::Recorder;
use crate::remote::Node;
use crate::sys::parallel::at_once;

const CHECK_TIMEOUT: Duration = Duration::from_secs(90);
const REFUSAL: &str = "No server was stopped. Fix the configuration and rerun the command.";

/// Checks this node directly and the others over SSH, without changing anything. Returns the nodes that could not be checked, or `None` if
/// a server rejects its options.
pub(super) fn check_directly(context: &ClusterContext, nodes: &[String]) -> Option<Vec<String>> {
    let mut nodes = nodes.to_vec();
    // Skips a standalone server, and any server that is down: nothing is lost by trying to start those.
    nodes.retain(|node| context.topology().has_replication() && context.runs_on(&context.resource.id, node));
    let answers = at_once(&nodes, |node| {
        if *node == context.own_name {
            return provision::rejection(&context.resource.parameters);
        }
        let arguments = ["check-options", "--resource", &context.resource.id];
        Node::connect(node)?.query(&arguments, String::new(), CHECK_TIMEOUT)
    });
    let mut unchecked = Vec::new();
    let mut are_valid = true;
    for (node, answer) in nodes.into_iter().zip(answers) {
        match answer {
            Ok(None) => {}
            Ok(Some(errors)) => {
                print_rejection(&context.recorder, &node, &errors);
                are_valid = false;
            }
            Err(_) => {
                output::say(&format!(
                    "The configuration of {node} will be checked by its agent first."
                ));
                unchecked.push(node);
            }
        }
    }
    if !are_valid {
        output::say(REFUSAL);
    }
    are_valid.then_some(unchecked)
}

/// This node's part of [`check_directly`].
pub(crate) fn serve(context: &ClusterContext) -> Result<Health> {
    output::say(&output::to_json(&provision::rejection(&context.resource.parameters)?)?);
    Ok(Health::Fine)
}

/// Needs no SSH, but makes Pacemaker probe the nodes. Returns whether all options are valid.
pub(super) fn check_through_agents(context: &ClusterContext, nodes: &[String]) -> bool {
    let mut are_valid = true;
    for node in nodes {
        match options::ask(&context.resource, &context.own_name, node, || context.probe(node)) {
            Ok(None) => {}
            Ok(Some(errors)) => {
                print_rejection(&context.recorder, node, &errors);
                are_valid = false;
            }
            Err(error) => output::say_wrapped("", &format!("The configuration of {node} was not checked: {error}")),
        }
    }
    if !are_valid {
        output::say(REFUSAL);
    }
    // Until a probe has finished, Pacemaker does not know the role of its node.
    context.await_idle(SETTLE);
    are_valid
}

pub(crate) fn print_rejection(recorder: &Recorder, node: &str, errors: &str) {
    let text = format!("the server will not work after a restart with its current configuration: {errors}");
    Problem::on(node, text, None).print_as_error(recorder);
}
