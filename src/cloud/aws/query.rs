//! The EC2 Query API: signed requests, pages, and the meaning of its errors.

use std::cell::RefCell;
use std::time::Duration;

use super::credentials::Credentials;
use super::imds::Session;
use super::signature::{self, Post};
use crate::cloud::{Access, Answer, Failure, Metadata, client, patiently, token};
use crate::error::{During, Error, Result};
use crate::sys::deadline::Deadline;
use crate::sys::http::{Method, Request, Response, Server};
use crate::xml::Element;

const VERSION: &str = "2016-11-15";
/// The metadata service has a role's new credentials at least five minutes before the old ones expire.
const ROLE_CACHE: Duration = Duration::from_secs(60);
/// EC2 refills its request buckets every second, and sends no `Retry-After`.
const THROTTLING_PAUSE: Duration = Duration::from_secs(1);
const THROTTLING: [&str; 5] = [
    "RequestLimitExceeded",
    "EC2ThrottledException",
    "Throttling",
    "ThrottlingException",
    "RequestThrottled",
];
/// Besides any status 5xx. The first ones mean that an earlier change is not complete, or not visible everywhere yet.
const TRANSIENT: [&str; 5] = [
    "IncorrectInstanceState",
    "IncorrectState",
    "RouteAlreadyExists",
    "PriorRequestNotComplete",
    "RequestTimeout",
];

pub(super) type Fields<'a> = &'a [(&'a str, &'a str)];

pub(super) struct Ec2 {
    pub(super) server: Server,
    pub(super) metadata: Metadata,
    region: String,
    /// None: the instance role is used.
    key: Option<Credentials>,
    role: RefCell<Option<(Credentials, Deadline)>>,
}

/// A request that failed.
pub(super) struct Rejection {
    /// EC2's error code; empty if there was no response from EC2.
    pub(super) code: String,
    pub(super) failure: Failure,
}

impl From<Failure> for Rejection {
    fn from(failure: Failure) -> Rejection {
        let code = String::new();
        Rejection { code, failure }
    }
}

impl From<Rejection> for Failure {
    fn from(rejection: Rejection) -> Failure {
        rejection.failure
    }
}

impl Ec2 {
    pub(super) fn open(access: &Access<'_>, deadline: Deadline) -> Result<Ec2> {
        let key = token::load(access, Credentials::parse)?;
        let metadata = Metadata::at(access.metadata_url)?;
        let own_region = |exchange| Session::open(&metadata, exchange)?.get("placement/region").map(Some);
        let region = match access.region {
            Some(region) => region.to_owned(),
            None => patiently("the region", deadline, own_region).during("cannot get this instance's region")?,
        };
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        // An availability zone ends with a letter.
        if !region.bytes().all(is_plain) || !region.ends_with(|last: char| last.is_ascii_digit()) {
            return Err(Error::parameter(
                "region",
                &region,
                "must be an AWS region such as eu-central-1",
            ));
        }
        Ok(Ec2 {
            server: client::server(access, &endpoint(&region))?,
            metadata,
            region,
            key,
            role: RefCell::new(None),
        })
    }

    fn credentials(&self, deadline: Deadline) -> Answer<Credentials> {
        if let Some(key) = &self.key {
            return Ok(key.clone());
        }
        if let Some((cached, until)) = &*self.role.borrow()
            && !until.expired()
        {
            return Ok(cached.clone());
        }
        let fresh = Session::open(&self.metadata, deadline)?.role_credentials()?;
        self.role.replace(Some((fresh.clone(), Deadline::after(ROLE_CACHE))));
        Ok(fresh)
    }

    pub(super) fn call(
        &self,
        action: &str,
        fields: Fields<'_>,
        deadline: Deadline,
    ) -> std::result::Result<Element, Rejection> {
        let credentials = self.credentials(deadline)?;
        let form = signature::form(&[&[("Action", action), ("Version", VERSION)], fields].concat());
        let post = Post {
            host: self.server.name(),
            path: &format!("{}/", self.server.base()),
            region: &self.region,
            form: &form,
            time: time::OffsetDateTime::now_utc(),
        };
        let signed = post.headers(&credentials).map_err(Failure::Final)?;
        let mut headers: Vec<_> = signed.iter().map(|(name, value)| (*name, value.as_str())).collect();
        headers.push(("Accept", "text/xml"));
        let request = Request {
            method: Method::Post,
            target: "/",
            headers: &headers,
            body: Some(form.as_bytes()),
        };
        let response = self.server.send(&request, deadline);
        let response = response.map_err(|error| Failure::Later(Duration::ZERO, error))?;
        match parse(&response.body) {
            Some(root) if response.status == 200 && root.name == format!("{action}Response") => Ok(root),
            _ => Err(rejection(action, &response, &credentials)),
        }
    }

    /// The entries of `list` on all pages. A page may be empty although another one follows.
    pub(super) fn describe(
        &self,
        action: &str,
        fields: Fields<'_>,
        list: &str,
        deadline: Deadline,
    ) -> Answer<Vec<Element>> {
        let mut next: Option<String> = None;
        client::pages(|_| {
            let mut fields = fields.to_vec();
            fields.extend(next.as_deref().map(|token| ("NextToken", token)));
            let page = self.call(action, &fields, deadline)?;
            next = page.content("nextToken").map(str::to_owned);
            Ok((page.items(list).to_vec(), next.is_some()))
        })
    }

