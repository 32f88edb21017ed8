//! Servers that die, hang, refuse, or are taken for another one.

use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

use mysql::prelude::Queryable;
use nix::sys::socket::{AddressFamily, SockFlag, SockType, UnixAddr, connect, socket};
use support::family::{family, is_mysql};
use support::server::{SOON, Server, copy, free_port, shell, state};
use support::{check, eventually, write};

use support::mount::Mount;

/// What an action may take beyond its own bound, on a machine that tests share.
const SLACK: Duration = Duration::from_millis(1500);

#[test]
fn a_killed_server_is_not_running_and_keeps_what_is_committed() {
    let server = Server::started();
    server.app().query_drop("INSERT INTO t (v) VALUES (4711)").unwrap();
    server.crash();
    server.call().run("monitor").expect(7);
    server.call().meta("interval", "1000").run("monitor").expect(7);
    server.call().run("start").expect(0);
    assert_eq!(server.ask("SELECT COUNT(*) FROM app.t WHERE v=4711"), "1");
}

#[test]
fn stop_kills_a_frozen_server_at_once() {
    let server = Server::started();
    server.freeze();
    server.call().run("stop").stops_without_timeout().within(SLACK);
    assert_eq!(server.pid(), None);
}

/// Nobody takes the connections of a frozen server: at some time its queue is full, and a connect has no limit by itself.
#[test]
fn a_frozen_server_whose_queue_is_full_fails_its_monitor_and_is_stopped() {
    let server = Server::started();
    server.freeze();
    let address = UnixAddr::new(&server.path("socket")).unwrap();
    let queued: Vec<OwnedFd> = std::iter::from_fn(|| {
        let client = socket(AddressFamily::Unix, SockType::Stream, SockFlag::SOCK_NONBLOCK, None).unwrap();
        connect(client.as_raw_fd(), &address).ok().map(|()| client)
    })
    .collect();
    assert!(!queued.is_empty());
    let hung = server.call().param("hang_timeout", "1s").run("monitor").expect(1);
    hung.within(2 * Duration::from_secs(1) + SLACK)
        .says(&["does not respond"]);
    server
        .call()
        .run("stop")
        .stops_without_timeout()
        .within(Duration::from_secs(10));
    assert_eq!(server.pid(), None);
}

/// The tests' stand-in for a server that does not listen to SIGTERM: a shell with the name of the server program that
/// works in the data directory.
#[test]
fn stop_kills_a_server_that_ignores_sigterm_before_its_timeout() {
    let server = Server::new();
    let deaf = server.path(family().program);
    copy("/bin/bash".as_ref(), &deaf);
    let ready = server.path("ready");
    let script = format!("trap '' TERM; : >{}; while :; do sleep 0.2; done", ready.display());
    let mut command = Command::new(&deaf);
    command
        .args(["-c", &script])
        .current_dir(server.datadir())
        .process_group(0);
    let mut child = command.spawn().unwrap();
    eventually("the deaf server", SOON, || ready.exists().then_some(()));
    let call = server.call().meta("timeout", "9000");
    call.run("monitor").expect(1);
    let ended = call.run("stop");
    let _ = child.kill();
    let status = child.wait().unwrap();
    let ended = ended.expect(0).within(Duration::from_millis(7500));
    // SIGTERM comes first.
    support::wait::at_least(ended.took, Duration::from_secs(1));
    assert_eq!(std::os::unix::process::ExitStatusExt::signal(&status), Some(9));
    ended.logs(support::SHUTDOWN_TIMED_OUT);
}

/// Without the Performance Schema, threads have no names. The second stop cannot log in, so it cannot close the connection first.
#[test]
fn stop_is_a_clean_shutdown_despite_x_protocol_connections() {
    let server = Server::with("performance_schema=OFF");
    let x_socket = server.path("x-socket");
    let options = format!(
        "loose-mysqlx=ON\nloose-mysqlx-socket={}\nloose-mysqlx-bind-address=127.0.0.1\nloose-mysqlx-port={}",
        x_socket.display(),
        free_port()
    );
    let server = server.configured(&options);
    for (earlier_stops, stop) in [server.call(), server.call().param("admin_user", "nobody")]
        .iter()
        .enumerate()
    {
        server.call().run("start").expect(0);
        let _client = is_mysql().then(|| eventually("the X Plugin", SOON, || UnixStream::connect(&x_socket).ok()));
        stop.run("stop").expect(0);
        let log = std::fs::read_to_string(server.path("error.log")).unwrap();
        assert_eq!(
            log.matches(&format!("{}: Shutdown complete", family().program)).count(),
            earlier_stops + 1,
            "{log}"
        );
    }
}

#[test]
fn stop_needs_no_pid_file_and_no_socket() {
    let server = Server::started();
    std::fs::remove_file(server.path("pid")).unwrap();
    std::fs::remove_file(server.path("socket")).unwrap();
    server.call().run("stop").expect(0);
    assert_eq!(server.pid(), None);
}

