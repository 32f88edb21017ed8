//! What `baton add` checks and explains when the new node has newer software than the cluster.

use super::plan::layout::Layout;
use super::spec::Mode;
use crate::context::{COMMAND_TIMEOUT, ClusterContext};
use crate::error::Result;
use crate::health::model::Problem;
use crate::mysql::admin::provision::{Family, Product};
use crate::operations::upgrade::checks::Checks;
use crate::platform::packages::numbers;
use crate::recorder::Recorder;
use crate::setup::facts::node::NodeFacts;

#[derive(Default)]
pub(super) struct Findings {
    pub(super) problems: Vec<Problem>,
    pub(super) notes: Vec<String>,
}

pub(super) fn check(layout: &Layout<'_>) -> Result<Findings> {
    let mut found = Findings::default();
    if layout.spec.mode.primary().is_none() || layout.spec.mode.is_adoption() {
        return Ok(found);
    }
    for node in layout.nodes.iter().filter(|node| !layout.is_in_service(&node.node)) {
        found.compare_pacemaker(layout, node);
    }
    for node in &layout.recipients {
        let is_newer = |product: &Product| product.version.series() > layout.server.product.version.series();
        if let Some(product) = layout.server_of(node).filter(is_newer)
            && matches!(layout.spec.mode, Mode::Add { .. })
        {
            found.check_series(layout, &node.node, product)?;
        }
    }
    Ok(found)
}

impl Findings {
    /// The node with the oldest Pacemaker coordinates the cluster, and admits no node whose feature set is older than its own.
    fn compare_pacemaker(&mut self, layout: &Layout<'_>, node: &NodeFacts) {
        let version = |node: &NodeFacts| {
            let mut version = numbers(node.packages.pacemaker()?);
            version.truncate(3);
            Some(version)
        };
        let members = layout.nodes.iter().filter(|other| layout.is_in_service(&other.node));
        let (Some(own), Some(oldest)) = (version(node), members.filter_map(version).min()) else {
            return;
        };
        let shown = |version: &[u32]| version.iter().map(u32::to_string).collect::<Vec<_>>().join(".");
        let name = &node.node;
        let versions = format!(
            "{name} has Pacemaker {}, and the cluster {}",
            shown(&own),
            shown(&oldest)
        );
        if own.get(..2) < oldest.get(..2) {
            let text = format!("{versions}, which admits no older node: upgrade {name} first");
            self.problems.push(Problem::on(name, text, None));
        } else if own < oldest {
            self.notes.push(format!(
                "{versions}, which may not admit it. If it does not join, upgrade it."
            ));
        } else if own > oldest {
            self.notes.push(format!(
                "{versions}. Once no node with the old version is in the cluster, none can rejoin until it is upgraded. So do \
                 not stop the old nodes together, and remove or upgrade the primary last."
            ));
        }
    }

    fn check_series(&mut self, layout: &Layout<'_>, node: &str, product: Product) -> Result<()> {
        let (major, minor) = product.version.series();
        let checks = Checks::for_new_node(
            &ClusterContext::find(&Recorder::unread(), None, COMMAND_TIMEOUT)?,
            (major, minor),
        )?;
        self.problems.extend(checks.problems);
        if layout.spec.discard_old {
            let text = "a copy from an older series may turn out to be unusable: omit --discard-old";
            self.problems.push(Problem::on(node, text, None));
        }
        let primary = &layout.primary.node;
        self.notes.push(format!(
            "{node} upgrades its copy to {product}, so this begins an upgrade. Its point of no return is the promotion of a new \
             server: by `baton upgrade`, by `baton remove {primary}`, or by a failover. First upgrade or remove the old replicas."
        ));
        if product.family == Family::MySql {
            self.notes.push(format!(
                "MySQL does not clone across series, so {primary} first makes a copy in its own data directory, and needs room for it."
            ));
        }
        let changed: Vec<_> = checks.changes.iter().map(|change| change.variable.as_str()).collect();
        if !changed.is_empty() {
            self.notes.push(format!(
                "Applications may notice the new defaults of {}. `baton upgrade --to {major}.{minor}` explains them, and keeps the \
                 old values.",
                changed.join(", ")
            ));
        }
        Ok(())
    }
}
