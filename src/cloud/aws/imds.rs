//! The instance metadata service, version 2: every request carries a session token.

use std::time::Duration;

use ipnet::Ipv4Net;

use super::credentials::Credentials;
use crate::cloud::{Answer, Failure, Metadata};
use crate::error::Error;
use crate::sys::deadline::Deadline;
use crate::sys::http::{Method, Request};

pub(super) struct Session<'a> {
    metadata: &'a Metadata,
    token: String,
    deadline: Deadline,
}

impl Session<'_> {
    pub(super) fn open(metadata: &Metadata, deadline: Deadline) -> Answer<Session<'_>> {
        let request = Request {
            headers: &[("X-aws-ec2-metadata-token-ttl-seconds", "60")],
            ..Request::new(Method::Put, "/latest/api/token")
        };
        // Without a token, nothing is known: that is not the same as a missing value.
        let response = metadata
            .send(&request, deadline)
            .map_err(|failure| Failure::Later(Duration::ZERO, failure.into()))?;
        let token = String::from_utf8_lossy(&response.body).trim().to_owned();
        Ok(Session {
            metadata,
            token,
            deadline,
        })
    }

    pub(super) fn get(&self, path: &str) -> Answer<String> {
        let target = format!("/latest/meta-data/{path}");
        let request = Request {
            headers: &[("X-aws-ec2-metadata-token", &self.token), ("Accept", "*/*")],
            ..Request::new(Method::Get, &target)
        };
        let response = self.metadata.send(&request, self.deadline)?;
        Ok(String::from_utf8_lossy(&response.body).trim().to_owned())
    }

    /// A property of the primary network interface.
    pub(super) fn interface(&self, property: &str) -> Answer<String> {
        self.get(&format!("network/interfaces/macs/{}/{property}", self.get("mac")?))
    }

    pub(super) fn networks(&self, property: &str) -> Answer<Vec<Ipv4Net>> {
        Ok(self
            .interface(property)?
            .lines()
            .filter_map(|line| line.parse().ok())
            .collect())
    }

    pub(super) fn role_credentials(&self) -> Answer<Credentials> {
        let role = match self.get("iam/security-credentials/") {
            Ok(role) if !role.is_empty() => role,
            Ok(_) | Err(Failure::Missing(_)) => {
                return Err(Failure::Final(Error::NoPermission {
                    what: "the EC2 API".to_owned(),
                    hint: "this instance has no IAM role: attach one, or give a token file with an access key (see docs/cloud.md)"
                        .to_owned(),
                }));
            }
            Err(failure) => return Err(failure),
        };
        let document = self.get(&format!("iam/security-credentials/{role}"));
        let document = document.map_err(|failure| Failure::Later(Duration::ZERO, failure.into()))?;
        // The parser's error could quote a secret.
        serde_json::from_str(&document).map_err(|_| {
            let error = Error::Unexpected {
                from: "the metadata service".to_owned(),
                got: format!(
                    "no credentials for the role {role}; check that its trust policy allows ec2.amazonaws.com"
                ),
            };
            Failure::Later(Duration::ZERO, error)
        })
    }
}
