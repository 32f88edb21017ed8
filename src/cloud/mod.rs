//! The clouds: power of their machines, and addresses that they route to one machine at a time.
//!
//! A cloud is one module, and one name here. It says how a request is let in, what its own words mean, and where a machine asks
//! about itself. What is proven with that is a matter of `fence_baton`, and what a node does with an address of
//! `ocf:baton:floating-ip`: nothing here knows either.

mod account;
mod client;
mod metadata;
mod token;

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Deserializer};

use crate::error::{Error, Result};
use crate::sys::deadline::Deadline;
use crate::sys::http::Server;
pub(crate) use account::{Account, Token};
pub(crate) use client::{Access, proxy};
pub(crate) use metadata::Metadata;

/// One exchange takes no longer, so that one that hangs leaves time for another.
const EXCHANGE: Duration = Duration::from_secs(5);
/// The first and the longest pause between two looks.
const PACE: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(2));

macro_rules! clouds {
    ($($name:ident)*) => {
        $(mod $name;)*
        /// What options call them.
        pub(crate) const NAMES: &[&str] = &[$(stringify!($name)),*];
        const CLOUDS: &[&dyn Cloud] = &[$($name::CLOUD),*];
    };
}

clouds! {
    digitalocean
    hetzner
    aws
}

pub(crate) fn find(name: &str) -> Option<&'static dyn Cloud> {
    let found = NAMES.iter().zip(CLOUDS).find(|(known, _)| **known == name);
    found.map(|(_, cloud)| *cloud)
}

/// The cloud of a virtual IP with these parameters.
pub(crate) fn select(provider: &str, route_tables: &[String]) -> Result<&'static dyn Cloud> {
    let unknown = || Error::parameter("provider", provider, format!("must be one of: {}", NAMES.join(", ")));
    let cloud = find(provider).ok_or_else(unknown)?;
    if route_tables.is_empty() {
        return Ok(cloud);
    }
    let invalid = |allowed| Error::parameter("route_table", &route_tables.join(","), allowed);
    let is_id = |id: &String| {
        let digits = id.strip_prefix("rtb-").unwrap_or_default();
        !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    let cloud = cloud
        .with_route_tables()
        .ok_or_else(|| invalid("must not be set: only the provider aws has route tables"))?;
    if !route_tables.iter().all(is_id) {
        return Err(invalid(
            "must be route table IDs such as rtb-0123456789abcdef0, separated by commas",
        ));
    }
    Ok(cloud)
}

/// The IDs in the value of `route_table`.
pub(crate) fn route_tables(list: &str) -> Vec<String> {
    list.split([',', ' '])
        .filter(|id| !id.is_empty())
        .map(str::to_owned)
        .collect()
}

/// What can be known without a right at the API. Each method is one exchange, or none.
pub(crate) trait Cloud: Sync {
    /// As people call it.
    fn name(&self) -> &'static str;

    /// Lets us in. Which credentials that takes, and how they go with a request, is the cloud's own matter.
    ///
    /// # Errors
    /// [`Error::Parameter`] and [`Error::NoPermission`], naming `token_file`, `api_url` or `ssl_cacert`.
    fn open(&self, access: &Access<'_>, deadline: Deadline) -> Result<Box<dyn CloudApi>>;

    /// False if a machine can get credentials from its metadata service.
    fn needs_token(&self) -> bool {
        true
    }

    /// The credentials in a token file, without anything else that it contains.
    fn normalize_token(&self, text: &str) -> token::Parsed<String> {
        token::bearer(text)
    }

    /// This cloud for addresses that are entries in route tables, if it has those.
    fn with_route_tables(&self) -> Option<&'static dyn Cloud> {
        None
    }

    fn supports_ipv6(&self) -> bool {
        true
    }

    /// Whether the API may return an earlier state after it has returned a later one.
    fn has_stale_reads(&self) -> bool {
        false
    }

    /// Whether a plug is a machine's id: every other one is a name. Most clouds count their machines.
    fn is_id(&self, plug: &str) -> bool {
        plug.parse::<u64>().is_ok()
    }

    /// The id of the machine that this program runs on.
    fn own_id(&self, metadata: &Metadata, deadline: Deadline) -> Answer<String>;

    fn placement(&self, ip: IpAddr) -> AddressPlacement;

    /// Whether the metadata service knows which addresses a machine has.
    fn metadata_has_addresses(&self) -> bool {
        false
    }

    /// Whether this machine has the address, as the metadata service says, without the API and its limits; none where it
    /// does not say.
    fn metadata_says_here(&self, _: &Metadata, _ip: IpAddr, _: Deadline) -> Answer<Option<bool>> {
        Ok(None)
    }

    /// The address of this machine that packets for `ip` arrive at, if it is another one.
    fn private_address(&self, _: &Metadata, _ip: IpAddr, _: Deadline) -> Answer<Option<IpAddr>> {
        Ok(None)
    }
}

/// An API that lets us in. Each method is one exchange: no pause, no retry, no waiting for an effect.
pub(crate) trait CloudApi {
    fn server(&self) -> &Server;

    /// Whether an action has succeeded; none while it runs.
    fn progress(&self, action: &mut Action, deadline: Deadline) -> Answer<Option<()>>;

    fn machine(&self, id: &str, deadline: Deadline) -> Answer<Machine>;

    /// All machines, or those with this name, from all pages.
    fn machines(&self, name: Option<&str>, deadline: Deadline) -> Answer<Vec<Machine>>;

    /// Orders power on, or off without asking the operating system.
    fn switch(&self, machine: &str, to: Power, deadline: Deadline) -> Answer<Action>;

