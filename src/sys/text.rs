//! Text files as editors save them.

use std::io;

/// # Errors
/// When the bytes are not UTF-8. The message does not quote them.
pub(crate) fn decode(bytes: Vec<u8>) -> io::Result<String> {
    let is_utf16 = bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") || bytes.contains(&0);
    let problem = match String::from_utf8(bytes) {
        _ if is_utf16 => "the text is UTF-16: save it as UTF-8",
        Err(_) => "the text is not UTF-8: save it as that",
        Ok(text) => return Ok(text),
    };
    Err(io::Error::new(io::ErrorKind::InvalidData, problem))
}

/// The trimmed lines with their numbers, except empty ones and comments. Accepts a byte order mark, and LF, CRLF or CR line ends.
pub(crate) fn entries(text: &str) -> impl Iterator<Item = (&str, usize)> {
    let end = if text.contains('\n') { '\n' } else { '\r' };
    let lines = text.trim_start_matches('\u{feff}').split(end).map(str::trim);
    lines
        .zip(1..)
        .filter(|(line, _)| !line.is_empty() && !line.starts_with('#'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_editor_gives_the_same_entries() {
        for text in [
            "# x\na=1\n\nb=2\n",
            "\u{feff}# x\r\na=1 \r\n\r\n\tb=2",
            "# x\ra=1\r\rb=2\r",
        ] {
            assert_eq!(Vec::from_iter(entries(text)), [("a=1", 2), ("b=2", 4)], "{text:?}");
        }
    }

    #[test]
    fn another_encoding_is_named() {
        let problem = |bytes: &[u8]| decode(bytes.to_vec()).unwrap_err().to_string();
        assert!(problem(b"\xff\xfea\0").contains("UTF-16") && problem(b"a\0b\0").contains("UTF-16"));
        assert!(problem(b"caf\xe9").contains("not UTF-8"));
    }
}
