//! Machines of a cloud, switched through its API. What is particular about each cloud is in `src/cloud`.
//!
//! A plug is a machine's id or its name. A name is looked up for every fencing: the id that it had before may be that of a
//! machine which was replaced and is switched off.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Backend, dns_cache};
use crate::cloud::{self, Access, Action, Answer, Cloud, CloudApi, Failure, Machine, Metadata, Power};
use crate::error::{Error, Result};
use crate::fence::options::{self, FenceOption, Kind, Options, Values};
use crate::fence::power::{FenceDevice, Listed, State, Status};
use crate::fence::{journal, secret};
use crate::sys::deadline::Deadline;

/// Clouds take seconds, and count every question.
const PACE: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(1));
/// The metadata service is a matter of milliseconds, or not there.
const METADATA_LIMIT: Duration = Duration::from_secs(1);
/// Options of other devices that are not honoured here: whoever set one relies on it.
const OF_OTHERS: [&str; 3] = ["ssl_pin", "ssl_insecure", "ssl_cert"];

pub(super) const BACKEND: Backend = Backend {
    names: cloud::NAMES,
    about: "cloud servers. A plug is a server ID or name. A plug that has the form of an ID is always an ID, and a \
        name that several servers share is rejected. With aws, the name is the tag Name, and the stop is forced. To prevent a fence race, a node that is itself being powered off \
        does not fence another node. Raise power_timeout above the default: cloud APIs are slow, and pending actions \
        on the same server run first.",
    options: &[
        FenceOption::new(
            "token_file",
            Kind::Text("path"),
            "File that contains the API token, mode 0600, owned by root; default: password, password_file or \
             password_script. For aws, a file with an access key; default: the instance role (clouds)",
        ),
        FenceOption::new(
            "region",
            Kind::Text("name"),
            "Region of the instances; default: this node's region (aws)",
        ),
        FenceOption::new(
            "api_url",
            Kind::Text("url"),
            "Base URL of the API; default: the provider's public endpoint (clouds)",
        ),
        FenceOption::new(
            "api_proxy",
            Kind::Text("url"),
            "HTTP proxy for the API, such as http://proxy.example:3128; not used for the metadata service (clouds)",
        ),
        FenceOption::new(
            "api_proxy_file",
            Kind::Text("path"),
            "File that contains the proxy's URL with a user name and password, mode 0600, owned by root; overrides \
             api_proxy (clouds)",
        ),
        FenceOption::new(
            "metadata_url",
            Kind::Text("url"),
            "URL of the instance metadata service (clouds)",
        )
        .default("http://169.254.169.254"),
        FenceOption::new(
            "state_dir",
            Kind::Text("path"),
            "Directory that caches the API's IP addresses, so that fencing works while DNS is down (clouds)",
        )
        .default("/var/lib/baton/fence"),
    ],
    open: |options, deadline| Ok(Box::new(Machines::new(options, deadline)?)),
};

struct Machines {
    cloud: &'static dyn Cloud,
    api: Box<dyn CloudApi>,
    metadata: Metadata,
    /// The action is off or reboot, so it may send stop requests.
    is_fencing: bool,
    /// The cloud wants to be left alone for so long.
    pause: Option<Deadline>,
    /// By machine: the last order.
    orders: BTreeMap<String, Action>,
    /// Whether it was asked if somebody switches this node off: once, before the first order.
    asked: bool,
    /// The id of each plug's machine, from the first look on: what is proven is about one machine.
    pinned: BTreeMap<String, String>,
    /// What is wrong with the names in the last list.
    confusions: Vec<String>,
}

impl Machines {
    fn new(options: &Options, deadline: Deadline) -> Result<Machines> {
        let values = &options.values;
        let name = values.text("backend").unwrap_or_default();
        let cloud = cloud::find(name).ok_or_else(|| Error::parameter("backend", name, "must be a cloud provider"))?;
        let api = let_in(cloud, values, deadline)?;
        let cache = values
            .path("state_dir")
            .unwrap_or_default()
            .join(format!("{name}.json"));
        dns_cache::resolve(api.server(), &cache, deadline);
        Ok(Machines {
            cloud,
            api,
            metadata: Metadata::at(values.text("metadata_url"))?,
            is_fencing: matches!(options.action, options::Action::Off | options::Action::Reboot),
            pause: None,
            orders: BTreeMap::new(),
            asked: false,
            pinned: BTreeMap::new(),
            confusions: Vec::new(),
        })
    }

