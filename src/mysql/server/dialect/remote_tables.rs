//! Tables whose rows are on another server. A scratch server has their engines off, so that a replay cannot change that server.
//!
//! A replay creates an empty MERGE table in place of such a table. Later statements can rename or drop it, and it takes no rows.

pub(crate) const ENGINES: [&str; 3] = ["federated", "spider", "connect"];
/// Marks a stand-in. A table that is copied or converted from one keeps it.
pub(crate) const COMMENT: &str = "baton: its rows are on another server";

/// A condition on `information_schema.TABLES`, for a live server and for a scratch server.
pub(crate) fn condition() -> String {
    format!(
        "(UPPER(ENGINE) IN ('FEDERATED', 'SPIDER', 'CONNECT') OR UPPER(ENGINE) = 'MRG_MYISAM' AND TABLE_COMMENT = '{COMMENT}' \
         OR TABLE_COMMENT RLIKE '^Unknown storage engine .(FEDERATED|SPIDER|CONNECT)')"
    )
}

/// How much of a remote table's definition its stand-in has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Definition {
    Whole,
    /// For a definition that a MERGE table cannot have, such as one with partitions or a long key. Views need only the names.
    ColumnNames,
}

/// The statement that creates the stand-in, if `statement` creates a remote table. `statement` may be in any character set.
pub(crate) fn stand_in(statement: &[u8], definition: Definition) -> Option<Vec<u8>> {
    // Most statements are a BEGIN, or a large INSERT.
    if !statement
        .windows(6)
        .any(|window| window.eq_ignore_ascii_case(b"engine"))
    {
        return None;
    }
    let tokens = tokens(statement);
    let is = |index: usize, word: &str| tokens.get(index).is_some_and(|token| token.is(word));
    let is_table = is(1, "table") || is(2, "replace") && is(3, "table");
    if !is(0, "create") || !is_table {
        return None;
    }
    if (0..tokens.len()).any(|index| is(index, "select")) {
        return None;
    }
    let keyword = (0..tokens.len()).rfind(|index| is(*index, "engine") && tokens[*index].depth == 0)?;
    let engine = tokens.get(keyword + 1).filter(|token| token.depth == 0)?;
    if !ENGINES.iter().any(|name| engine.is(name)) {
        return None;
    }
    let before_engine = &tokens[..keyword];
    let first_column = before_engine.iter().find(|token| token.depth > 0);
    let mut rewritten = Vec::new();
    match (first_column, definition) {
        (Some(_), Definition::Whole) => {
            rewritten.extend(&statement[..tokens[keyword].start]);
            rewritten.extend(b"ENGINE=MRG_MYISAM");
            rewritten.extend(&statement[engine.end..]);
        }
        (Some(first), Definition::ColumnNames) => {
            rewritten.extend(&statement[..first.start]);
            rewritten.extend(text_columns(statement, before_engine));
            rewritten.extend(b") ENGINE=MRG_MYISAM");
        }
        // MariaDB can take the columns from the other server.
        (None, _) => {
            rewritten.extend(&statement[..tokens[keyword].start]);
            rewritten.extend(b"(unknown INT) ENGINE=MRG_MYISAM");
            if definition == Definition::Whole {
                rewritten.extend(&statement[engine.end..]);
            }
        }
    }
    rewritten.extend(format!("\nCOMMENT='{COMMENT}'").as_bytes());
    Some(rewritten)
}

/// The table's columns, each with the type `TEXT`.
fn text_columns(statement: &[u8], tokens: &[Token<'_>]) -> Vec<u8> {
    const CONSTRAINT_WORDS: &str = "primary unique key index constraint foreign check fulltext spatial";
    let mut columns = Vec::new();
    for token in tokens.iter().filter(|token| token.depth == 1 && token.begins_item) {
        // This includes the quotes, with which a keyword is a name.
        let name = &statement[token.start..token.end];
        let is_constraint = CONSTRAINT_WORDS
            .split(' ')
            .any(|word| name.eq_ignore_ascii_case(word.as_bytes()));
        if !is_constraint {
            columns.push([name, b" TEXT"].concat());
        }
    }
    columns.join(&b", "[..])
}

/// A word, or quoted text.
struct Token<'a> {
    /// Without quotes.
    text: &'a [u8],
    start: usize,
    end: usize,
    /// How many parentheses are open.
    depth: usize,
    /// Whether it follows an opening parenthesis or a comma.
    begins_item: bool,
}

