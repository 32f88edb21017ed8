//! The recipe of docs/proxmox.md, with the real `fence_pve` and the simulated API of api.py.
//!
//! Each test has its own network and mounts, so the manual's addresses and paths are used as printed.

#![allow(clippy::disallowed_methods, reason = "the API runs beside the test")]

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, ChildStdout, Stdio};

use nix::sched::{CloneFlags, unshare};
use serde_json::{Value, json};
use support::server::shell;
use tempfile::TempDir;

use super::*;
use crate::redact::is_public;

const MANUAL: &str = include_str!("../../../docs/proxmox.md");
const API: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/suites/proxmox/api.py");
const LOGIN_FAILED: &str = "Unable to connect/login to fencing device";
const NO_STATUS: &str = "Unable to obtain correct plug status";
const STILL_ON: &str = "Timed out waiting to power OFF";
/// Creates the hosts' addresses, an empty /etc/baton, and a CA that is the only trusted one. `$0` is a scratch directory.
const PREPARE: &str = "cd $0
    mount --make-rprivate /
    mkdir -p /etc/baton
    mount -t tmpfs none /etc/baton
    mount -t tmpfs none /etc/ssl/certs
    ip link set lo up
    ip address add 192.0.2.21/32 dev lo
    ip address add 192.0.2.22/32 dev lo
    new='openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256'
    $new -subj /CN=ca -keyout ca.key -out /etc/ssl/certs/ca-certificates.crt
    $new -subj /CN=pve -keyout host.key -out host.pem -CA /etc/ssl/certs/ca-certificates.crt -CAkey ca.key \
        -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:192.0.2.21,IP:192.0.2.22";

fn code_block(beginning: &str) -> &'static str {
    let mut blocks = MANUAL.split("```").filter_map(|block| block.strip_prefix("sh\n"));
    blocks.find(|block| block.starts_with(beginning)).unwrap()
}

/// Two hosts with one VM each, and the user that the manual's `pveum` commands create.
fn cluster() -> Value {
    let mut cluster = json!({
        "password": "PASSWORD",
        "quorate": true,
        "hosts": {
            "pve1": {"address": "192.0.2.21", "online": true},
            "pve2": {"address": "192.0.2.22", "online": true},
        },
        "vms": {
            "101": {"host": "pve1", "status": "running", "locked": false},
            "102": {"host": "pve2", "status": "running", "locked": false},
        },
    });
    let mut roles = json!({});
    for line in code_block("pveum").lines() {
        match Vec::from_iter(line.split(' '))[..] {
            ["pveum", "role", "add", role, "--privs", privileges] => roles[role] = privileges.split(',').collect(),
            ["pveum", "user", "add", user] => cluster["user"] = user.into(),
            ["pveum", "acl", "modify", path, "--users", user, "--roles", role] => {
                assert_eq!(cluster["user"], user);
                cluster["acl"][path] = roles[role].clone();
            }
            _ => {}
        }
    }
    cluster
}

struct Proxmox {
    api: Child,
    tasks: BufReader<ChildStdout>,
    devices: Vec<FenceDevice>,
    _directory: TempDir,
}

impl Proxmox {
    /// Moves the test's thread into new namespaces, and follows the manual there.
    fn start(cluster: &Value) -> Proxmox {
        support::program("fence_pve", "fence-agents-pve");
        unshare(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWNET).expect("namespaces: run this as root");
        let directory = tempfile::tempdir().unwrap();
        shell("sh", &["-ec", PREPARE, directory.path().to_str().unwrap()]);
        support::write("/etc/baton/pve-password", code_block("#!/bin/sh"), 0o700);
        let (write_devices, setup) = code_block("install -m 600").split_once("baton setup").unwrap();
        shell("sh", &["-ec", write_devices]);
        let (_, fence_file) = setup.trim().split_once("--fence-file ").unwrap();

        let mut api = std::process::Command::new("/usr/bin/python3")
            .args([API, "host.pem", "host.key", &cluster.to_string()])
            .current_dir(&directory)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut tasks = BufReader::new(api.stdout.take().unwrap());
        let mut line = String::new();
        tasks.read_line(&mut line).unwrap();
        assert_eq!(line, "ready\n");
        Proxmox {
            api,
            tasks,
            devices: read_file(Path::new(fence_file)).unwrap(),
            _directory: directory,
        }
    }

    fn device(&self, node: &str) -> FenceDevice {
        self.devices.iter().find(|device| device.fences(node)).unwrap().clone()
    }

    /// Ends the API, and returns what it has switched.
    fn finish(mut self) -> String {
        drop(self.api.stdin.take());
        let mut tasks = String::new();
        self.tasks.read_to_string(&mut tasks).unwrap();
        assert!(self.api.wait().unwrap().success());
        tasks
    }
}

fn without(mut device: FenceDevice, option: &str) -> FenceDevice {
    device.options.retain(|(name, _)| name != option);
    device
}

fn with(device: FenceDevice, option: &str, value: &str) -> FenceDevice {
    let mut device = without(device, option);
    device.options.extend(pairs(&[(option, value)]));
    device
}

