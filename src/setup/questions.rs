//! What somebody is asked whose command line leaves it open.

use std::io::IsTerminal;

use super::files::Device;
use super::plan::Wanted;
use super::{Options, sbd, switch};
use crate::error::{Error, Result};
use crate::output;

const NONE: &str = "without fencing";
const OPTIONS: &str = "--fence 'AGENT NAME=VALUE ...', or --without-fencing";
pub(super) const WITHOUT_DEVICE: &str = "Without fencing, the crash of a server and a switchover are handled, but if a whole machine \
    is lost, writes stop until somebody has made sure that it is off, and types `baton confirm-off NODE`.";

pub(super) fn are_answered(options: &Options) -> bool {
    !options.consent.yes && std::io::stdin().is_terminal()
}

/// The node whose data stay; none: no answer.
pub(super) fn whose_data(rivalry: &str, wanted: &Wanted) -> Result<Option<String>> {
    output::say_wrapped("", &format!("{rivalry}."));
    loop {
        match output::ask("Whose data stay? ", "--data-from")? {
            node if node.is_empty() => return Ok(None),
            node if wanted.nodes.contains(&node) => return Ok(Some(node)),
            _ => output::say(&format!("One of {}.", wanted.nodes.join(", "))),
        }
    }
}

pub(super) enum Fencing {
    Devices(Vec<Device>),
    Sbd,
    Person,
}

/// None: no answer.
pub(super) fn fencing(options: &Options, wanted: &Wanted) -> Result<Option<Fencing>> {
    let has_majority = wanted.nodes.len() >= sbd::LEAST_NODES && !wanted.adopts;
    output::say("");
    output::say(&switch::suggestion(&wanted.nodes));
    if has_majority {
        output::say("Or \"sbd\" (--sbd): a machine that loses the others is reset by its watchdog.");
    }
    output::say_wrapped("", WITHOUT_DEVICE);
    if !are_answered(options) {
        return Err(Error::State(format!("add {OPTIONS}")));
    }
    let mut devices: Vec<Device> = Vec::new();
    let lacks = |node: &String, devices: &[Device]| !devices.iter().any(|device| device.is_for(node));
    while let Some(node) = wanted.nodes.iter().find(|node| lacks(node, &devices)) {
        match output::ask(&format!("A device for {node}, or \"{NONE}\": "), OPTIONS)?.as_str() {
            "" => return Ok(None),
            NONE => return Ok(Some(Fencing::Person)),
            "sbd" if has_majority => return Ok(Some(Fencing::Sbd)),
            typed => match Device::parse(typed) {
                Ok(device) => devices.push(device),
                Err(error) => output::say_wrapped("", &error.to_string()),
            },
        }
    }
    Ok(Some(Fencing::Devices(devices)))
}
