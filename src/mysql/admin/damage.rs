//! Remembers damage that this node's server has logged, until the table's files or all data are replaced.

use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::cluster::store;
use crate::error::Result;
use crate::mysql::agent::host::directory;
use crate::mysql::server::{datadir, tables};
use crate::mysql::state::FileDamage;
use crate::sys::{files, tree};

/// Where each InnoDB page has the ID of its tablespace.
const SPACE_ID_OFFSET: u64 = 34;

#[derive(Serialize, Deserialize)]
struct Noted {
    damage: FileDamage,
    /// The table's files, as `schema/table`.
    stem: Option<String>,
    identity: String,
}

fn path(resource: &str) -> PathBuf {
    directory(resource).join("damage.json")
}

pub(crate) fn is_noted(resource: &str) -> bool {
    path(resource).exists()
}

pub(crate) fn forget(resource: &str) -> Result<()> {
    files::remove(&path(resource))
}

/// The known damage, or else that of a new message in the error log.
pub(super) fn update(resource: &str, datadir: &Path, message: Option<&str>) -> Result<Option<FileDamage>> {
    match store::load_file::<Noted>(&path(resource)) {
        Ok(None) => {}
        Ok(Some(noted)) if noted.identity == identity(datadir, noted.stem.as_deref())? => {
            return Ok(Some(noted.damage));
        }
        // The message may be from before the replacement.
        Ok(Some(_)) => return forget(resource).map(|()| None),
        // The file exists only after damage.
        Err(error) if error.is_unreadable() => {
            return Ok(Some(FileDamage {
                table: None,
                message: error.to_string(),
            }));
        }
        Err(error) => return Err(error),
    }
    let Some(message) = message else { return Ok(None) };
    let stem = table_stem(datadir, message);
    let noted = Noted {
        damage: describe(datadir, message),
        identity: identity(datadir, stem.as_deref())?,
        stem,
    };
    store::save_file(&path(resource), &noted)?;
    Ok(Some(noted.damage))
}

pub(super) fn describe(datadir: &Path, message: &str) -> FileDamage {
    let table = table_stem(datadir, message)
        .map(|stem| tables::decoded(&stem.split('#').next().unwrap_or_default().replace('/', ".")));
    FileDamage {
        table,
        message: message.to_owned(),
    }
}

fn identity(datadir: &Path, stem: Option<&str>) -> Result<String> {
    let mut identity = datadir::identity(datadir)?;
    for extension in ["ibd", "MYD", "MAD", "frm"] {
        if let Some(Ok(metadata)) = stem.map(|stem| datadir.join(format!("{stem}.{extension}")).symlink_metadata()) {
            // An instant ALTER TABLE replaces only the definition, so the data file comes first.
            identity += &datadir::named(extension, &metadata);
            break;
        }
    }
    Ok(identity)
}

/// A message has the path of a table, or only the ID of its tablespace.
fn table_stem(datadir: &Path, message: &str) -> Option<String> {
    for word in message.replace("`.`", "/").split([' ', '\'', '`', ',']) {
        let stem = word.trim_start_matches("./").split('.').next().unwrap_or_default();
        if stem
            .split_once('/')
            .is_some_and(|(schema, _)| !schema.is_empty() && !schema.starts_with('#') && datadir.join(schema).is_dir())
        {
            return Some(stem.to_owned());
        }
    }
    let space: u32 = message.rsplit_once("space=")?.1.split(',').next()?.parse().ok()?;
    let mut files = tree::in_subdirectories(datadir);
    let file = files
        .find(|file| space > 0 && file.extension().is_some_and(|it| it == "ibd") && space_id(file) == Some(space))?;
    Some(
        file.strip_prefix(datadir)
            .ok()?
            .with_extension("")
            .display()
            .to_string(),
    )
}

fn space_id(file: &Path) -> Option<u32> {
    let mut id = [0; 4];
    files::open_regular(file)
        .ok()?
        .read_exact_at(&mut id, SPACE_ID_OFFSET)
        .ok()?;
    Some(u32::from_be_bytes(id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_is_found_by_its_path_or_its_tablespace() {
        let datadir = tempfile::tempdir().unwrap();
        std::fs::create_dir(datadir.path().join("app")).unwrap();
        std::fs::write(datadir.path().join("app/a@002db.ibd"), [&[0; 37][..], &[7]].concat()).unwrap();
        for (message, table) in [
            (
                "Failed to read page 20 from file './app/t.ibd': I/O error",
                Some("app.t"),
            ),
            ("page number 16 in space 2, space name app/t, which is", Some("app.t")),
            ("read of page [page id: space=7, page number=20]", Some("app.a-b")),
            ("Record in index `k` of table `app`.`t` was not found", Some("app.t")),
            ("File './app/t#P#p1.ibd' is corrupted", Some("app.t")),
            ("Inconsistent tablespace ID in file .//undo001", None),
        ] {
            assert_eq!(describe(datadir.path(), message).table.as_deref(), table);
        }
    }
}
