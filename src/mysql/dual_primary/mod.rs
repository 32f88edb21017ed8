//! `ocf:baton:dual-primary`: two writable servers that replicate from each other, as a plain clone.
//!
//! In normal operation each commit waits until the peer has received it. Two rules keep a stale server read-only:
//!
//! - A server stops waiting only when its peer is stopped or fenced, and may then record that it has every commit.
//! - A server becomes writable only with that record, or once it has caught up with a peer that waits for it again.
//!
//! Only a recurring monitor makes a server writable. Pacemaker starts that monitor after the peer has handled the notification of
//! the start, and runs one action of a resource at a time. So a peer that saw this node stopped has finished acting on that.

mod binlog_state;
mod conflict;
mod decide;
#[cfg(test)]
mod decide_tests;
mod lifecycle;
mod monitor;
mod node;
mod observe;
pub(crate) mod record;
pub(crate) mod resolve;

use std::process::ExitCode;

use super::config::{self, Config};
pub(crate) use super::dialect::table::rows::Key;
use crate::error::Result;
use crate::ocf::env::Context;
use crate::ocf::params::Strictness;
use crate::ocf::{self, Action, Agent, Outcome};
pub(crate) use conflict::published_rows;
use node::Node;

pub(crate) const AGENT: Agent = Agent {
    name: "dual-primary",
    metadata: include_str!("../../../ocf-metadata/dual-primary.xml"),
    params: config::PARAMS_WITHOUT_ROLES,
    actions: &[
        Action::Start,
        Action::Stop,
        Action::Monitor,
        Action::Notify,
        Action::ValidateAll,
        Action::ReloadAgent,
        Action::MetaData,
    ],
    run,
};

pub(crate) fn main(arguments: &[String]) -> ExitCode {
    ocf::serve(&AGENT, arguments)
}

fn run(action: Action, context: &Context) -> Result<Outcome> {
    if action == Action::Stop {
        return lifecycle::stop(context);
    }
    if action == Action::ValidateAll {
        context.parameters(Strictness::RefuseAll).check()?;
    }
    let config = Config::from(context)?;
    match action {
        Action::ValidateAll => lifecycle::validate(context, &config),
        Action::Monitor if context.probe => lifecycle::probe(context, &config),
        Action::Monitor => monitor::run(&Node::open(context, &config)?),
        Action::Start => lifecycle::start(&Node::open(context, &config)?),
        Action::Notify => lifecycle::notify(&Node::open(context, &config)?),
        Action::ReloadAgent => Ok(lifecycle::reload(&Node::open(context, &config)?)),
        Action::Stop | Action::Promote | Action::Demote | Action::MetaData => Ok(Outcome::SUCCESS),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn metadata_and_table_agree() {
        assert_eq!(crate::ocf::metadata::disagreements(&super::AGENT), Vec::<String>::new());
    }
}
