//! ocf:baton:floating-ip: the address that clients use, on the local network or routed by a cloud.
//!
//! Talks to the kernel directly (netlink, packet sockets). It starts only Pacemaker's tools, for [`clients`], and this binary
//! once more: the announcer, which works on after start. Whether the address is here is read from the kernel, where a tag (IFA_PROTO) marks
//! the addresses that this agent added. For a cloud whose machines do not have the address itself, a file under
//! /run/baton says that it was started.

mod addresses;
mod announce;
mod clients;
mod config;
mod connections;
mod decide;
mod events;
mod frame;
mod monitor;
mod observe;
mod params;
mod provider;
mod relay;
mod remove;
mod repeat;
mod route;
mod routed;
mod start;
mod state;
mod stop;
mod sysctl;
mod tickle;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::process::ExitCode;

use crate::error::{Error, Result};
use crate::ocf::env::{Context, Env};
use crate::ocf::params::Strictness;
use crate::ocf::{self, Action, Agent, OcfCode, Outcome, log};
use crate::sys::netlink::Netlink;
use config::Config;
use decide::Placement;
pub(crate) use relay::Relay;
pub(crate) use route::forget_neighbour;
pub(crate) use routed::default_interface;

/// The addresses of this machine in the family of `like`, each with the length of its network.
pub(crate) fn present(like: IpAddr) -> Result<Vec<(IpAddr, u8)>> {
    let entries = addresses::all(&mut Netlink::open()?, like)?.into_iter();
    Ok(entries.map(|entry| (entry.address.ip, entry.address.prefix)).collect())
}

/// The index of the interface that has this address; none if it is not on this machine.
pub(crate) fn link_of(ip: IpAddr) -> Result<Option<u32>> {
    Ok(monitor::copies(ip)?.first().map(|copy| copy.link))
}

/// The gateway of the default route, preferably for IPv4. A link-local one is of no use without its interface.
pub(crate) fn default_gateway() -> Result<Option<IpAddr>> {
    let mut netlink = Netlink::open()?;
    let mut gateways = Vec::new();
    for family in [IpAddr::from(Ipv4Addr::UNSPECIFIED), Ipv6Addr::UNSPECIFIED.into()] {
        if let Some(link) = route::default_link(&mut netlink, family)? {
            gateways.extend(route::gateways(&mut netlink, family, link)?);
        }
    }
    let is_link_local = |ip: &IpAddr| matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local());
    Ok(gateways.into_iter().find(|ip| !is_link_local(ip)))
}

pub(crate) const AGENT: Agent = Agent {
    name: "floating-ip",
    metadata: include_str!("../../ocf-metadata/floating-ip.xml"),
    params: params::PARAMS,
    actions: &[
        Action::Start,
        Action::Stop,
        Action::Monitor,
        Action::ValidateAll,
        Action::ReloadAgent,
        Action::MetaData,
    ],
    run,
};

/// Runs an action of the agent, or the announcer that start leaves in the background.
pub(crate) fn main(agent: &Agent, arguments: &[String]) -> ExitCode {
    match arguments.split_first() {
        Some((word, rest)) if word == repeat::ACTION => {
            log::open(&Env::from_process(), AGENT.name);
            match repeat::main(rest) {
                Ok(()) => ExitCode::SUCCESS,
                Err(error) => {
                    log::warning(&format!("announcements stopped early: {error}"));
                    ExitCode::FAILURE
                }
            }
        }
        Some(_) | None => ocf::serve(agent, arguments),
    }
}

fn run(action: Action, context: &Context) -> Result<Outcome> {
    match action {
        Action::Start => start(context),
        Action::Stop => stop(context),
        Action::Monitor => monitor(context),
        Action::ValidateAll => validate(context),
        // Each action reads the parameters anew, and the next monitor reports one that is not valid.
        Action::ReloadAgent => Ok(Outcome::SUCCESS),
        Action::Promote | Action::Demote | Action::Notify | Action::MetaData => Ok(Outcome::because(
            OcfCode::ErrUnimplemented,
            format!("the floating-ip agent does not support the action {}", action.name()),
        )),
    }
}

/// The address of the resource. From then on this process works in the network namespace of the address.
fn locate(context: &Context) -> Result<IpAddr> {
    let params = context.parameters(Strictness::RefuseAll);
    let ip = config::address(params)?;
    if let Some(namespace) = config::namespace(params)? {
        observe::enter(&namespace)?;
    }
    Ok(ip)
}

/// Whether an error of [`locate`] means that the address is not on this node: no interface has an address that is not valid,
/// and none is left of a deleted namespace.
fn means_absent(error: &Error) -> bool {
    match error {
        Error::Parameter { .. } => true,
        Error::File { source, .. } => source.kind() == std::io::ErrorKind::NotFound,
        _ => false,
    }
}