    /// Sends one request, and respects the API's rate limit.
    fn ask<T>(&mut self, exchange: impl FnOnce(&dyn CloudApi) -> Answer<T>) -> Result<T> {
        if let Some(pause) = self.pause.filter(|pause| !pause.expired()) {
            let seconds = pause.remaining().as_secs() + 1;
            return Err(self.unexpected(format!("too many requests (rate limit); retry in {seconds} s")));
        }
        exchange(self.api.as_ref()).map_err(|failure| {
            if let Failure::Later(wait, _) = &failure
                && !wait.is_zero()
            {
                self.pause = Some(Deadline::after(*wait));
            }
            failure.into()
        })
    }

    /// The machine behind a plug: always the one of the first look.
    fn machine(&mut self, plug: &str, deadline: Deadline) -> Result<Machine> {
        let Some(id) = self.pinned.get(plug).cloned() else {
            let found = self.find(plug, deadline)?;
            self.pinned.insert(plug.to_owned(), found.id.clone());
            return Ok(found);
        };
        let now = self.by_id(&id, deadline)?;
        let is_named = |machine: &Machine| self.cloud.is_id(plug) || machine.name == plug;
        now.filter(is_named).ok_or_else(|| {
            Error::Refused(format!(
                "{plug} was server {id} at {}, but that server has just been deleted or renamed; this does not prove \
                 that the node is off",
                self.cloud.name()
            ))
        })
    }

    fn find(&mut self, plug: &str, deadline: Deadline) -> Result<Machine> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte);
        if plug.is_empty() || !plug.bytes().all(plain) {
            return Err(Error::parameter("plug", plug, "must be a server ID or name"));
        }
        if self.cloud.is_id(plug) {
            return self.by_id(plug, deadline)?.ok_or_else(|| self.missing(plug));
        }
        let machines = self.ask(|api| api.machines(Some(plug), deadline))?;
        let mut found = machines.into_iter().filter(|machine| machine.name == plug);
        match (found.next(), found.next()) {
            (Some(machine), None) => Ok(machine),
            (Some(_), Some(_)) => Err(Error::Refused(format!(
                "{} has several servers named {plug}: use the server ID as the plug",
                self.cloud.name()
            ))),
            (None, _) => Err(self.missing(plug)),
        }
    }

    fn by_id(&mut self, id: &str, deadline: Deadline) -> Result<Option<Machine>> {
        let found = self.ask(|api| match api.machine(id, deadline) {
            Ok(machine) => Ok(Some(machine)),
            Err(Failure::Missing(_)) => Ok(None),
            Err(other) => Err(other),
        })?;
        match found {
            Some(machine) if machine.id != id => {
                Err(self.unexpected(format!("server {} instead of the requested server {id}", machine.id)))
            }
            other => Ok(other),
        }
    }

    fn missing(&self, plug: &str) -> Error {
        Error::Refused(format!(
            "{} has no server {plug} that is visible to this token; this does not prove that the node is off: check \
             plug, pcmk_host_map and the token",
            self.cloud.name()
        ))
    }

    fn unexpected(&self, got: String) -> Error {
        Error::Unexpected {
            from: self.cloud.name().to_owned(),
            got,
        }
    }

    /// Whether this node itself is being switched off: then the other side has won, and must not be shot back.
    fn check_that_we_are_not_fenced(&mut self, deadline: Deadline) -> Result<()> {
        // While the cloud wants to be left alone, the order is not given either.
        if self.asked || self.pause.is_some_and(|pause| !pause.expired()) {
            return Ok(());
        }
        self.asked = true;
        // The order needs the rest of the time, and must not be held up by what this question is answered.
        let within = deadline.within(deadline.remaining() / 3);
        let Some(me) = self.own_id(within) else {
            return Ok(());
        };
        match self.api.power_loss(&me, within).map_err(Error::from) {
            Ok(None) => Ok(()),
            Ok(Some(action)) => Err(Error::Refused(format!(
                "this node (server {me}) is itself being powered off by action {} ({}); refusing to fence another \
                 node",
                action.id, action.kind
            ))),
            // What cannot be asked must not save the other one.
            Err(error) => {
                journal::warn(&format!("cannot check whether this node is being powered off: {error}"));
                Ok(())
            }
        }
    }

    /// Why the last order to a machine came to nothing, if it did.
    fn failed_order(&mut self, id: &str, deadline: Deadline) -> Option<Error> {
        let mut action = self.orders.remove(id)?;
        match self.ask(|api| api.progress(&mut action, deadline)) {
            Err(error @ Error::Refused(_)) => Some(error),
            // Not known yet, or done: the state will follow.
            Ok(_) | Err(_) => {
                self.orders.insert(id.to_owned(), action);
                None
            }
        }
    }

    fn own_id(&self, deadline: Deadline) -> Option<String> {
        self.cloud.own_id(&self.metadata, deadline.within(METADATA_LIMIT)).ok()
    }
}