    /// Asks whether a request would be permitted.
    pub(super) fn dry_run(&self, action: &str, fields: Fields<'_>, deadline: Deadline) -> Answer<()> {
        permitted(self.call(action, &[&[("DryRun", "true")], fields].concat(), deadline))
    }
}

/// For a request that is expected to fail: only a missing permission or a transient error counts.
pub(super) fn permitted(result: std::result::Result<Element, Rejection>) -> Answer<()> {
    match result.map_err(Failure::from) {
        Err(failure @ (Failure::Later(..) | Failure::Final(Error::NoPermission { .. }))) => Err(failure),
        _ => Ok(()),
    }
}

fn endpoint(region: &str) -> String {
    let domain = match region.split('-').next() {
        Some("cn") => "amazonaws.com.cn",
        Some("eusc") => "amazonaws.eu",
        _ => "amazonaws.com",
    };
    format!("https://ec2.{region}.{domain}")
}

fn rejection(action: &str, response: &Response, credentials: &Credentials) -> Rejection {
    let root = parse(&response.body).unwrap_or_default();
    let field = |name: &str| {
        root.content(&format!("Errors/Error/{name}"))
            .or(root.content(&format!("Error/{name}")))
    };
    let code = field("Code").unwrap_or_default();
    let mut said = match field("Message") {
        // The encoded part is long, and readable only with another permission.
        Some(message) => format!(
            "{code}: {}",
            message.split(" Encoded authorization").next().unwrap_or_default()
        ),
        None => format!("status {}: {}", response.status, response.excerpt()),
    };
    // An error about a signature may quote the request's headers.
    if let Some(token) = &credentials.token {
        said = said.replace(token, "***");
    }
    let unexpected = |got: String| Error::Unexpected {
        from: format!("Amazon EC2 for {action}"),
        got,
    };
    let denied = |advice: &str| {
        Failure::Final(Error::NoPermission {
            what: format!("ec2:{action}"),
            hint: format!("{advice} ({said})"),
        })
    };
    let failure = match (code, response.status) {
        _ if THROTTLING.contains(&code) || response.status == 429 => {
            Failure::Later(THROTTLING_PAUSE, unexpected(format!("too many requests ({said})")))
        }
        ("UnauthorizedOperation" | "AccessDenied", _) => denied("allow it in the IAM policy, see docs/cloud.md"),
        ("AuthFailure" | "RequestExpired", _) | (_, 401 | 403) => {
            denied("check the credentials, and this node's clock")
        }
        ("InvalidInstanceID.NotFound" | "InvalidAddress.NotFound", _) => Failure::Missing(unexpected(said)),
        _ if TRANSIENT.contains(&code) => Failure::Later(Duration::ZERO, unexpected(said)),
        (_, 200 | 500..) => Failure::Later(Duration::ZERO, unexpected(said)),
        _ => Failure::Final(Error::Refused(format!("Amazon EC2 refused {action}: {said}"))),
    };
    let code = code.to_owned();
    Rejection { code, failure }
}

fn parse(body: &[u8]) -> Option<Element> {
    Element::parse(std::str::from_utf8(body).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(status: u16, code: &str, message: &str) -> Failure {
        let body = format!(
            "<Response><Errors><Error><Code>{code}</Code><Message>{message}</Message></Error></Errors></Response>"
        );
        let response = Response {
            status,
            headers: Vec::new(),
            body: body.into_bytes(),
        };
        let credentials = Credentials {
            access_key_id: "AKID".to_owned(),
            secret_access_key: "key".to_owned(),
            token: Some("s3cret".to_owned()),
        };
        rejection("StopInstances", &response, &credentials).failure
    }

    #[test]
    fn errors_are_transient_missing_denied_or_final() {
        for (status, code, expected) in [
            (503, "RequestLimitExceeded", "pause"),
            (400, "Throttling", "pause"),
            (500, "InternalError", "retry"),
            (400, "IncorrectInstanceState", "retry"),
            (400, "InvalidInstanceID.NotFound", "missing"),
            (403, "UnauthorizedOperation", "denied"),
            (401, "AuthFailure", "denied"),
            (400, "RequestExpired", "denied"),
            (400, "OperationNotPermitted", "final"),
            (400, "InvalidRouteTableID.NotFound", "final"),
        ] {
            let found = match failure(status, code, "text") {
                Failure::Later(Duration::ZERO, _) => "retry",
                Failure::Later(..) => "pause",
                Failure::Missing(_) => "missing",
                Failure::Final(Error::NoPermission { .. }) => "denied",
                Failure::Final(_) => "final",
            };
            assert_eq!(found, expected, "{code}");
        }
    }

    #[test]
    fn a_refusal_begins_with_the_permission_and_has_no_secret() {
        let message = "Not for s3cret. Encoded authorization failure message: AAAA";
        let text = Error::from(failure(403, "UnauthorizedOperation", message)).to_string();
        assert!(text.starts_with("no permission for ec2:StopInstances"), "{text}");
        assert!(!text.contains("s3cret") && !text.contains("AAAA"), "{text}");
    }

    #[test]
    fn the_endpoint_depends_on_the_partition() {
        assert_eq!(endpoint("us-gov-west-1"), "https://ec2.us-gov-west-1.amazonaws.com");
        assert_eq!(endpoint("cn-north-1"), "https://ec2.cn-north-1.amazonaws.com.cn");
    }
}
