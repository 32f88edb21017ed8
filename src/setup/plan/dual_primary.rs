//! The Pacemaker configuration for two writable servers. `crm-examples/dual-primary.crm` gives the reasons.

use crate::cluster::configuration::{DUAL_PRIMARY_AGENT, writable_attribute};
use crate::cluster::crm::{Condition, Object, Operation, pairs};
use crate::cluster::topology::Topology;
use crate::mysql::dual_primary::AGENT;
use crate::setup::spec::{ClusterSpec, default_resource};
use crate::setup::timing::EARLY_FALLBACK;

/// Without a virtual IP, this resource decides which of two nodes wins a fencing race.
const TIEBREAKER: &str = "db-tiebreaker";
const MONITOR_TIMEOUT: u32 = 30;

/// Turns the configuration for a single primary into that for two, if the specification asks for that.
pub(super) fn adapt(spec: &ClusterSpec, objects: Vec<Object>) -> Vec<Object> {
    if spec.topology != Topology::DualPrimary {
        return objects;
    }
    let mut adapted = Vec::new();
    for mut object in objects {
        match &mut object {
            Object::Primitive {
                id,
                agent,
                params,
                operations,
                ..
            } if *id == default_resource().id => {
                DUAL_PRIMARY_AGENT.clone_into(agent);
                // Here it would stop a node whose replication is interrupted for a second.
                params.retain(|(name, _)| name != EARLY_FALLBACK.0);
                params.retain(|(name, _)| AGENT.params.iter().any(|param| param.name == name));
                operations.retain(|operation| ["start", "stop", "notify"].contains(&operation.name.as_str()));
                operations.push(monitor(1));
            }
            Object::Clone { meta, .. } => {
                meta.retain(|(name, _)| !name.starts_with("promot") && name != "priority");
                if spec.nodes.len() == 2 && spec.vips.ips().is_empty() {
                    adapted.extend(tiebreaker());
                }
            }
            Object::FollowPrimary { resource, .. } => object = where_writable(resource),
            _ => {}
        }
        adapted.push(object);
    }
    adapted
}

fn monitor(interval: u32) -> Operation {
    Operation {
        name: "monitor".to_owned(),
        interval,
        timeout: MONITOR_TIMEOUT,
        options: Vec::new(),
    }
}

fn tiebreaker() -> [Object; 2] {
    let resource = Object::Primitive {
        id: TIEBREAKER.to_owned(),
        agent: "ocf:pacemaker:Dummy".to_owned(),
        params: Vec::new(),
        meta: pairs(&[("priority", "1")]),
        operations: vec![monitor(60)],
    };
    [resource, where_writable(TIEBREAKER)]
}

fn where_writable(resource: &str) -> Object {
    let attribute = writable_attribute(&default_resource().id);
    Object::Rule {
        id: format!("{resource}-where-writable"),
        resource: resource.to_owned(),
        score: "-inf".to_owned(),
        any_of: Condition::unless_set(&attribute),
    }
}