impl FenceDevice for Machines {
    fn describe(&mut self, deadline: Deadline) -> Result<String> {
        let me = match self.own_id(deadline) {
            Some(me) => format!("this node is server {me}"),
            None => "this node is not one of its servers".to_owned(),
        };
        Ok(format!("{}, {me}", self.cloud.name()))
    }

    fn status(&mut self, plug: &str, deadline: Deadline) -> Result<Status> {
        let machine = self.machine(plug, deadline)?;
        let state = state(&machine)
            .ok_or_else(|| self.unexpected(format!("unknown status \"{}\" for {plug}", machine.status)))?;
        if state == State::Off && !machine.busy {
            let is_off = !self.is_fencing || self.ask(|api| api.confirm_off(&machine, deadline))?;
            return Ok(Status::Is(if is_off { State::Off } else { State::On }));
        }
        if let Some(error) = self.failed_order(&machine.id, deadline) {
            return Ok(Status::OrderFailed(error));
        }
        match state {
            State::On => Ok(Status::Is(State::On)),
            // Something is still being done to it, which may be switching it on.
            State::Off => Err(self.unexpected(format!("{plug} is off, but an action on it is still in progress"))),
        }
    }

    fn switch(&mut self, plug: &str, to: State, deadline: Deadline) -> Result<()> {
        let power = match to {
            State::On => Power::On,
            State::Off => Power::Off,
        };
        if to == State::Off {
            self.check_that_we_are_not_fenced(deadline)?;
        }
        let id = self.machine(plug, deadline)?.id;
        let action = self.ask(|api| api.switch(&id, power, deadline));
        let action = action.map_err(|error| match error {
            // Whether it lasts, the next look at the state says: it may be off already.
            Error::Refused(got) => self.unexpected(got),
            other => other,
        })?;
        self.orders.insert(id, action);
        Ok(())
    }

    fn list(&mut self, deadline: Deadline) -> Result<Vec<Listed>> {
        let machines = self.ask(|api| api.machines(None, deadline))?;
        self.confusions = confusions(&machines, self.cloud);
        let listed = machines.into_iter().map(|machine| Listed {
            state: state(&machine),
            plug: machine.id,
            alias: machine.name,
        });
        Ok(listed.collect())
    }

    fn plug_warnings(&mut self, plug: &str, deadline: Deadline) -> Result<Vec<String>> {
        let mut warnings = Vec::new();
        if self.machine(plug, deadline)?.busy {
            warnings.push(format!(
                "an action on {plug} is in progress, and {} accepts no other until it finishes; backups and resizes \
                 delay fencing",
                self.cloud.name()
            ));
        }
        Ok(warnings)
    }

    fn warnings(&self) -> Vec<String> {
        self.confusions.clone()
    }

    fn pace(&self) -> (Duration, Duration) {
        PACE
    }
}

fn state(machine: &Machine) -> Option<State> {
    machine.power.map(|power| match power {
        Power::On => State::On,
        Power::Off => State::Off,
    })
}

/// Names in a list that cannot be plugs, in sentences for the administrator.
fn confusions(machines: &[Machine], cloud: &dyn Cloud) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let names = machines.iter().map(|machine| machine.name.as_str());
    let several: BTreeSet<&str> = names.filter(|name| !name.is_empty() && !seen.insert(*name)).collect();
    let several = several.into_iter().map(|name| {
        format!("several servers are named {name}, so fencing by that name fails: use the server ID as the plug")
    });
    let ids = machines.iter().filter(|machine| cloud.is_id(&machine.name));
    let ids = ids.map(|Machine { id, name, .. }| {
        format!("server {id} is named {name}, which as a plug would be read as the ID of another server: rename it")
    });
    several.chain(ids).collect()
}

fn let_in(cloud: &dyn Cloud, values: &Values, deadline: Deadline) -> Result<Box<dyn CloudApi>> {
    for name in OF_OTHERS {
        let refused = !matches!(values.flag(name), Ok(false));
        if let Some(given) = values.text(name).filter(|_| refused) {
            let allowed = "is not supported for cloud backends: the API certificate is always verified against a CA \
                and the host name";
            return Err(Error::parameter(name, given, allowed));
        }
    }
    let file = values.path("token_file");
    let token = match &file {
        Some(_) => None,
        None => secret::password(values, deadline)?,
    };
    let authorities = values.path("ssl_cacert");
    let access = Access {
        token_file: file.as_deref(),
        token: token.as_deref(),
        url: values.text("api_url"),
        proxy: cloud::proxy(values.text("api_proxy"), values.path("api_proxy_file").as_deref())?,
        authorities: authorities.as_deref(),
        metadata_url: values.text("metadata_url"),
        region: values.text("region"),
        route_tables: &[],
    };
    cloud.open(&access, deadline)
}