#[test]
fn wrong_parameters_harm_no_server_and_hold_up_no_stop() {
    let server = Server::started();
    check(&server, a_second_resource_on_the_same_data_is_refused);
    check(&server, a_wrong_account_is_not_taken_for_a_dead_server);
    check(&server, stop_needs_no_configuration_and_no_parameter_but_datadir);
}

fn a_second_resource_on_the_same_data_is_refused(server: &Server) {
    let pid = server.pid();
    let second = server.call().env("OCF_RESOURCE_INSTANCE", "intruder");
    // The code for wrong parameters would stop the second resource on all nodes.
    second
        .run("start")
        .expect(1)
        .says(&["datadir", &server.instance, "its own data directory"]);
    // Nor by another way to the same directory.
    let link = server.path("link");
    std::os::unix::fs::symlink(server.datadir(), &link).unwrap();
    second
        .clone()
        .param("datadir", &link)
        .run("start")
        .expect(1)
        .says(&[&server.instance]);
    // After the failed start Pacemaker stops the second resource: that must not reach the server of the first.
    second.run("monitor").expect(7).says(&[&server.instance]);
    second.run("demote").expect(0);
    second.run("stop").expect(0);
    assert_eq!(server.pid(), pid);
    server.call().run("monitor").expect(0);
}

fn a_wrong_account_is_not_taken_for_a_dead_server(server: &Server) {
    let stranger = server.call().param("admin_user", "nobody_knows");
    stranger.run("monitor").expect(0);
    // The harness would kill an agent that retried until this timeout.
    let stranger = stranger.meta("timeout", "3600000");
    let ended = stranger.run("start").expect(1).within(Duration::from_secs(5));
    ended.says(&["refuses the agent", "admin_user"]);
    assert!(server.pid().is_some());
}

fn stop_needs_no_configuration_and_no_parameter_but_datadir(server: &Server) {
    std::fs::remove_file(server.path("my.cnf")).unwrap();
    let garbage = server
        .call()
        .param("admin_password_file", "/no/such")
        .param("socket", "garbage")
        .param("pid", "garbage")
        .param("max_lag", "garbage")
        .param("user", "no_user");
    garbage.run("stop").expect(0);
    assert_eq!(server.pid(), None);
}

/// Who failed to see it could not stop it either, and its node would be fenced.
#[test]
fn a_server_is_found_although_its_file_system_became_read_only() {
    let server = Server::promoted();
    // As the kernel makes a file system after an error of its disk.
    let datadir = server.datadir();
    let read_only = Mount::at(datadir.clone(), &["--bind", datadir.to_str().unwrap()]);
    read_only.change(&["-o", "remount,bind,ro"]);
    assert!(std::fs::write(server.datadir().join("probe"), "").is_err());
    let monitor = server.promotable().run("monitor");
    assert_eq!(monitor.code, 8, "alone: {monitor:?}");
    server.promotable().run("demote").expect(0);
    server.promotable().run("stop").expect(0);
    assert_eq!(server.pid(), None);
    server.promotable().run("monitor").expect(7);
    drop(read_only);
    server.promotable().run("start").expect(0);
}

#[test]
fn a_process_that_the_pid_file_names_by_mistake_is_left_alone() {
    let server = Server::started();
    let mut stranger = Command::new("/bin/sleep").arg("600").spawn().unwrap();
    write(server.path("pid"), &stranger.id().to_string(), 0o644);
    server.call().run("monitor").expect(0);
    server.call().run("stop").expect(0);
    assert_eq!(server.pid(), None);
    write(server.path("pid"), &stranger.id().to_string(), 0o644);
    server.call().run("monitor").expect(7);
    server.call().run("demote").expect(0);
    server.call().run("stop").expect(0);
    let lives = state(stranger.id().cast_signed()).is_some_and(|state| state != 'Z');
    stranger.kill().unwrap();
    stranger.wait().unwrap();
    assert!(lives);
}

const LOCKING: &str = "import fcntl, sys, time\n\
    held = open(sys.argv[1], 'r+')\n\
    fcntl.lockf(held, fcntl.LOCK_EX)\n\
    time.sleep(600)";

/// The server's account chooses which files are in the data directory, but not whom root kills.
#[test]
fn a_process_that_locks_a_file_of_the_data_and_is_no_server_is_left_alone() {
    let server = Server::new();
    let tablespace = server.datadir().join("ibdata1");
    let mut stranger = Command::new("python3")
        .args(["-c", LOCKING])
        .arg(&tablespace)
        .spawn()
        .unwrap();
    eventually("the lock", SOON, || {
        (server.call().run("monitor").code != 7).then_some(())
    });
    let ended = ["stop", "demote"].map(|action| server.promotable().run(action));
    let lives = stranger.try_wait().unwrap().is_none();
    let _ = stranger.kill();
    stranger.wait().unwrap();
    assert!(lives, "{ended:?}");
    for ended in ended {
        ended
            .expect(1)
            .says(&[&stranger.id().to_string(), "python3", "not a database server"]);
    }
}

