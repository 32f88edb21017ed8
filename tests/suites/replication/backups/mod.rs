//! `baton backup` and `baton restore` on a pair whose nodes run the real `baton maintain`.
//!
//! The nodes share their backup directory, as on NFS. The scenarios in `cluster/scenarios/backup.rs` cover what needs separate
//! machines: copies over the network, commands that continue on another node, and failovers.

mod copy_back;
mod definitions;
mod interrupted;
mod mistakes;
mod replay;
mod rewind;
mod service;

use std::cell::RefCell;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use mysql::prelude::Queryable;
use mysql::{Conn, OptsBuilder};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use support::family::family;
use support::server::{SOON, Server, server_of};
use support::{eventually, scratch, write};
use tempfile::TempDir;

use crate::commands::Printed;
use crate::lab::{Lab, N1, N2, NAMES};
use crate::sql::either;

/// A large row, a trigger, a child table, a MEMORY table, and values that do not survive every dump.
const SHOP: &str = "SET NAMES utf8mb4; CREATE DATABASE shop; USE shop; CREATE ROLE clerk; CREATE USER buyer@localhost; \
    CREATE TABLE sessions (id INT PRIMARY KEY, hits INT) ENGINE = MEMORY; INSERT INTO sessions VALUES (1, 0); \
    CREATE TABLE items (id INT AUTO_INCREMENT PRIMARY KEY, weight FLOAT, facts JSON, photo LONGBLOB, \
        mood ENUM('👎', '👍') CHARSET utf8mb4 COLLATE utf8mb4_bin DEFAULT '👍'); \
    CREATE TABLE sales (id INT PRIMARY KEY, item INT, FOREIGN KEY (item) REFERENCES items (id) ON DELETE CASCADE); \
    CREATE TABLE audit (item INT PRIMARY KEY); \
    CREATE TRIGGER audited AFTER INSERT ON items FOR EACH ROW INSERT INTO audit VALUES (NEW.id); \
    INSERT INTO items VALUES (1, 123456.78, JSON_OBJECT('price', 2.50), REPEAT('x', 15000000), 2), (2, 52.520008, NULL, '', 1)";

/// A program that is killed when it is dropped.
struct Background(Child);

impl Background {
    fn start(mut command: Command, log: &Path) -> Background {
        let log = File::options().append(true).create(true).open(log).unwrap();
        command.stdout(Stdio::from(log.try_clone().unwrap())).stderr(log);
        Background(command.spawn().unwrap())
    }

