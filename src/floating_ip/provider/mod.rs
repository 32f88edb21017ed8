//! Addresses that a cloud routes to one of its machines at a time.
//!
//! An assignment is done when the cloud says so of its own address, not when it accepts the order. Nothing is taken away at
//! stop: the next owner's order moves the address, and a node that is gone could not give it back anyway.

mod bring;

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use super::config::Config;
use crate::cloud::{self, Access, Answer, Cloud, CloudApi, Failure, Metadata, Owner};
use crate::error::{During, Error, Result};
use crate::ocf::log;
use crate::sys::deadline::Deadline;

pub(crate) use crate::cloud::AddressPlacement;
pub(crate) use bring::bring;

/// They span about four seconds.
const REREADS: u32 = 4;

/// The parameters that only a cloud needs, as they were written.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Settings {
    pub(crate) provider: String,
    pub(crate) token_file: Option<PathBuf>,
    pub(crate) route_tables: Vec<String>,
    pub(crate) server_id: Option<u64>,
    pub(crate) api_url: Option<String>,
    pub(crate) api_proxy: Option<String>,
    pub(crate) api_proxy_file: Option<PathBuf>,
    pub(crate) metadata_url: Option<String>,
    pub(crate) authorities: Option<PathBuf>,
}

/// A cloud, and what it tells this machine about itself.
pub(crate) struct Provider {
    pub(crate) cloud: &'static dyn Cloud,
    metadata: Metadata,
    /// This machine's id, if it is configured.
    server_id: Option<u64>,
}

impl Provider {
    /// Whether this machine has the address, as far as it can tell without the API; none where it cannot.
    pub(crate) fn metadata_says_here(&self, ip: IpAddr, deadline: Deadline) -> Answer<Option<bool>> {
        self.cloud.metadata_says_here(&self.metadata, ip, deadline)
    }

    /// The private address that packets for `ip` arrive at, if there is one and the machine can tell: worth a second, not a
    /// failed stop.
    pub(crate) fn private_address(&self, ip: IpAddr, deadline: Deadline) -> Option<IpAddr> {
        let within = deadline.within(Duration::from_secs(1));
        let found = self.cloud.private_address(&self.metadata, ip, within);
        found
            .map_err(Error::from)
            .inspect_err(|error| log::warning(&format!("cannot reset client connections: {error}")))
            .ok()
            .flatten()
    }

    fn open(&self, settings: &Settings, deadline: Deadline) -> Result<Box<dyn CloudApi>> {
        let access = Access {
            token_file: settings.token_file.as_deref(),
            token: None,
            url: settings.api_url.as_deref(),
            proxy: cloud::proxy(settings.api_proxy.as_deref(), settings.api_proxy_file.as_deref())?,
            authorities: settings.authorities.as_deref(),
            metadata_url: settings.metadata_url.as_deref(),
            region: None,
            route_tables: &settings.route_tables,
        };
        self.cloud.open(&access, deadline)
    }

    fn own_id(&self, deadline: Deadline) -> Result<String> {
        if let Some(id) = self.server_id {
            return Ok(id.to_string());
        }
        let look = |exchange| self.cloud.own_id(&self.metadata, exchange).map(Some);
        cloud::patiently("this node's server ID", deadline, look).during("querying the metadata service")
    }
}

pub(crate) fn names() -> &'static [&'static str] {
    cloud::NAMES
}

/// The cloud that the address belongs to; none for an address of the local network.
pub(crate) fn open(config: &Config) -> Result<Option<Provider>> {
    let Some(settings) = &config.cloud else { return Ok(None) };
    let cloud = cloud::select(&settings.provider, &settings.route_tables)?;
    let metadata = Metadata::at(settings.metadata_url.as_deref())?;
    Ok(Some(Provider {
        cloud,
        metadata,
        server_id: settings.server_id,
    }))
}

/// Whether the API says that the address is here.
pub(crate) fn owned(provider: &Provider, settings: &Settings, ip: IpAddr, deadline: Deadline) -> Result<bool> {
    let api = provider.open(settings, deadline)?;
    let me = Owner::Machine(provider.own_id(deadline)?);
    // One stale response must not restart the resource.
    let mut rereads = if provider.cloud.has_stale_reads() { REREADS } else { 0 };
    let look = |exchange| {
        let owner = match api.owner(ip, exchange) {
            // An address that was given back to the cloud is nobody's.
            Err(Failure::Missing(_)) => Owner::Nobody,
            other => other?,
        };
        if owner != me && rereads > 0 {
            rereads -= 1;
            return Ok(None);
        }
        Ok((owner != Owner::Moving).then_some(owner))
    };
    let owner = cloud::patiently("the current assignment of the virtual IP", deadline, look)?;
    Ok(owner == me)
}

/// Whether this node could order the address: the token can be read, and the machine knows its id.
pub(crate) fn check(provider: &Provider, settings: &Settings, deadline: Deadline) -> Result<()> {
    provider.open(settings, deadline)?;
    provider.own_id(deadline).map(drop)
}
