//! What a `baton` command observes on a simulated node. The verdict and the advice are the product's.

use std::fmt::Write as _;
use std::time::Duration;

use super::node::observe;
use super::pacemaker::{Member, Role};
use super::server::Receiver;
use super::world::{NAMES, World};
use crate::cluster::Tools;
use crate::cluster::configuration::Configuration;
use crate::cluster::status::{Failure, Instance, Node, Status};
use crate::cluster::votes::Votes;
use crate::code::Code;
use crate::context::ClusterContext;
use crate::mysql::admin::lone_boot::LoneBoot;
use crate::mysql::admin::overview::tests::{Observation, observed};
use crate::mysql::admin::overview::{Access, Overview};
use crate::mysql::state::{Server, ThreadError};
use crate::recorder::Recorder;
use crate::sys::deadline::Deadline;

const RESOURCE: &str = "db";

pub(super) fn look(world: &World, observer: usize) -> (ClusterContext, Overview) {
    let configuration = Configuration::parse(&cib(world, observer), "").unwrap();
    let resource = configuration.resources().remove(1);
    let status = pacemaker(world, observer);
    let mut observations = Vec::new();
    for node in world.nodes() {
        if status.nodes[node].online || status.nodes[node].unclean {
            observations.push(observation(world, observer, node));
        }
    }
    let machine = &world.machines[observer];
    let epoch = machine.configuration.epoch.as_deref().cloned();
    // It only adds a sentence about the risk.
    let lone_boot = LoneBoot::NeedsConsent;
    let overview = observed(&resource, world.machines.len(), epoch, lone_boot, observations);
    let context = ClusterContext {
        recorder: Recorder::unread(),
        tools: Tools::new("", Deadline::after(Duration::ZERO)),
        own_name: NAMES[observer].to_owned(),
        cluster: Ok(status),
        pacemaker_runs: true,
        is_too_old: false,
        votes: Some(votes(world, observer)),
        query_timeout: Duration::ZERO,
        attribute_timeout: Duration::ZERO,
        observed_at: 0,
        configuration,
        resource,
    };
    (context, overview)
}

fn cib(world: &World, observer: usize) -> String {
    let mut nodes = String::new();
    for node in world.nodes() {
        let maintenance = world.machines[node].instance.unmanaged;
        let _ = write!(
            nodes,
            "<node uname='{}'><instance_attributes><nvpair name='maintenance' value='{maintenance}'/>\
             </instance_attributes></node>",
            NAMES[node]
        );
    }
    let mut scores = String::new();
    for node in world.members_with(observer) {
        let machine = &world.machines[node];
        let score = match machine.attributes.score {
            Some(score) => score.to_string(),
            None if machine.instance.role == Role::Stopped => continue,
            None => "-INFINITY".to_owned(),
        };
        let _ = write!(
            scores,
            "<node_state uname='{}'><transient_attributes><nvpair name='master-{RESOURCE}' value='{score}'/>\
             </transient_attributes></node_state>",
            NAMES[node]
        );
    }
    format!(
        "<cib><configuration><nodes>{nodes}</nodes><resources><primitive id='fence' class='stonith' type='fence_baton'/>\
         <clone id='clone'><meta_attributes><nvpair name='promotable' value='true'/></meta_attributes>\
         <primitive id='{RESOURCE}' class='ocf' provider='baton' type='mysql'><instance_attributes>\
         <nvpair name='loss' value='{}'/></instance_attributes></primitive></clone></resources><constraints/>\
         </configuration><status>{scores}</status></cib>",
        world.settings.loss
    )
}

fn pacemaker(world: &World, observer: usize) -> Status {
    let mut status = Status {
        quorum: world.has_quorum(observer),
        has_coordinator: true,
        ..Status::default()
    };
    for node in world.nodes() {
        let instance = world.machines[node].instance;
        let name = NAMES[node].to_owned();
        let online = world.are_members(observer, node);
        status.nodes.push(Node {
            name: name.clone(),
            online,
            unclean: !online && instance.member != Member::Off,
            standby: instance.standby,
            maintenance: instance.unmanaged,
            ..Node::default()
        });
        if instance.away {
            status.failures.push(Failure {
                resource: RESOURCE.to_owned(),
                operation: "start".to_owned(),
                node: name.clone(),
                reason: "failed".to_owned(),
                was_found_stopped: false,
            });
        }
        if instance.role != Role::Stopped {
            status.instances.push(Instance {
                resource: RESOURCE.to_owned(),
                promoted: instance.role == Role::Promoted,
                managed: !instance.unmanaged,
                nodes: vec![name],
                ..Instance::default()
            });
        }
    }
    status
}

fn votes(world: &World, observer: usize) -> Votes {
    let expected = u32::try_from(world.machines.len()).unwrap();
    let two_node = expected == 2;
    Votes {
        own_id: world.machines[observer].server.id,
        quorate: world.has_quorum(observer),
        expected,
        here: u32::try_from(world.members_with(observer).len()).unwrap(),
        needed: if two_node { 1 } else { expected / 2 + 1 },
        two_node,
        wait_for_all: two_node,
    }
}

fn observation(world: &World, observer: usize, node: usize) -> Observation {
    let attributes = &world.machines[node].attributes;
    let is_heard = world.are_members(observer, node);
    Observation {
        node: NAMES[node],
        server: ask(world, observer, node),
        status: attributes.semi_sync_replica.as_deref().filter(|_| is_heard).cloned(),
        condition: attributes.condition.as_deref().filter(|_| is_heard).cloned(),
    }
}

fn ask(world: &World, observer: usize, node: usize) -> Result<Server, Access> {
    let unreachable = || Access::Failed(Code::ServerUnreachable, "no response".to_owned());
    if !world.reaches(observer, node) {
        return Err(unreachable());
    }
    let mut server = observe(world, node).map_err(|_| unreachable())?;
    if world.machines[node].account_locked {
        return Err(Access::Denied("the account is locked".to_owned()));
    }
    // The agents see no such error, because none of their decisions depends on it.
    let simulated = world.machines[node].server.channel.as_ref();
    if let Some(channel) = &mut server.channel
        && simulated.is_some_and(|channel| channel.receiver == Receiver::Connecting)
    {
        channel.receiver_error = Some(ThreadError {
            code: 2003,
            text: "cannot connect".to_owned(),
        });
    }
    Ok(server)
}