/// Calls the agent as Pacemaker's fencer does. The agent recognizes it by a variable, and then has no timeouts by default.
fn fence(device: &FenceDevice, action: &str, node: &str) -> Result<()> {
    let request = device.status_request(node);
    let request = request.replace("action=status", &format!("action={action}"));
    let command = device.command().variable("PCMK_service", "pacemaker-fenced");
    let output = command.run_with(request.as_bytes(), Deadline::after(STATUS_LIMIT))?;
    if output.status.success() {
        Ok(())
    } else {
        Err(device.failure(&output))
    }
}

/// The manual explains each of these errors.
#[track_caller]
fn assert_fails<T: std::fmt::Debug>(result: Result<T>, expected: &str) {
    let error = result.unwrap_err().to_string();
    assert!(error.contains(expected) && !error.contains("PASSWORD"), "{error}");
    assert!(MANUAL.contains(expected));
}

#[test]
fn the_recipe_passes_the_checks_and_fences_the_right_vm() {
    let proxmox = Proxmox::start(&cluster());
    let web1 = proxmox.device("web1");
    let web2 = proxmox.device("web2");
    web1.check_status("web1").unwrap();
    web2.check_status("web2").unwrap();
    web1.monitor().unwrap();
    // No option is a secret, so a dry run shows the whole line.
    assert!(web1.options.iter().all(|(name, value)| is_public(name, value)));
    fence(&web1, "reboot", "web1").unwrap();
    fence(&web2, "off", "web2").unwrap();
    assert!(!web1.reports_off("web1", Deadline::after(STATUS_LIMIT)).unwrap());
    assert!(web2.reports_off("web2", Deadline::after(STATUS_LIMIT)).unwrap());
    assert_eq!(proxmox.finish(), "stop 101\nstart 101\nstop 102\n");
}

#[test]
fn both_vms_may_be_on_one_host_also_after_a_migration() {
    let mut cluster = cluster();
    cluster["vms"]["102"]["host"] = "pve1".into();
    let proxmox = Proxmox::start(&cluster);
    let migrated = proxmox.device("web2");
    let on_one_host = with(migrated.clone(), "ip", "192.0.2.21");
    on_one_host.check_status("web2").unwrap();
    fence(&migrated, "off", "web2").unwrap();
    assert_eq!(proxmox.finish(), "stop 102\n");
}

#[test]
fn setup_refuses_a_device_that_cannot_find_the_vm_or_log_in() {
    let proxmox = Proxmox::start(&cluster());
    let device = proxmox.device("web1");
    let check = |device: FenceDevice| device.check_status("web1");
    assert_fails(check(without(device.clone(), "pve_node_auto")), NO_STATUS);
    assert_fails(check(with(device.clone(), "pcmk_host_map", "web1:103")), NO_STATUS);
    assert_fails(check(with(device.clone(), "username", "other@pve")), LOGIN_FAILED);
    std::fs::write(
        "/etc/ssl/certs/ca-certificates.crt",
        include_str!("../../fixtures/tls/ca.pem"),
    )
    .unwrap();
    assert_fails(check(device), LOGIN_FAILED);
    assert_eq!(proxmox.finish(), "");
}

#[test]
fn a_vm_on_a_dead_host_never_counts_as_off() {
    let mut cluster = cluster();
    cluster["hosts"]["pve1"]["online"] = false.into();
    let proxmox = Proxmox::start(&cluster);
    let through_own_host = with(proxmox.device("web1"), "shell_timeout", "1");
    assert_fails(fence(&through_own_host, "reboot", "web1"), LOGIN_FAILED);
    assert_fails(
        through_own_host.reports_off("web1", Deadline::after(STATUS_LIMIT)),
        LOGIN_FAILED,
    );
    let through_other_host = with(proxmox.device("web1"), "ip", "192.0.2.22");
    assert_fails(fence(&through_other_host, "reboot", "web1"), NO_STATUS);
    assert_fails(
        through_other_host.reports_off("web1", Deadline::after(STATUS_LIMIT)),
        NO_STATUS,
    );
    proxmox.device("web2").check_status("web2").unwrap();
    assert_eq!(proxmox.finish(), "");
}

#[test]
fn a_vm_that_cannot_start_again_is_still_fenced() {
    let mut cluster = cluster();
    cluster["quorate"] = false.into();
    let proxmox = Proxmox::start(&cluster);
    let device = with(proxmox.device("web1"), "power_timeout", "3");
    fence(&device, "reboot", "web1").unwrap();
    assert_eq!(proxmox.finish(), "stop 101\n");
}

#[test]
fn a_lock_or_a_missing_privilege_shows_only_in_a_real_fencing() {
    let mut cluster = cluster();
    cluster["vms"]["101"]["locked"] = true.into();
    cluster["acl"]["/vms/102"] = json!(["VM.Audit"]);
    let proxmox = Proxmox::start(&cluster);
    for node in ["web1", "web2"] {
        let device = with(proxmox.device(node), "power_timeout", "1");
        device.check_status(node).unwrap();
        assert_fails(fence(&device, "reboot", node), STILL_ON);
    }
    assert_eq!(proxmox.finish(), "");
}
