//! Recognizes a restore's own statements in the binary log.

use super::TableName;
use crate::mysql::server::dialect::restore::catalog::{ARRIVING, LEAVING, STAGING, name_in};

/// A statement's role in a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    /// It prepares the exchange of the tables.
    Start,
    /// The rename that takes the live tables away.
    Leaving,
    /// The rename that gives the restored tables their names.
    Arriving,
    Other,
}

/// Reads the statements in the order of the log.
#[derive(Default)]
pub(crate) struct Trace {
    /// The session that has created the staging schemas, until they are dropped.
    session: Option<u32>,
}

/// The live tables that a [`Part::Leaving`] statement takes away.
pub(crate) fn leaving_tables(statement: &str) -> Vec<TableName> {
    let mut names: Vec<String> = Vec::new();
    let mut pieces = statement.split('`').skip(1);
    let mut is_continued = false;
    while let Some(piece) = pieces.next() {
        match names.last_mut().filter(|_| is_continued) {
            Some(name) => *name += &format!("`{piece}"),
            None => names.push(piece.to_owned()),
        }
        // A backtick within a name is doubled.
        is_continued = pieces.next() == Some("");
    }
    // Each rename has two schemas and two tables.
    let (renames, _) = names.as_chunks::<4>();
    let leaving = renames.iter().filter(|[.., new_table]| new_table.starts_with(LEAVING));
    leaving.map(|[schema, table, ..]| name_in(schema, table)).collect()
}

impl Trace {
    /// None for a statement of an application or an administrator.
    pub(crate) fn part(&mut self, statement: &str, session: Option<u32>) -> Option<Part> {
        let text = statement.replace('`', "");
        if text.starts_with(&format!("CREATE DATABASE {STAGING}")) {
            self.session = session;
            return Some(Part::Start);
        }
        if text.starts_with(&format!("DROP DATABASE {STAGING}")) {
            self.session = None;
            return Some(Part::Other);
        }
        if let Some(pairs) = text.strip_prefix("RENAME TABLE ")
            && let Some((from, to)) = pairs.split(", ").next()?.split_once(" TO ")
        {
            if to.contains(&format!(".{LEAVING}_")) {
                return Some(Part::Leaving);
            }
            if from.contains(&format!(".{ARRIVING}_")) {
                return Some(Part::Arriving);
            }
        }
        // Also match baton's temporary names, because an interrupted restore is finished by another session.
        let has_own_name = [ARRIVING, LEAVING, STAGING].iter().any(|name| text.contains(name));
        (has_own_name || self.session.is_some() && self.session == session).then_some(Part::Other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_tables_of_a_restore_are_read_from_its_first_rename() {
        let statement = "RENAME TABLE `s`.`a``, b` TO `s`.`baton_leaving_0`, `t`.`c` TO `t`.`baton_leaving_1`";
        assert_eq!(leaving_tables(statement), [name_in("s", "a`, b"), name_in("t", "c")]);
    }
}