    fn succeeds(mut self) -> bool {
        eventually("the end of a command", 4 * SOON, || self.0.try_wait().unwrap()).success()
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

struct Backups {
    services: RefCell<[Option<Background>; 2]>,
    lab: Lab,
    work: TempDir,
}

/// Adds what `baton setup` would, and room for a backup under load.
fn prepared(server: Server) -> Server {
    server.configured(either(
        "max_connections=60\ninnodb_log_file_size=48M",
        "max_connections=60\nplugin_load_add=mysql_clone.so",
    ))
}

impl Backups {
    /// A pair with the schema `shop`, and a first backup.
    fn of_shop() -> Backups {
        let backups = Backups::on(Lab::pair_of(prepared));
        backups.lab.sql(N1, SHOP);
        backups.set_up("");
        backups
    }

    /// Takes no backup yet.
    fn on(lab: Lab) -> Backups {
        write(lab.cluster_file("members"), "n1 n2", 0o644);
        Backups {
            services: RefCell::default(),
            lab,
            work: scratch(),
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.work.path().join(name)
    }

    fn directory(&self) -> String {
        self.path("backups").display().to_string()
    }

    /// The directory with this node's backups and binary logs.
    fn archive(&self, node: usize) -> PathBuf {
        let resource = &self.lab.server(node).instance;
        self.path("backups").join(resource).join(NAMES[node])
    }

    /// The services start last, because an idle one looks for new settings only every ten seconds.
    fn set_up(&self, options: &str) {
        let command = self.start(N1, &format!("backup setup {} {options}", self.directory()));
        self.await_logged(N1, "Taking a backup");
        self.start_service(N1);
        self.start_service(N2);
        assert!(command.succeeds());
    }

    /// The output goes to the node's log.
    fn start(&self, node: usize, arguments: &str) -> Background {
        Background::start(self.lab.command(node, arguments), &self.lab.log(node))
    }

    #[track_caller]
    fn await_logged(&self, node: usize, words: &str) {
        eventually(words, 3 * SOON, || has(&self.lab.log(node), words).then_some(()));
    }

    fn start_service(&self, node: usize) {
        self.stop_service(node);
        self.services.borrow_mut()[node] = Some(self.start(node, "maintain"));
    }

    fn stop_service(&self, node: usize) {
        self.services.borrow_mut()[node] = None;
    }

    /// On n1. With `--from`, the command never continues on another node.
    fn restore(&self, arguments: &str) -> Printed {
        let from = self.directory();
        self.lab.baton(N1, &format!("restore --from {from} {arguments}"))
    }

    fn test_restore(&self) -> Printed {
        self.lab
            .baton(N1, &format!("backup verify --from {}", self.directory()))
    }

    /// The GTID of the last transaction that has changed this table.
    #[track_caller]
    fn last_change(&self, table: &str) -> String {
        let listed = self.restore(&format!("--list {table} --json")).exits(0).json();
        let last = listed["transactions"].as_array().unwrap().last().unwrap();
        last["gtid"].as_str().unwrap().to_owned()
    }

    fn scratch_directory(&self) -> PathBuf {
        self.path("backups/scratch-n1")
    }

    /// Logs in with the option file that a restore names.
    fn scratch_server(&self) -> Conn {
        let options = std::fs::read_to_string(self.scratch_directory().join("client.cnf")).unwrap();
        let value = |name| options.lines().find_map(|line| line.strip_prefix(name));
        let login = OptsBuilder::new()
            .socket(value("socket="))
            .user(value("user="))
            .pass(value("password="));
        Conn::new(login).unwrap()
    }

    #[track_caller]
    fn ask_scratch(&self, query: &str) -> String {
        self.scratch_server().query_first(query).unwrap().unwrap()
    }

    #[track_caller]
    fn ask(&self, query: &str) -> String {
        self.lab.server(N1).ask(query)
    }

    /// Waits until a session on this node meets a condition on the process list. Returns its ID.
    #[track_caller]
    fn await_session(&self, node: usize, condition: &str) -> String {
        let sessions = family().process_list;
        let query = format!("SELECT ID FROM {sessions} WHERE ID != CONNECTION_ID() AND {condition}");
        eventually(condition, 3 * SOON, || {
            Some(self.lab.server(node).ask(&query)).filter(|id| !id.is_empty())
        })
    }

    fn switch_over(&self, from: usize, to: usize) {
        self.lab.same_rows(&[from, to]);
        self.lab.transition().demote(from).promote(to).carry_out();
        self.lab.await_rejoined(from, to);
    }
}

impl Drop for Backups {
    /// A scratch server outlives the command that has started it.
    fn drop(&mut self) {
        if let Some(pid) = server_of(&self.scratch_directory().join("data")) {
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
    }
}

/// The entries of a directory whose names end like this, in order.
fn entries(directory: &Path, ending: &str) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = directory
        .read_dir()
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    paths.retain(|path| path.to_str().unwrap().ends_with(ending));
    paths.sort();
    paths
}

fn offset_of(file: &Path, text: &str) -> Option<u64> {
    let bytes = std::fs::read(file).ok()?;
    let offset = bytes.windows(text.len()).position(|window| window == text.as_bytes())?;
    u64::try_from(offset).ok()
}

fn has(file: &Path, text: &str) -> bool {
    offset_of(file, text).is_some()
}

/// What `date` prints with these arguments.
fn date(arguments: &[&str]) -> String {
    let mut date = Command::new("date");
    date.args(arguments).env_remove("TZ");
    support::run(date).expect(0).stdout.trim().to_owned()
}
