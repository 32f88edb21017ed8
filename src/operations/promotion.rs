//! `baton promotion [NODE prefer|normal|never]`: which nodes may become primary.

use quick_xml::escape::escape;

use super::consent::{Consent, end_dry_run};
use super::outcome::{CommandResult, Details, NodePreference};
use crate::cluster::preference::Preference;
use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::mysql::score;
use crate::output;

/// Pacemaker's attribute with a node's name.
const NODE_NAME: &str = "#uname";

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The node to change [default: list all nodes]
    #[arg(requires = "preference")]
    node: Option<String>,
    /// Whether a failover or switchover may choose it
    preference: Option<Preference>,
    #[command(flatten)]
    consent: Consent,
}

pub(crate) fn run(context: &mut ClusterContext, options: &Options) -> Result<CommandResult> {
    if !context.topology().has_switchover() {
        context
            .recorder
            .say_error("Both nodes are primaries, so neither is promoted. Nothing was changed.");
        return Ok(Health::Degraded.into());
    }
    if let Some((node, wanted)) = options.node.as_deref().zip(options.preference) {
        context.require(node)?;
        if wanted == Preference::Never && !may_exclude(context, node, options.consent)? {
            return Ok(Health::Degraded.into());
        }
        if options.consent.dry_run {
            output::say(&format!(
                "{node}: {} -> {}",
                preference(context, node).name(),
                wanted.name()
            ));
            return Ok(end_dry_run().into());
        }
        set(context, node, wanted)?;
        context.refresh()?;
        if wanted == Preference::Prefer && !context.is_primary(node) {
            output::say(&format!(
                "The primary stays where it is. To move it: baton switchover {node}\n"
            ));
        }
    }
    let mut rows = vec![["NODE", "PROMOTION"].map(str::to_owned).to_vec()];
    let mut nodes = Vec::new();
    for node in context.nodes() {
        let promotion = preference(context, &node).name();
        rows.push(vec![node.clone(), promotion.to_owned()]);
        nodes.push(NodePreference { node, promotion });
    }
    output::table(&rows);
    let details = Details {
        nodes: (!nodes.is_empty()).then_some(nodes),
        ..Details::default()
    };
    Ok(CommandResult {
        state: Health::Fine,
        details,
    })
}

fn preference(context: &ClusterContext, node: &str) -> Preference {
    Preference::of(&context.configuration, &context.resource.id, node)
}

fn may_exclude(context: &mut ClusterContext, node: &str, consent: Consent) -> Result<bool> {
    let mut others = context.nodes();
    others.retain(|other| other != node && preference(context, other) != Preference::Never);
    if let [only] = &others[..]
        && !context.is_primary(node)
    {
        output::say(&format!(
            "Only {only} could be primary then, so there would be no failover."
        ));
        if !context.recorder.confirm("Continue?", consent.yes || consent.dry_run)? {
            return Ok(false);
        }
    }
    context.settle()?;
    // Pacemaker would demote a primary at once, without draining its clients.
    let refusal = if others.is_empty() {
        format!("{node} is the only node that may be primary.")
    } else if context.is_primary(node) {
        format!("{node} is primary: run `baton switchover` first.")
    } else {
        return Ok(true);
    };
    context.recorder.say_error(&format!("{refusal} Nothing was changed."));
    Ok(false)
}

fn set(context: &ClusterContext, node: &str, wanted: Preference) -> Result<()> {
    let resource = &context.resource.id;
    let current = preference(context, node);
    if wanted == current {
        return Ok(());
    }
    let id_of = |preference: Preference| escape(preference.constraint(resource, node)).into_owned();
    let id = id_of(wanted);
    let clone = &context.resource.top;
    let node = escape(node);
    let created = match wanted {
        Preference::Normal => None,
        Preference::Never => Some(format!(
            r#"<rsc_location id="{id}" rsc="{clone}" role="Promoted" node="{node}" score="-INFINITY"/>"#
        )),
        // The rule applies only from `REPLICA_LAGGING` up. Below that score, vetoed nodes take turns through a score difference of one.
        Preference::Prefer => Some(format!(
            r#"<rsc_location id="{id}" rsc="{clone}"><rule id="{id}-rule" role="Promoted" score="{}">
            <expression id="{id}-node" attribute="{NODE_NAME}" operation="eq" value="{node}"/>
            <expression id="{id}-healthy" attribute="master-{resource}" operation="gte" type="number" value="{}"/>
            </rule></rsc_location>"#,
            score::PREFERENCE,
            score::REPLICA_LAGGING
        )),
    };
    if let Some(xml) = created {
        context.change().create_constraint(&xml)?;
    }
    if current != Preference::Normal {
        context
            .change()
            .delete_constraint(&format!(r#"<rsc_location id="{}"/>"#, id_of(current)))?;
    }
    Ok(())
}