impl Token<'_> {
    fn is(&self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word.as_bytes())
    }
}

fn tokens(statement: &[u8]) -> Vec<Token<'_>> {
    let is_letter = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_' || !byte.is_ascii();
    let mut tokens = Vec::new();
    let mut depth: usize = 0;
    let mut begins_item = false;
    let mut start = 0;
    while start < statement.len() {
        let rest = &statement[start..];
        let (length, text) = match rest {
            [b'/', b'*', ..] => (length_through(rest, b"*/"), None),
            [b'#', ..] | [b'-', b'-', b' ', ..] => (length_through(rest, b"\n"), None),
            [b'\'' | b'"' | b'`', ..] => {
                let length = quoted_length(rest);
                (length, rest.get(1..length - 1))
            }
            [first, ..] if is_letter(first) => {
                let length = rest.iter().take_while(|byte| is_letter(byte)).count();
                (length, Some(&rest[..length]))
            }
            _ => (1, None),
        };
        match rest[0] {
            b'(' => depth += 1,
            b')' => depth = depth.saturating_sub(1),
            _ => {}
        }
        let end = start + length;
        if let Some(text) = text {
            tokens.push(Token {
                text,
                start,
                end,
                depth,
                begins_item,
            });
        }
        begins_item = matches!(rest[0], b'(' | b',') || begins_item && text.is_none();
        start = end;
    }
    tokens
}

fn length_through(text: &[u8], end: &[u8]) -> usize {
    let found = text.windows(end.len()).position(|window| window == end);
    found.map_or(text.len(), |at| at + end.len())
}

fn quoted_length(text: &[u8]) -> usize {
    let quote = text[0];
    let mut at = 1;
    while at < text.len() && text[at] != quote {
        at += if text[at] == b'\\' && quote != b'`' { 2 } else { 1 };
    }
    text.len().min(at + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewritten(statement: &str, definition: Definition) -> Option<String> {
        let text = String::from_utf8(stand_in(statement.as_bytes(), definition)?).unwrap();
        Some(text.strip_suffix(&format!("\nCOMMENT='{COMMENT}'")).unwrap().to_owned())
    }

    #[test]
    fn only_the_engine_of_a_new_table_is_replaced() {
        for (statement, expected) in [
            (
                "/* app's */ create table t (engine INT) Engine = 'Federated' CONNECTION='a/b'",
                "/* app's */ create table t (engine INT) ENGINE=MRG_MYISAM CONNECTION='a/b'",
            ),
            (
                "CREATE OR REPLACE TABLE `engine` ENGINE CONNECT table_type=MYSQL",
                "CREATE OR REPLACE TABLE `engine` (unknown INT) ENGINE=MRG_MYISAM table_type=MYSQL",
            ),
        ] {
            assert_eq!(rewritten(statement, Definition::Whole).as_deref(), Some(expected));
        }
        for statement in [
            r"CREATE TABLE t (i INT) ENGINE=InnoDB COMMENT='it\'s not ENGINE=FEDERATED'",
            "CREATE PROCEDURE p() CREATE TABLE t (i INT) ENGINE=FEDERATED",
            "INSERT INTO t SET engine = 'spider'",
            "CREATE TABLE engine (spider INT)",
            "CREATE TABLE t AS SELECT * FROM cars WHERE engine = 'spider'",
            "CREATE TABLE '",
        ] {
            assert_eq!(rewritten(statement, Definition::Whole), None, "{statement}");
        }
    }

    #[test]
    fn column_names_come_without_types_keys_and_partitions() {
        let statement = "CREATE TABLE t (`key` DECIMAL(9, 2) PRIMARY KEY, /* a, b */ mail ENUM('x,y'), UNIQUE (mail, `key`)) \
            ENGINE=SPIDER PARTITION BY HASH (`key`) (PARTITION a, PARTITION b)";
        assert_eq!(
            rewritten(statement, Definition::ColumnNames).unwrap(),
            "CREATE TABLE t (`key` TEXT, mail TEXT) ENGINE=MRG_MYISAM"
        );
    }
}
