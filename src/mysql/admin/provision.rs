//! A server that no cluster looks after yet: what `baton setup` asks of it, and prepares in it.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::os::unix::fs::{PermissionsExt, lchown};
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::cluster::configuration::Resource;
use crate::error::{Error, Result};
use crate::mysql::agent::host::store;
use crate::mysql::config::{self, Config};
use crate::mysql::connection::Row;
pub(crate) use crate::mysql::dialect::{CERTIFICATE, Family, Product};
use crate::mysql::reseed::{files, give};
use crate::mysql::server::{connect, daemon, tables};
use crate::mysql::state::{Link, Liveness, Thread};
use crate::sys::deadline::Deadline;
use crate::sys::files::{free_space, replace};
use crate::sys::tls;

const ASK: Duration = Duration::from_secs(5);
/// What a server has without anybody having made it. Some packages make an empty `test`.
const SYSTEM: [&str; 5] = ["mysql", "performance_schema", "sys", "baton", "lost+found"];
const TEST: &str = "test";
/// Of the servers themselves, such as mysql.session and mariadb.sys.
const OWN_ACCOUNTS: [&str; 2] = ["mysql.", "mariadb."];
/// Not every server knows each of them.
const VARIABLES: &str =
    "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('port', 'event_scheduler', 'bind_address', 'wsrep_on', 'have_ssl')";
/// A host without its port, and the accounts that are logged in from there.
const SESSIONS: &str = "SELECT REGEXP_REPLACE(HOST, ':[0-9]+$', '') AS place, GROUP_CONCAT(DISTINCT USER) AS accounts \
    FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() AND HOST <> '' \
    AND USER NOT IN ('system user', 'event_scheduler', 'unauthenticated user') GROUP BY place";
const REPLICAS: &str =
    "SELECT DISTINCT HOST AS host FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%'";

/// A server that is installed, running or not.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Installed {
    pub(crate) product: Product,
    pub(crate) datadir: String,
    /// The schemas that somebody made.
    pub(crate) schemas: Vec<String>,
    pub(crate) bytes: u64,
    pub(crate) free: u64,
    pub(crate) running: bool,
    /// Why its administrator cannot log in, while it runs.
    pub(crate) refusal: Option<String>,
    /// The server that it replicates from.
    pub(crate) source: Option<String>,
    /// It has everything from there, and goes on to get it.
    pub(crate) is_replica: bool,
    /// Its data are there, and no others have to come first.
    pub(crate) is_whole: bool,
    /// Tables of which a copy would not have the rows.
    pub(crate) not_copied: Vec<String>,
    /// None: it could not be asked.
    pub(crate) settings: Option<ServerSettings>,
}

/// What people rely on, besides the data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ServerSettings {
    pub(crate) port: u16,
    pub(crate) runs_events: bool,
    /// The addresses at which it answers, besides this machine's loopback; none: all, for all that is known.
    pub(crate) bound: Option<Vec<IpAddr>>,
    pub(crate) lacks_tls: bool,
    /// The hosts that are connected, each with its accounts.
    pub(crate) sessions: BTreeMap<String, String>,
    /// Galera starts it, and replicates.
    pub(crate) in_galera: bool,
    /// The hosts that replicate from it.
    pub(crate) replicas: Vec<String>,
    /// Accounts that may log in on this machine only.
    pub(crate) local_accounts: Vec<String>,
    #[serde(default)]
    pub(crate) memory_tables: Vec<String>,
}

impl Installed {
    /// A server that makes itself a certificate lacks TLS only because somebody wants that.
    pub(crate) fn can_encrypt(&self) -> bool {
        self.product.certificate_settings().is_some()
            || !self.settings.as_ref().is_some_and(|settings| settings.lacks_tls)
    }
}

