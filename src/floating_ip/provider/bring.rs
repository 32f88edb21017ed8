//! Brings an address to this machine: asks who has it, orders it here if need be, waits until it is here.
//!
//! An accepted order stands, whatever is heard of it: from then on only the deadline ends the wait for the address.

use std::net::IpAddr;
use std::time::Duration;

use super::{Provider, Settings};
use crate::cloud::{self, Action, Answer, CloudApi, Failure, Owner};
use crate::error::{Error, Result};
use crate::ocf::log;
use crate::sys::deadline::Deadline;

pub(crate) fn bring(provider: &Provider, settings: &Settings, ip: IpAddr, deadline: Deadline) -> Result<()> {
    let api = provider.open(settings, deadline)?;
    let me = provider.own_id(deadline)?;
    let waiting_for = format!("the assignment of {ip} to server {me}");
    let mut bringing = Bringing {
        provider,
        api: api.as_ref(),
        me,
        ip,
        accepted: None,
        trouble: None,
    };
    let look = |exchange| bringing.look(exchange);
    let brought = cloud::patiently(&waiting_for, deadline, look);
    match bringing.trouble {
        Some(trouble) => brought.map_err(|error| Error::State(format!("{trouble}; then: {error}"))),
        None => brought,
    }
}

struct Bringing<'a> {
    provider: &'a Provider,
    api: &'a dyn CloudApi,
    me: String,
    ip: IpAddr,
    /// The order that was accepted, until it is known to have failed.
    accepted: Option<Action>,
    /// What an order that failed had to say.
    trouble: Option<String>,
}

impl Bringing<'_> {
    fn look(&mut self, exchange: Deadline) -> Answer<Option<()>> {
        match self.accepted.take() {
            None => self.order(exchange),
            Some(action) => self.follow(action, exchange),
        }
    }

    fn order(&mut self, exchange: Deadline) -> Answer<Option<()>> {
        let mine = match self.api.owner(self.ip, exchange) {
            Ok(Owner::Machine(owner)) => owner == self.me,
            Ok(Owner::Nobody) => false,
            Ok(Owner::Moving) => return Ok(None),
            Err(Failure::Missing(error)) => return Err(Failure::Final(self.unknown(&error))),
            Err(failure) => return Err(failure),
        };
        // Another node's order that was accepted before this start would take the address away again.
        if mine {
            match self.api.is_moving(self.ip, exchange) {
                Ok(Some(true)) => return Ok(None),
                Ok(Some(false)) => {
                    let lags = matches!(self.provider.metadata_says_here(self.ip, exchange), Ok(Some(false)));
                    return Ok((!lags).then_some(()));
                }
                Err(Failure::Later(wait, error)) => return Err(Failure::Later(wait, error)),
                // Nobody can say: an order of our own comes after all others.
                Ok(None) | Err(Failure::Missing(_) | Failure::Final(_)) => {}
            }
        }
        // An order without an answer may have been taken: who has the address is asked again before it is repeated.
        match self.api.assign(self.ip, &self.me, exchange) {
            Ok(action) => self.follow(action, exchange),
            Err(Failure::Missing(error) | Failure::Final(error)) if mine => {
                log::warning(&format!(
                    "{} is already on this node and was not reassigned: {error}",
                    self.ip
                ));
                Ok(Some(()))
            }
            Err(failure) => Err(failure),
        }
    }

    fn follow(&mut self, mut action: Action, exchange: Deadline) -> Answer<Option<()>> {
        let progress = self.api.progress(&mut action, exchange);
        self.accepted = Some(action);
        match progress {
            Ok(None) => Ok(None),
            Err(Failure::Later(wait, error)) => Err(Failure::Later(wait, error)),
            // The order itself failed: the next look gives it again.
            Err(Failure::Final(Error::Refused(text))) => {
                log::warning(&text);
                self.accepted = None;
                self.trouble = Some(text.clone());
                Err(Failure::Later(Duration::ZERO, Error::State(text)))
            }
            // A token that may not read orders: whose the address is tells as well.
            Ok(Some(())) | Err(Failure::Missing(_) | Failure::Final(_)) => self.here(exchange),
        }
    }

    fn here(&self, exchange: Deadline) -> Answer<Option<()>> {
        let here = match self.provider.metadata_says_here(self.ip, exchange) {
            // The metadata service may lag behind the API, and it is what the first monitor asks.
            Ok(Some(here)) => here,
            Ok(None) | Err(_) => {
                let owner = self.api.owner(self.ip, exchange).map_err(|failure| match failure {
                    Failure::Later(wait, error) => Failure::Later(wait, error),
                    Failure::Missing(error) | Failure::Final(error) => Failure::Later(Duration::ZERO, error),
                })?;
                owner == Owner::Machine(self.me.clone())
            }
        };
        Ok(here.then_some(()))
    }

    fn unknown(&self, error: &Error) -> Error {
        Error::State(format!(
            "{} does not know this IP address: {error}; check that {} belongs to the account (project) of the token",
            self.provider.cloud.name(),
            self.ip
        ))
    }
}