#[test]
fn a_server_without_room_for_the_agent_is_alive() {
    let server = Server::with("max_connections=10");
    server.promotable().run("start").expect(0);
    check(&server, the_last_connection_is_waited_for);
    check(&server, a_full_server_is_alive_in_the_role_it_had);
}

/// The smallest `max_connections` is 10; the administrator has one more, and is the last of these clients.
fn fill(server: &Server) -> Vec<mysql::Conn> {
    let client = |user, password| eventually("a place", SOON, || server.try_connect(user, password).ok());
    let mut clients: Vec<mysql::Conn> = (0..10).map(|_| client("app", Some("app"))).collect();
    clients.push(client("root", None));
    assert!(server.try_connect("root", None).is_err(), "the server is full");
    clients
}

/// The one connection more is often another action's, and free again a moment later.
fn the_last_connection_is_waited_for(server: &Server) {
    let mut clients = fill(server);
    let other = clients.pop();
    let leaves = std::thread::spawn(move || {
        std::thread::sleep(Duration::from_millis(250));
        drop(other);
    });
    server.promotable().run("monitor").expect(0);
    leaves.join().unwrap();
}

fn a_full_server_is_alive_in_the_role_it_had(server: &Server) {
    let clients = fill(server);
    let says = ["too many connections", "alive"];
    server.promotable().run("monitor").warns(0, &says);
    server.call().run("monitor").expect(0);
    drop(clients);
    eventually("room for the agent", SOON, || server.try_connect("root", None).ok());
    server.promotable().run("promote").expect(0);
    let clients = fill(server);
    server.promotable().run("monitor").warns(8, &says);
    // Nobody can be asked to close it, so it is killed.
    server.promotable().run("demote").expect(0);
    assert_eq!(server.pid(), None);
    drop(clients);
}

#[test]
fn a_start_after_a_power_cut_makes_the_directory_of_the_socket() {
    let server = Server::new();
    let run = server.path("run");
    let call = server
        .call()
        .param("socket", run.join("socket"))
        .param("pid", run.join("pid"));
    call.run("start").expect(0);
    call.run("monitor").expect(0);
    call.run("stop").expect(0);
    shell("test", &["-d", run.to_str().unwrap()]);
}

#[test]
fn what_is_seen_of_a_primary() {
    let server = Server::promoted();
    check(&server, it_is_seen_to_write_without_a_trace_in_its_history);
    check(&server, a_password_file_that_became_readable_does_not_fail_the_monitor);
    check(&server, a_primary_that_a_backup_has_locked_stays_primary);
    server.freeze();
    check(&server, a_promotion_finds_a_server_that_hangs);
    check(&server, a_frozen_primary_fails_its_monitor_in_time_and_demote_kills_it);
}

/// What a monitor writes to find out whether the disk takes writes is nothing that replicas, or a comparison, get to see.
fn it_is_seen_to_write_without_a_trace_in_its_history(server: &Server) {
    let before = server.position();
    server.promotable().run("monitor").warns(8, &["no semi-sync replica"]);
    assert_eq!(server.ask("SELECT COUNT(*) FROM baton.probe"), "1");
    assert_eq!(server.position(), before);
}

fn a_password_file_that_became_readable_does_not_fail_the_monitor(server: &Server) {
    let file = server.path("password");
    write(&file, "unused\n", 0o644);
    let ended = server.promotable().param("admin_password_file", &file).run("monitor");
    ended.warns(8, &["alive", "0644", "0600"]);
}

/// A backup that holds everything up is not a disk that hangs.
fn a_primary_that_a_backup_has_locked_stays_primary(server: &Server) {
    server.promotable().run("monitor").warns(8, &["no semi-sync replica"]);
    for (locks, warning) in [
        (family().backup_locks, family().during_backup),
        (&["FLUSH TABLES WITH READ LOCK"], "a lock blocks all writes"),
    ] {
        let mut backup = server.root();
        locks.iter().for_each(|lock| backup.query_drop(lock).unwrap());
        server.promotable().run("monitor").warns(8, &[warning]);
    }
}

/// Pacemaker promotes a primary again where a parameter changed, and does not monitor it meanwhile.
fn a_promotion_finds_a_server_that_hangs(server: &Server) {
    let promoted = server
        .promotable()
        .run("promote")
        .expect(1)
        .within(Duration::from_secs(8));
    promoted.says(&["does not respond"]);
}

fn a_frozen_primary_fails_its_monitor_in_time_and_demote_kills_it(server: &Server) {
    let call = server.promotable().param("hang_timeout", "1s");
    // It has two seconds at least.
    let ended = call.run("monitor").expect(1).within(Duration::from_secs(2) + SLACK);
    ended.says(&["does not respond", "no answer in time"]);
    let score = format!("attribute-master-{}", server.instance);
    assert_eq!(
        server.told(&score).as_deref(),
        Some("-INFINITY"),
        "a primary that hangs must not stay the best candidate"
    );
    call.run("demote").expect(0).logs("suspended by SIGSTOP").within(SLACK);
    assert_eq!(server.pid(), None);
    call.run("monitor").expect(7);
}