    /// During a fencing: whether a machine that was read as off really is. If it is not, this may switch it off.
    fn confirm_off(&self, _: &Machine, _: Deadline) -> Answer<bool> {
        Ok(true)
    }

    /// Fails if [`CloudApi::switch`] would lack a permission. Changes nothing.
    fn check_switch(&self, machine: &str, deadline: Deadline) -> Answer<()>;

    /// An order under way that ends in the machine without power, or without the state it was in.
    fn power_loss(&self, machine: &str, deadline: Deadline) -> Answer<Option<Action>>;

    /// Whose the address is.
    fn owner(&self, ip: IpAddr, deadline: Deadline) -> Answer<Owner>;

    /// The IDs of everything that an assignment would take the address from.
    fn holders(&self, ip: IpAddr, deadline: Deadline) -> Answer<Vec<String>> {
        match self.owner(ip, deadline)? {
            Owner::Machine(id) => Ok(vec![id]),
            Owner::Nobody => Ok(Vec::new()),
            Owner::Moving => Err(Failure::Later(
                Duration::ZERO,
                Error::State(format!("{ip} is being reassigned")),
            )),
        }
    }

    /// Whether an order for the address is being carried out; none where nobody can say.
    fn is_moving(&self, ip: IpAddr, deadline: Deadline) -> Answer<Option<bool>>;

    /// Orders the address to this machine, whoever has it.
    fn assign(&self, ip: IpAddr, machine: &str, deadline: Deadline) -> Answer<Action>;

    /// Fails if [`CloudApi::assign`] would lack a permission, or cannot work on this machine. Changes nothing.
    fn check_assign(&self, ip: IpAddr, machine: &str, deadline: Deadline) -> Answer<()>;
}

/// A machine, in the same words for every cloud.
#[derive(Debug, Clone)]
pub(crate) struct Machine {
    pub(crate) id: String,
    pub(crate) name: String,
    /// None when `status` is no word of which the meaning is known.
    pub(crate) power: Option<Power>,
    /// The cloud's own word.
    pub(crate) status: String,
    /// Whether an order for it is being carried out, or waits.
    pub(crate) busy: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Power {
    On,
    Off,
}

/// Whose an address is at the moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Owner {
    /// Its id.
    Machine(String),
    Nobody,
    /// An order is being carried out, and others are refused meanwhile.
    Moving,
}

/// Where the operating system of a machine must have an address that is routed to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AddressPlacement {
    /// Nowhere: packets arrive for another address of the machine.
    Nowhere,
    Loopback,
    /// The interface of the default route.
    Interface,
}

/// An order was accepted. What it does may take seconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct Action {
    #[serde(deserialize_with = "text")]
    pub(crate) id: String,
    /// The cloud's own word.
    pub(crate) status: String,
    #[serde(default, rename = "type", alias = "command")]
    pub(crate) kind: String,
}

/// An id, which is text here and a number in the JSON of some clouds.
fn text<'de, D: Deserializer<'de>>(json: D) -> std::result::Result<String, D::Error> {
    u64::deserialize(json).map(|number| number.to_string())
}

/// Why there is no answer.
#[derive(Debug)]
pub(crate) enum Failure {
    /// It may go well later, but not before this time has passed.
    Later(Duration, Error),
    /// There is no such thing.
    Missing(Error),
    /// Asking again is of no use.
    Final(Error),
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Error {
        match failure {
            Failure::Later(_, error) | Failure::Missing(error) | Failure::Final(error) => error,
        }
    }
}

pub(crate) type Answer<T> = std::result::Result<T, Failure>;

/// Asks until there is an answer, at a pace that the cloud allows, past refusals that pass by themselves.
///
/// # Errors
/// The last refusal when the deadline passes, or when it would before the cloud wants to be asked again; any final one at
/// once.
pub(crate) fn patiently<T>(
    waiting_for: &str,
    deadline: Deadline,
    mut look: impl FnMut(Deadline) -> Answer<Option<T>>,
) -> Result<T> {
    let mut pace = PACE.0;
    loop {
        let (pause, last) = match look(deadline.within(EXCHANGE)) {
            Ok(Some(found)) => return Ok(found),
            Ok(None) => (pace, deadline.timeout(waiting_for)),
            Err(Failure::Later(wait, error)) => (wait.max(pace), error),
            Err(failure) => return Err(failure.into()),
        };
        if pause >= deadline.remaining() {
            return Err(last);
        }
        deadline.pause(pause);
        pace = (pace * 2).min(PACE.1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_passes_is_asked_again_and_what_is_final_is_not() {
        let deadline = Deadline::after(Duration::from_secs(30));
        let mut looks = 0;
        let found = patiently("it", deadline, |_| {
            looks += 1;
            match looks {
                1 => Err(Failure::Later(Duration::ZERO, Error::State("busy".to_owned()))),
                2 => Ok(None),
                _ => Ok(Some(looks)),
            }
        });
        assert_eq!(found.unwrap(), 3);
        let no = || Failure::Final(Error::Refused("no".to_owned()));
        let refused: Result<()> = patiently("it", deadline, |_| Err(no()));
        assert_eq!(refused.unwrap_err().to_string(), "no");
    }

    #[test]
    fn nobody_waits_for_a_time_after_the_deadline() {
        let deadline = Deadline::after(Duration::from_secs(60));
        let later = || Failure::Later(Duration::from_secs(120), Error::State("too many requests".to_owned()));
        let result: Result<()> = patiently("it", deadline, |_| Err(later()));
        assert_eq!(result.unwrap_err().to_string(), "too many requests");
        assert!(!deadline.expired(), "it waited until the deadline");
        support::bench::at_most(deadline.age(), Duration::from_secs(5));
    }
}
