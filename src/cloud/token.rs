//! Token files as editors and browsers save them. No error repeats any of their content.

use super::Access;
use crate::error::{Error, Result};
use crate::sys::files;

/// The result of parsing a token file; the error completes the sentence "the file ...".
pub(super) type Parsed<T> = std::result::Result<T, &'static str>;

/// Removes a byte order mark and surrounding white space.
pub(super) fn trim(text: &str) -> &str {
    text.trim_start_matches('\u{feff}').trim()
}

pub(super) fn bearer(text: &str) -> Parsed<String> {
    let token = trim(text);
    if token.is_empty() {
        return Err("is empty: write the API token to it");
    }
    if !token.bytes().all(|byte| byte.is_ascii_graphic()) || token.contains(['"', '\'']) {
        return Err("must contain only the API token, on one line, without quotes or spaces");
    }
    Ok(token.to_owned())
}

/// None if neither a file nor a token is configured.
pub(super) fn load<T>(access: &Access<'_>, parse: fn(&str) -> Parsed<T>) -> Result<Option<T>> {
    let (source, text) = match (access.token_file, access.token) {
        (Some(file), _) => (
            format!("token_file {}", file.display()),
            files::read_secret("token_file", file)?,
        ),
        (None, Some(token)) => ("the password".to_owned(), token.to_owned()),
        (None, None) => return Ok(None),
    };
    // Not Error::Parameter, which stops the resource on all nodes: another node's file may be right.
    parse(&text).map(Some).map_err(|why| Error::NoPermission {
        what: "the cloud API".to_owned(),
        hint: format!("{source} {why}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_an_editor_adds_is_not_part_of_the_token() {
        for text in [
            "s3cret",
            "s3cret\n",
            "s3cret\r\n",
            "\u{feff}s3cret\r\n",
            "\n  s3cret \t\n\n",
        ] {
            assert_eq!(bearer(text).as_deref(), Ok("s3cret"), "{text:?}");
        }
    }

    #[test]
    fn anything_but_one_token_is_refused() {
        for text in [
            "",
            "\u{feff}\r\n",
            "one\ntwo",
            "Bearer s3cret",
            "TOKEN=\"s3cret\"",
            "s\0e\0",
        ] {
            assert!(bearer(text).is_err(), "{text:?}");
        }
    }
}
