//! Checks, without changing anything, that this node could fence and move a virtual IP. Used by `baton setup` and `baton doctor`.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{Access, Answer, Cloud, CloudApi, Failure, Metadata, patiently};
use crate::error::{During, Error, Result};
use crate::sys::deadline::Deadline;
use crate::sys::files;
use crate::sys::http::Proxy;

/// How an agent reaches its cloud: the parameters that the virtual IP and the fence device have in common.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Account {
    pub(crate) provider: String,
    /// None with an EC2 instance role.
    pub(crate) token: Option<Token>,
    pub(crate) api_url: Option<String>,
    pub(crate) proxy: Option<Proxy>,
    /// Where the agents read the proxy's URL; none if it is a parameter.
    pub(crate) proxy_file: Option<String>,
    pub(crate) metadata_url: Option<String>,
    pub(crate) ca_file: Option<String>,
    /// Only for a fence device.
    pub(crate) region: Option<String>,
    /// Only for a virtual IP.
    pub(crate) route_tables: Vec<String>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Token {
    /// Where the agents read it.
    pub(crate) path: String,
    pub(crate) text: String,
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token")
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}

impl Token {
    /// Reads the file that `option` names, and keeps only the credentials in it.
    pub(crate) fn read(cloud: &dyn Cloud, option: &str, file: &Path) -> Result<Token> {
        let path = file.display().to_string();
        match cloud.normalize_token(&files::read_secret(option, file)?) {
            Ok(text) => Ok(Token { path, text }),
            Err(why) => Err(Error::State(format!("{option} {path} {why}"))),
        }
    }
}

impl Account {
    /// From the parameters of a resource. Reads the files with its token and its proxy.
    pub(crate) fn of(provider: &str, parameters: &BTreeMap<String, String>) -> Result<Account> {
        let get = |name: &str| parameters.get(name).filter(|value| !value.is_empty()).cloned();
        let proxy_file = get("api_proxy_file");
        let mut account = Account {
            provider: provider.to_owned(),
            token: None,
            api_url: get("api_url"),
            proxy: super::proxy(get("api_proxy").as_deref(), proxy_file.as_deref().map(Path::new))?,
            proxy_file,
            metadata_url: get("metadata_url"),
            ca_file: get("ssl_cacert"),
            region: get("region"),
            route_tables: super::route_tables(&get("route_table").unwrap_or_default()),
        };
        if let Some(file) = get("token_file") {
            account.token = Some(Token::read(account.cloud()?, "token_file", Path::new(&file))?);
        }
        Ok(account)
    }

    /// The inverse of [`Account::of`], without the provider.
    pub(crate) fn parameters(&self) -> Vec<(String, String)> {
        let public_proxy = self.proxy.as_ref().filter(|_| self.proxy_file.is_none());
        let all = [
            ("token_file", self.token.as_ref().map(|token| token.path.clone())),
            (
                "route_table",
                Some(self.route_tables.join(",")).filter(|list| !list.is_empty()),
            ),
            ("region", self.region.clone()),
            ("api_url", self.api_url.clone()),
            ("api_proxy", public_proxy.map(Proxy::to_string)),
            ("api_proxy_file", self.proxy_file.clone()),
            ("metadata_url", self.metadata_url.clone()),
            ("ssl_cacert", self.ca_file.clone()),
        ];
        let given = all
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)));
        given.collect()
    }

    pub(crate) fn cloud(&self) -> Result<&'static dyn Cloud> {
        super::select(&self.provider, &self.route_tables)
    }

    fn open(&self, deadline: Deadline) -> Result<Box<dyn CloudApi>> {
        let access = Access {
            token_file: None,
            token: self.token.as_ref().map(|token| token.text.as_str()),
            url: self.api_url.as_deref(),
            proxy: self.proxy.clone(),
            authorities: self.ca_file.as_deref().map(Path::new),
            metadata_url: self.metadata_url.as_deref(),
            region: self.region.as_deref(),
            route_tables: &self.route_tables,
        };
        self.cloud()?.open(&access, deadline)
    }

    pub(crate) fn own_id(&self, deadline: Deadline) -> Result<String> {
        let cloud = self.cloud()?;
        let metadata = Metadata::at(self.metadata_url.as_deref())?;
        retry(deadline, |exchange| cloud.own_id(&metadata, exchange)).during(format!(
            "cannot get this server's ID from the metadata service of {}",
            cloud.name()
        ))
    }

    /// Whether the API knows this machine, and permits switching it off and on.
    pub(crate) fn check_fencing(&self, id: &str, deadline: Deadline) -> Result<()> {
        let api = self.open(deadline)?;
        let name = self.cloud()?.name();
        let advice = format!("{name} has no server {id}: check that the credentials belong to its account or project");
        retry(deadline, |exchange| if_missing(api.machine(id, exchange), &advice))?;
        retry(deadline, |exchange| api.check_switch(id, exchange))
    }

    /// Whether the address can be assigned to this machine. Returns what it is assigned to now.
    pub(crate) fn check_address(&self, ip: IpAddr, deadline: Deadline) -> Result<Vec<String>> {
        let api = self.open(deadline)?;
        let name = self.cloud()?.name();
        let me = self.own_id(deadline)?;
        let advice =
            format!("{name} has no address {ip}: create it first, in the account or project of the credentials");
        let holders = retry(deadline, |exchange| if_missing(api.holders(ip, exchange), &advice))?;
        retry(deadline, |exchange| api.check_assign(ip, &me, exchange))?;
        Ok(holders)
    }
}

fn retry<T>(deadline: Deadline, mut request: impl FnMut(Deadline) -> Answer<T>) -> Result<T> {
    patiently("the cloud's response", deadline, |exchange| request(exchange).map(Some))
}

fn if_missing<T>(answer: Answer<T>, message: &str) -> Answer<T> {
    match answer {
        Err(Failure::Missing(_)) => Err(Failure::Final(Error::Refused(message.to_owned()))),
        other => other,
    }
}