/// The server on this node; none: there is no program.
///
/// # Errors
/// When baton does not support it, or its data directory cannot be read.
pub(crate) fn look(resource: &Resource, own_name: &str) -> Result<Option<Installed>> {
    let config = config::of(resource, own_name, ASK)?.1;
    let Ok(binary) = daemon::binary(&config) else {
        return Ok(None);
    };
    let running = daemon::find(&config.datadir)? != Liveness::Absent;
    let link = running.then(|| link(&config));
    let (link, refusal) = match link {
        None => (None, None),
        Some(Ok(link)) => (link, None),
        Some(Err(error)) => (None, Some(error.to_string())),
    };
    let product = daemon::product(&binary, Deadline::after(ASK))?;
    let not_copied = match product.family {
        Family::MariaDb => Vec::new(),
        Family::MySql => tables::not_crash_safe(&config.datadir),
    };
    let works = |link: &Link| [link.receiver, link.applier] == [Thread::Running; 2];
    Ok(Some(Installed {
        product,
        is_whole: files::check_whole(&config.datadir).is_ok(),
        not_copied: not_copied.iter().map(ToString::to_string).collect(),
        schemas: schemas(&config.datadir)?,
        bytes: give::size(&config.datadir),
        // Half a copy goes first.
        free: free_space(&config.datadir).unwrap_or_default() + give::size(&files::new_data(&config.datadir)),
        datadir: config.datadir.display().to_string(),
        settings: settings(&config).ok().filter(|_| running),
        running,
        refusal,
        is_replica: link.as_ref().is_some_and(works),
        source: link.map(|link| link.source),
    }))
}

/// Has no server start on this node before it has its data. They come with `baton rebuild`.
///
/// # Errors
/// When the account of the server cannot write there.
pub(crate) fn await_data(resource: &Resource, own_name: &str) -> Result<()> {
    files::run(&config::of(resource, own_name, ASK)?.1, files::AWAIT)
}

/// Reverts [`await_data`].
pub(crate) fn cancel_await_data(resource: &Resource, own_name: &str) -> Result<()> {
    files::run(&config::of(resource, own_name, ASK)?.1, files::END)
}

/// Whether a server can be started on this node's data: it exists, and no rebuild or setup has left it incomplete.
///
/// # Errors
/// When the resource's parameters are not valid.
pub(crate) fn has_complete_data(resource: &Resource, own_name: &str) -> Result<bool> {
    let datadir = config::of(resource, own_name, ASK)?.1.datadir;
    Ok(datadir.join("mysql").is_dir() && files::check_whole(&datadir).is_ok())
}

/// Makes [`CERTIFICATE`], unless it is there. Root owns it, and the server may read it.
///
/// # Errors
/// When it cannot be written.
pub(crate) fn make_certificate(resource: &Resource, own_name: &str) -> Result<()> {
    let (path, account) = (
        Path::new(CERTIFICATE),
        daemon::account(&config::of(resource, own_name, ASK)?.1)?,
    );
    if !path.exists() {
        replace(path, tls::self_signed(own_name)?.as_bytes())?;
    }
    lchown(path, None, Some(account.gid))
        .and_then(|()| std::fs::set_permissions(path, PermissionsExt::from_mode(0o640)))
        .map_err(|error| Error::file("cannot let the server read", path, error))
}

/// Forgets what this node knows of the cluster that it leaves.
///
/// # Errors
/// When the file cannot be removed.
pub(crate) fn forget_cluster(resource: &Resource) -> Result<()> {
    store::forget(&resource.id)
}

/// Makes the accounts that copies need on the server of this node: that of the replicas, with the password in the resource's file,
/// and the one that backs up.
///
/// # Errors
/// When the server refuses them.
pub(crate) fn make_accounts(resource: &Resource, own_name: &str) -> Result<()> {
    let config = config::of(resource, own_name, ASK)?.1;
    let product = daemon::product(&daemon::binary(&config)?, Deadline::after(ASK))?;
    let login = config.replication.credentials.login()?;
    let password = login
        .password
        .ok_or_else(|| Error::State("the resource has no replication_password_file".to_owned()))?;
    let mut connection = connect::local_connection(&config, ASK)?;
    let replica = product.replica_account(&login.user, &password);
    let mut statements = replica.into_iter().chain(product.backup_account(&config.user));
    statements.try_for_each(|statement| connection.run(statement))
}

