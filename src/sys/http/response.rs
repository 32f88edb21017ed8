//! A complete HTTP response.

use crate::error::{Error, Result};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: Vec<u8>,
}

impl Response {
    /// The value of the first header with this name, in any case of letters.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let found = self
            .headers
            .iter()
            .find(|(header, _)| header.eq_ignore_ascii_case(name))?;
        Some(&found.1)
    }

    /// The beginning of the body, for an error text.
    pub(crate) fn excerpt(&self) -> String {
        let text: String = String::from_utf8_lossy(&self.body).chars().take(200).collect();
        text.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// The body, read as JSON.
    ///
    /// # Errors
    /// [`Error::Unexpected`] naming `from` when the body has another form.
    pub(crate) fn json<T: serde::de::DeserializeOwned>(&self, from: &str) -> Result<T> {
        serde_json::from_slice(&self.body).map_err(|error| Error::Unexpected {
            from: from.to_owned(),
            got: format!(
                "status {} with a body that cannot be parsed ({error}): {}",
                self.status,
                self.excerpt()
            ),
        })
    }
}
