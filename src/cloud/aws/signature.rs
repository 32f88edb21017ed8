//! AWS Signature Version 4, for a form that is posted to EC2.

use hmac::{Hmac, KeyInit, Mac};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use sha2::{Digest, Sha256};

use super::credentials::Credentials;
use crate::error::{Error, Result};

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
/// Everything except the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

pub(super) struct Post<'a> {
    pub(super) host: &'a str,
    pub(super) path: &'a str,
    pub(super) region: &'a str,
    pub(super) form: &'a str,
    pub(super) time: time::OffsetDateTime,
}

impl Post<'_> {
    /// The request's headers, except `Host`.
    pub(super) fn headers(&self, credentials: &Credentials) -> Result<Vec<(&'static str, String)>> {
        let Post { path, region, time, .. } = self;
        let day = format!("{:04}{:02}{:02}", time.year(), u8::from(time.month()), time.day());
        let stamp = format!("{day}T{:02}{:02}{:02}Z", time.hour(), time.minute(), time.second());
        // Sorted by name.
        let mut headers = vec![
            (
                "content-type",
                "application/x-www-form-urlencoded; charset=utf-8".to_owned(),
            ),
            ("host", self.host.to_owned()),
            ("x-amz-date", stamp.clone()),
        ];
        headers.extend(credentials.token.clone().map(|token| ("x-amz-security-token", token)));
        let names = headers.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
        let lines = headers
            .iter()
            .map(|(name, value)| format!("{name}:{value}"))
            .collect::<Vec<_>>()
            .join("\n");
        let canonical = format!(
            "POST\n{path}\n\n{lines}\n\n{names}\n{}",
            hex::encode(Sha256::digest(self.form))
        );
        let scope = format!("{day}/{region}/ec2/aws4_request");
        let mut key = format!("AWS4{}", credentials.secret_access_key).into_bytes();
        for part in scope.split('/') {
            key = mac(&key, part)?.to_vec();
        }
        let signature = mac(
            &key,
            &format!(
                "{ALGORITHM}\n{stamp}\n{scope}\n{}",
                hex::encode(Sha256::digest(canonical))
            ),
        )?;
        let id = &credentials.access_key_id;
        headers.retain(|(name, _)| *name != "host");
        headers.push((
            "authorization",
            format!(
                "{ALGORITHM} Credential={id}/{scope}, SignedHeaders={names}, Signature={}",
                hex::encode(signature)
            ),
        ));
        Ok(headers)
    }
}

fn mac(key: &[u8], text: &str) -> Result<sha2::digest::Output<Sha256>> {
    let mac = Hmac::<Sha256>::new_from_slice(key).map_err(|error| Error::Refused(error.to_string()))?;
    Ok(mac.chain_update(text).finalize().into_bytes())
}

pub(super) fn form(fields: &[(&str, &str)]) -> String {
    let encode = |(name, value): &(&str, &str)| format!("{name}={}", utf8_percent_encode(value, RESERVED));
    fields.iter().map(encode).collect::<Vec<_>>().join("&")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_encodes_what_a_page_token_may_contain() {
        assert_eq!(
            form(&[("A.1", "a-b_c"), ("Next", "x+/= &é")]),
            "A.1=a-b_c&Next=x%2B%2F%3D%20%26%C3%A9"
        );
    }
}