fn settings(config: &Config) -> Result<ServerSettings> {
    let mut connection = connect::local_connection(config, ASK)?;
    let variables = connection.rows(VARIABLES)?;
    let variable = |name: &str| {
        let row = variables.iter().find(|row| row.get(&["Variable_name"]) == Some(name));
        row.and_then(|row| row.get(&["Value"])).unwrap_or_default()
    };
    let replicas = connection.rows(REPLICAS)?;
    let replicas = replicas.iter().filter_map(|row| row.get(&["host"])?.rsplit_once(':'));
    let local = connection.rows(
        "SELECT User AS name FROM mysql.user GROUP BY User HAVING SUM(Host NOT IN ('localhost', '127.0.0.1', '::1')) = 0",
    )?;
    let is_persons = |name: &&str| {
        !["root", "mysql", "debian-sys-maint", "PUBLIC"].contains(name)
            && !OWN_ACCOUNTS.iter().any(|own| name.starts_with(own))
    };
    let local = local.iter().filter_map(|row| row.get(&["name"]).filter(is_persons));
    let sessions = connection.rows(SESSIONS)?;
    let session = |row: &Row| Some((row.get(&["place"])?.to_owned(), row.get(&["accounts"])?.to_owned()));
    Ok(ServerSettings {
        port: variable("port").parse().unwrap_or_default(),
        runs_events: variable("event_scheduler") == "ON",
        bound: bound(variable("bind_address")),
        lacks_tls: variable("have_ssl") == "DISABLED",
        sessions: sessions.iter().filter_map(session).collect(),
        in_galera: variable("wsrep_on") == "ON",
        replicas: replicas.map(|(host, _)| host.to_owned()).collect(),
        memory_tables: tables::in_memory(config)
            .unwrap_or_default()
            .iter()
            .map(tables::Table::quoted)
            .collect(),
        local_accounts: local.map(str::to_owned).collect(),
    })
}

fn bound(bind_address: &str) -> Option<Vec<IpAddr>> {
    let names = bind_address.split(',').filter(|name| *name != "localhost");
    let addresses = names.map(|name| name.parse().ok().filter(|ip: &IpAddr| !ip.is_unspecified()));
    addresses.filter(|ip| !ip.is_some_and(|ip| ip.is_loopback())).collect()
}

fn link(config: &Config) -> Result<Option<Link>> {
    Ok(connect::local(config, ASK)?.observe()?.link)
}

/// Each schema is a directory, and a server that is stopped has them, too.
fn schemas(datadir: &Path) -> Result<Vec<String>> {
    let entries = match std::fs::read_dir(datadir) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
        other => other.map_err(|error| Error::file("cannot read", datadir, error))?,
    };
    let has_tables = |path: &Path| std::fs::read_dir(path).is_ok_and(|mut files| files.any(|file| is_table(&file)));
    let directories = entries.flatten().filter(|entry| {
        let path = entry.path();
        path.is_dir() && (entry.file_name() != TEST || has_tables(&path))
    });
    let names = directories.map(|entry| entry.file_name().to_string_lossy().into_owned());
    let mut names: Vec<String> = names
        .filter(|name| !SYSTEM.contains(&name.as_str()) && !name.starts_with(['#', '.']))
        .collect();
    names.sort();
    Ok(names)
}

fn is_table(file: &std::io::Result<std::fs::DirEntry>) -> bool {
    file.as_ref().is_ok_and(|file| file.file_name() != "db.opt")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_open_unless_it_is_certain_that_it_is_not() {
        assert_eq!(
            ["", "*", "::", "127.0.0.1,0.0.0.0", "web1"].map(bound),
            [const { None }; 5]
        );
        assert_eq!(bound("localhost"), Some(Vec::new()));
        assert_eq!(bound("::1,192.0.2.11"), Some(vec![[192, 0, 2, 11].into()]));
    }

    #[test]
    fn what_every_server_has_is_no_data() {
        let datadir = tempfile::tempdir().unwrap();
        let make = |name: &str| std::fs::create_dir(datadir.path().join(name)).unwrap();
        ["mysql", "sys", "#innodb_redo", ".baton", "lost+found"]
            .iter()
            .for_each(|name| make(name));
        std::fs::write(datadir.path().join("ibdata1"), "").unwrap();
        assert!(schemas(datadir.path()).unwrap().is_empty());
        make("shop");
        make("test");
        std::fs::write(datadir.path().join("test/db.opt"), "").unwrap();
        assert_eq!(schemas(datadir.path()).unwrap(), ["shop"]);
        std::fs::write(datadir.path().join("test/orders.ibd"), "").unwrap();
        assert_eq!(schemas(datadir.path()).unwrap(), ["shop", "test"]);
        assert!(schemas(Path::new("/nowhere")).unwrap().is_empty());
    }
}