fn start(context: &Context) -> Result<Outcome> {
    // A mistyped value must not keep the address from moving, if the default can take its place.
    let config = checked(context, Strictness::RefuseAll).or_else(|wrong| {
        log::warning(&format!("{wrong}; using defaults until that is corrected"));
        checked(context, Strictness::WithoutReloadable)
    })?;
    locate(context)?;
    clients::forget(config.ip);
    match (provider::open(&config)?, &config.cloud) {
        (Some(provider), Some(settings)) => routed::start(context, &config, &provider, settings),
        _ => start::start(context, &config),
    }
}

fn stop(context: &Context) -> Result<Outcome> {
    let ip = match locate(context) {
        Err(error) if means_absent(&error) => {
            log::warning(&format!("nothing to stop: {error}"));
            return Ok(Outcome::SUCCESS);
        }
        located => located?,
    };
    let params = context.parameters(Strictness::RefuseAll);
    let reset = config::reset(params);
    // The address is removed from this node, whatever is wrong with the parameters for its cloud.
    if let Ok(config) = Config::from(params)
        && let Err(error) = routed::reset_at_private_address(context, &config, reset)
    {
        log::warning(&error.to_string());
    }
    stop::stop(context, ip, reset)?;
    routed::unmark(ip)?;
    Ok(Outcome::SUCCESS)
}

fn monitor(context: &Context) -> Result<Outcome> {
    let ip = match locate(context) {
        Err(error) if means_absent(&error) => return Ok(Outcome::because(OcfCode::NotRunning, error.to_string())),
        located => located?,
    };
    let copies = monitor::copies(ip)?;
    if copies.is_empty() && !routed::marked(ip)? {
        return Ok(Outcome::plain(OcfCode::NotRunning));
    }
    if !context.probe && !copies.is_empty() && config::reset(context.parameters(Strictness::RefuseAll)) {
        clients::track(context, ip);
    }
    let look = |config: &Config| match &config.cloud {
        Some(settings) => routed::monitor(context, config, &copies, settings),
        None => monitor::monitor(context, config, &copies),
    };
    // An address that serves must survive a mistyped parameter: the error code for it would stop the resource on all nodes.
    let wrong = match Config::from(context.parameters(Strictness::RefuseAll)) {
        Ok(config) => return look(&config),
        Err(error) => error,
    };
    let (outcome, meanwhile) = match Config::from(context.parameters(Strictness::WithoutReloadable)) {
        Ok(config) => (look(&config)?, "defaults are used"),
        Err(_) => (Outcome::SUCCESS, "other checks are skipped"),
    };
    if outcome.code != OcfCode::Success || context.probe {
        return Ok(outcome);
    }
    let text = format!("{ip} is on this node, but {wrong}; until that is corrected, {meanwhile}");
    Ok(Outcome::because(OcfCode::Degraded, text))
}

/// Level 0 checks the parameters only; level 10 also checks whether this node could start the address.
fn validate(context: &Context) -> Result<Outcome> {
    let config = checked(context, Strictness::RefuseAll)?;
    if let Some(provider) = provider::open(&config)?.filter(|provider| !provider.cloud.metadata_has_addresses()) {
        log::warning(&format!(
            "the metadata service of {} does not report where a virtual IP is routed: configure a second monitor with \
             OCF_CHECK_LEVEL=10 to detect that it is routed to another server",
            provider.cloud.name()
        ));
    }
    if context.check_level < monitor::DEEP {
        return Ok(Outcome::SUCCESS);
    }
    locate(context)?;
    if let (Some(provider), Some(settings)) = (provider::open(&config)?, &config.cloud) {
        return provider::check(&provider, settings, context.deadline).map(|()| Outcome::SUCCESS);
    }
    let mut netlink = Netlink::open()?;
    let copies = addresses::copies(&mut netlink, config.ip)?;
    match observe::placement(&config, &copies, &mut netlink)? {
        Placement::At(place) => {
            if let Some(link) = route::link(&mut netlink, place.link)? {
                config.label(&link.name)?;
            }
            Ok(Outcome::SUCCESS)
        }
        Placement::Nowhere(reason) => {
            let text = observe::explain(&reason, &config, &mut netlink);
            Ok(Outcome::because(OcfCode::ErrGeneric, text))
        }
    }
}

/// The parameters, unless the resource is a clone: an address belongs to one node.
fn checked(context: &Context, strictness: Strictness) -> Result<Config> {
    let config = Config::from(context.parameters(strictness))?;
    match context.instances {
        Some(several) if several > 1 => Err(Error::parameter(
            "clone-max",
            &several.to_string(),
            "must not be set: a virtual IP runs on one node at a time; configure it as a primitive, not as a clone",
        )),
        Some(_) | None => Ok(config),
    }
}

#[cfg(test)]
mod tests {
    use crate::ocf::metadata;

    #[test]
    fn the_documentation_agrees_with_the_tables() {
        assert_eq!(metadata::disagreements(&super::AGENT), Vec::<String>::new());
    }
}
