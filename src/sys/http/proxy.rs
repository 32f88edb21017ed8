//! An HTTP proxy, as options and files name it. Its URL may contain a password, so no message repeats it.

use std::fmt;
use std::path::Path;

use serde::{Deserialize, Serialize};
use url::Url;

use super::{Peer, parse};
use crate::error::{Error, Result};
use crate::sys::{files, text};

/// Serialized as its whole URL, and displayed without the login.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Proxy {
    url: Url,
    pub(super) settings: ureq::Proxy,
}

impl Proxy {
    /// From an option whose value other users can see. `file_option` is the one for a URL with a password.
    pub(crate) fn without_login(option: &str, url: &str, file_option: &str) -> Result<Proxy> {
        if url.contains('@') {
            let allowed = format!(
                "must not contain a user name or password: save the URL in a file of mode 0600, and use {file_option}"
            );
            return Err(Error::parameter(option, "***", allowed));
        }
        Proxy::try_from(url.to_owned()).map_err(|allowed| Error::parameter(option, url, allowed))
    }

    /// From a file that only root can read. The error is not [`Error::Parameter`], because another node's file may be right.
    pub(crate) fn read(option: &str, file: &Path) -> Result<Proxy> {
        // A URL that is given in place of its file must not be echoed.
        if file.to_string_lossy().contains('@') && !file.exists() {
            return Err(Error::State(format!(
                "{option} names no existing file: it takes a path, not the URL itself"
            )));
        }
        let content = files::read_secret(option, file)?;
        let proxy = match Vec::from_iter(text::entries(&content))[..] {
            [(url, _)] => Proxy::try_from(url.to_owned()),
            _ => Err("must be the only line"),
        };
        proxy.map_err(|allowed| Error::State(format!("the proxy's URL in {option} {} {allowed}", file.display())))
    }

    pub(super) fn peer(&self) -> Option<Peer> {
        Peer::of(&self.url)
    }
}

impl TryFrom<String> for Proxy {
    type Error = &'static str;

    fn try_from(text: String) -> std::result::Result<Proxy, &'static str> {
        const FORM: &str = "must have the form http://HOST:PORT, or in a file http://USER:PASSWORD@HOST:PORT with special \
                            characters percent-encoded";
        let url = match text.split_once("://") {
            None => parse(&format!("http://{text}")),
            Some(("http", _)) => parse(&text),
            Some(_) => {
                return Err(
                    "must begin with http://, also for HTTPS requests: TLS and SOCKS proxies are not supported",
                );
            }
        };
        let url = url
            .filter(|url| url.path() == "/" && Peer::of(url).is_some())
            .ok_or(FORM)?;
        let settings = ureq::Proxy::new(url.as_str()).map_err(|_| FORM)?;
        Ok(Proxy { url, settings })
    }
}

impl From<Proxy> for String {
    fn from(proxy: Proxy) -> String {
        proxy.url.into()
    }
}

impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url.origin().ascii_serialization())
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
