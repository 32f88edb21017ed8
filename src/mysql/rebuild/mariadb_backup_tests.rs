//! `mariadb-backup` on a real server, whose files have a page that is invalid for a moment.

use std::fs::File;
use std::os::unix::fs::FileExt;

use mysql::prelude::Queryable;
use support::eventually;
use support::server::{SOON, Server};

use super::*;
use crate::mysql::config::PARAMS;
use crate::ocf::env::{Context, Env};

/// A byte of the first page that only the checksum covers.
const UNUSED_BYTE: u64 = 16_000;

struct Donor {
    server: Server,
    config: Config,
}

impl Donor {
    fn new() -> Donor {
        let server = Server::with("innodb_undo_tablespaces=3\ninnodb_fast_shutdown=0\ninnodb_max_dirty_pages_pct=0");
        // Before MariaDB 11.0, new data has no undo tablespaces, and gets them only after a slow shutdown.
        for action in ["start", "stop", "start"] {
            server.call().run(action).expect(0);
        }
        let account = "SET sql_log_bin = 0; CREATE USER IF NOT EXISTS mysql@localhost IDENTIFIED VIA unix_socket; \
            GRANT ALL ON *.* TO mysql@localhost";
        server.root().query_drop(account).unwrap();
        let path = |name| server.path(name).display().to_string();
        let env = Env::of(&[
            ("OCF_RESOURCE_INSTANCE", &server.instance),
            ("OCF_RESKEY_config", &path("my.cnf")),
            ("OCF_RESKEY_datadir", &path("data")),
            ("OCF_RESKEY_socket", &path("socket")),
        ]);
        let config = Config::from(&Context::new(env, PARAMS).unwrap()).unwrap();
        Donor { server, config }
    }

    /// Makes the checksum of the file's first page wrong, once the server has nothing left to write.
    fn tear(&self, name: &str) {
        let dirty_pages = "SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS \
            WHERE VARIABLE_NAME = 'INNODB_BUFFER_POOL_PAGES_DIRTY'";
        eventually("a clean buffer pool", SOON, || {
            (self.server.ask(dirty_pages) == "0").then_some(())
        });
        let path = self.server.datadir().join(name);
        let file = File::options().write(true).open(path).unwrap();
        file.write_all_at(&[1], UNUSED_BYTE).unwrap();
    }

    /// Tears the page, and returns a command that completes the page's write after its first failure.
    fn command_with_torn_page(&self, name: &str) -> Command {
        self.tear(name);
        let path = self.server.datadir().join(name);
        let tool = command(&self.config).unwrap().shown();
        let repair = format!("dd if=/dev/zero of=\"$0\" bs=1 count=1 seek={UNUSED_BYTE} conv=notrunc status=none");
        let script = format!("{tool} \"$@\" || {{ {repair}; exit 1; }}");
        Command::new("sh")
            .args(["-c", &script, &path.display().to_string()])
            .under(&daemon::account(&self.config).unwrap())
    }

    fn assert_was_repaired(&self, name: &str) {
        let file = File::open(self.server.datadir().join(name)).unwrap();
        let mut byte = [1];
        file.read_exact_at(&mut byte, UNUSED_BYTE).unwrap();
        assert_eq!(byte, [0], "no attempt has failed at {name}");
    }
}

fn prepare(directory: &Path) {
    let target = format!("--target-dir={}", directory.display());
    let prepare = Command::new("mariadb-backup").args(["--no-defaults", "--prepare", &target]);
    prepare.output(Deadline::after(4 * SOON)).unwrap();
}

#[test]
fn a_torn_first_page_is_read_again_and_a_corrupt_one_is_an_error() {
    let donor = Donor::new();

    let target = donor.server.datadir().join("copy");
    to_directory(donor.command_with_torn_page("undo002"), &target).unwrap();
    donor.assert_was_repaired("undo002");
    prepare(&target);
    std::fs::remove_dir_all(&target).unwrap();

    let mut stream = Vec::new();
    to_stream(donor.command_with_torn_page("undo001"), &mut stream).unwrap();
    donor.assert_was_repaired("undo001");
    let received = support::scratch();
    let unpack = Command::new("mbstream").args(["-x", "-C", &received.path().display().to_string()]);
    unpack.feed(&mut stream.as_slice(), Deadline::after(SOON)).unwrap();
    prepare(received.path());

    donor.tear("undo002");
    let mut stream = Vec::new();
    let error = to_stream(command(&donor.config).unwrap(), &mut stream).unwrap_err();
    assert!(may_be_torn_read(&error), "{error}");
    assert!(stream.is_empty());
}

#[test]
fn a_copy_that_has_been_sent_in_part_is_not_repeated() {
    let script = format!("head -c 100000 /dev/zero; echo '{FIRST_PAGE_ERROR}' >&2; exit 1");
    let mut stream = Vec::new();
    to_stream(Command::new("sh").args(["-c", &script]), &mut stream).unwrap_err();
    assert_eq!(stream.len(), 100_000);
}
