//! What the black-box tests share: calling the binary as Pacemaker does, waiting for conditions, scratch directories.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::disallowed_methods,
    reason = "helpers of tests may panic, start programs and wait"
)]
#![allow(clippy::new_without_default, reason = "a fixture is not a default value")]

pub mod bench;
pub mod bmc;
pub mod cloud_api;
pub mod emoji;
pub mod family;
pub mod mount;
mod process;
pub mod server;
mod typed;
pub mod wait;

use std::ffi::OsString;
use std::fs::File;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use nix::fcntl::{Flock, FlockArg};
use rustls::crypto::CryptoProvider;
use tempfile::TempDir;

pub use process::{Ended, SHUTDOWN_TIMED_OUT, run};
pub use wait::eventually;

/// The checkout.
pub const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");
const ARM64_BINARY: &str = "BATON_ARM64_BINARY";

/// One call of the binary.
#[derive(Clone)]
pub struct Call {
    program: PathBuf,
    arg0: OsString,
    /// What comes before the action.
    prefix: Vec<OsString>,
    arguments: Vec<OsString>,
    environment: Vec<(String, String)>,
    directory: PathBuf,
    uid: Option<u32>,
}

/// Cargo's directory for this profile. The running test is in its `build/PACKAGE/HASH/out`.
fn build_directory() -> PathBuf {
    std::env::current_exe().unwrap().ancestors().nth(5).unwrap().to_owned()
}

/// The baton binary that was built together with the running test, or the one that `tests/suites/release/arm64` names.
pub fn binary() -> PathBuf {
    std::env::var_os(ARM64_BINARY).map_or_else(|| build_directory().join("baton"), PathBuf::from)
}

/// The program that runs an arm64 binary. It is called explicitly, so the kernel needs no binfmt handler.
fn emulator() -> Option<PathBuf> {
    std::env::var_os(ARM64_BINARY).map(|_| program("qemu-aarch64-static", "qemu-user-static"))
}

/// The architecture of [`binary`], as `uname -m` names it.
pub fn architecture() -> &'static str {
    emulator().map_or(std::env::consts::ARCH, |_| "aarch64")
}

/// Where tests keep files from one run to the next.
pub fn cache() -> PathBuf {
    build_directory().with_file_name("tmp")
}

/// Excludes other test processes, also in containers, until the file is dropped.
pub fn lock(name: &str) -> Flock<File> {
    std::fs::create_dir_all(cache()).unwrap();
    let file = File::create(cache().join(format!("{name}.lock"))).unwrap();
    Flock::lock(file, FlockArg::LockExclusive).unwrap()
}

/// Runs a script in tests/tools that builds or installs something, without a timeout. Returns the path that it prints.
pub fn provide(script: &str, arguments: &[&str]) -> PathBuf {
    let mut command = Command::new(Path::new(ROOT).join("tests/tools").join(script));
    let output = command.args(arguments).stderr(Stdio::inherit()).output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", output.status);
    String::from_utf8(output.stdout).unwrap().trim_end().into()
}

/// The agent `name`, called through argv[0] with an empty environment and a name of its own.
pub fn agent(name: &str) -> Call {
    Call {
        program: binary(),
        arg0: format!("/usr/lib/ocf/resource.d/baton/{name}").into(),
        prefix: Vec::new(),
        arguments: Vec::new(),
        environment: Vec::new(),
        directory: "/".into(),
        uid: None,
    }
    .env("OCF_RESOURCE_INSTANCE", &unique("db"))
}

/// The binary, called by another program name; `program` is the file that is executed.
pub fn called(program: impl Into<PathBuf>, arg0: impl Into<OsString>) -> Call {
    Call {
        program: program.into(),
        arg0: arg0.into(),
        prefix: Vec::new(),
        arguments: Vec::new(),
        environment: Vec::new(),
        directory: "/".into(),
        uid: None,
    }
}

impl Call {
    pub fn env(mut self, name: &str, value: &str) -> Call {
        self.environment.retain(|(known, _)| known != name);
        self.environment.push((name.to_owned(), value.to_owned()));
        self
    }

    /// A parameter of the resource.
    pub fn param(self, name: &str, value: impl AsRef<std::ffi::OsStr>) -> Call {
        let value = value.as_ref().to_str().expect("a parameter is UTF-8").to_owned();
        self.env(&format!("OCF_RESKEY_{name}"), &value)
    }

    /// A meta attribute as Pacemaker passes it.
    pub fn meta(self, name: &str, value: &str) -> Call {
        self.env(&format!("OCF_RESKEY_CRM_meta_{name}"), value)
    }

    /// The only instance of a promotable clone, on node `n1`, which Pacemaker promotes.
    pub fn promotable(self, state: &Path) -> Call {
        self.instance_on("n1", state).meta("notify_promote_uname", "n1")
    }

    /// An instance of a promotable clone on `node`, with stand-ins for the cluster's tools that keep what they are told
    /// in `state`.
    pub fn instance_on(self, node: &str, state: &Path) -> Call {
        self.meta("promotable", "true")
            .meta("notify", "true")
            .meta("interval", "1000")
            .meta("on_node", node)
            .env("PATH", "/usr/bin:/bin")
            .env(
                "HA_SBIN_DIR",
                tools(state, &format!("working@{node}")).to_str().unwrap(),
            )
    }

    /// Runs where `/var/lib/baton` and `/run/baton` are directories of its own: several nodes on one machine. So are
    /// those of `/etc/resolv.conf`, `/etc/hosts`, `/etc/nsswitch.conf`, `/usr/bin/ssh` and the system's authorities that `own` has.
    pub fn on_machine(mut self, own: &Path) -> Call {
        for directory in ["/var/lib/baton", "/run/baton"] {
            std::fs::create_dir_all(directory).unwrap();
            std::fs::create_dir_all(own.join(directory.trim_start_matches('/'))).unwrap();
        }
        let script = "set -e; own=$1; shift; for at in /var/lib/baton /run/baton /etc/resolv.conf /etc/hosts \
            /etc/nsswitch.conf /etc/ssl/certs /proc/sys/kernel/random/boot_id /usr/bin/ssh; \
            do [ ! -e $own$at ] || mount --bind $own$at $at; done; exec \"$@\"";
        let base_name = Path::new(&self.arg0).file_name().unwrap().to_str().unwrap();
        let mut called = own.join(base_name);
        if !called.exists() {
            called = link(own, base_name);
        }
        self.prefix = ["--mount", "sh", "-c", script, "sh"].map(OsString::from).to_vec();
        self.prefix.push(own.into());
        self.prefix.extend(emulator().map(OsString::from));
        self.prefix.push(called.into());
        self.program = program("unshare", "util-linux");
        self.arg0 = "unshare".into();
        self
    }

    /// The same, with stand-ins that misbehave: `TOOL:garbage` or `TOOL:hang`.
    pub fn stub(self, how: &str) -> Call {
        let (_, working) = self.environment.iter().find(|(name, _)| name == "HA_SBIN_DIR").unwrap();
        let state = Path::new(working).ancestors().nth(2).unwrap().to_owned();
        self.env("HA_SBIN_DIR", tools(&state, how).to_str().unwrap())
    }

    pub fn arg(mut self, argument: impl Into<OsString>) -> Call {
        self.arguments.push(argument.into());
        self
    }

    pub fn by_user(mut self, uid: u32) -> Call {
        self.uid = Some(uid);
        self
    }

    pub fn in_directory(mut self, directory: impl Into<PathBuf>) -> Call {
        self.directory = directory.into();
        self
    }

    pub fn instance(&self) -> String {
        let name = "OCF_RESOURCE_INSTANCE";
        let found = self.environment.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.clone()).unwrap_or_default()
    }

    pub fn run(&self, action: &str) -> Ended {
        run(self.clone().first(action).command())
    }

    /// Runs with the given arguments alone.
    pub fn run_bare(&self) -> Ended {
        run(self.command())
    }

    fn first(mut self, action: &str) -> Call {
        self.arguments.insert(0, action.into());
        self
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.arg0(&self.arg0);
        // A prefix has the emulator in it.
        if let Some(emulator) = emulator().filter(|_| self.prefix.is_empty()) {
            command = Command::new(emulator);
            command.arg("-0").arg(&self.arg0).arg(&self.program);
        }
        command
            .args(&self.prefix)
            .args(&self.arguments)
            .env_clear()
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .current_dir(&self.directory)
            .stdin(Stdio::null());
        if let Some(uid) = self.uid {
            command.uid(uid).gid(uid);
        }
        command
    }
}

/// A directory with the stand-ins for Pacemaker's tools. They get no variables, as the real ones do: where they keep
/// what they are told, and how they behave, is in the way to them.
fn tools(state: &Path, how: &str) -> PathBuf {
    let directory = state.join("sbin").join(how);
    std::fs::create_dir_all(&directory).unwrap();
    for tool in [
        "attrd_updater",
        "cibadmin",
        "corosync-quorumtool",
        "crm_attribute",
        "crm_mon",
        "crm_node",
        "crmadmin",
    ] {
        let stub = Path::new(ROOT).join("tests/harness/stubs").join(tool);
        match std::os::unix::fs::symlink(stub, directory.join(tool)) {
            Err(error) if error.kind() != std::io::ErrorKind::AlreadyExists => panic!("{error}"),
            Ok(()) | Err(_) => {}
        }
    }
    directory
}

/// A program of the MySQL release that `tests/tools/on` selected, or in one of the usual places.
pub fn find(name: &str) -> Option<PathBuf> {
    let places = ["/usr/sbin", "/usr/bin", "/sbin", "/bin"].map(PathBuf::from);
    let places = family::selected_mysql().into_iter().chain(places);
    places.map(|place| place.join(name)).find(|path| path.exists())
}

/// A program that the tests need; `tests/tools/install` installs the package.
pub fn program(name: &str, package: &str) -> PathBuf {
    find(name)
        .unwrap_or_else(|| panic!("{name} is missing: tests/tools/install installs it (Debian package {package})"))
}

#[expect(deprecated, reason = "the same provider as in baton")]
pub fn tls_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// These tests change owners and start servers under other accounts.
pub fn require_root() {
    assert!(nix::unistd::geteuid().is_root(), "this test must run as root");
}

/// A name that no other test uses.
pub fn unique(prefix: &str) -> String {
    static COUNT: AtomicUsize = AtomicUsize::new(0);
    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    format!("{prefix}-{}-{count}", std::process::id())
}

/// A directory that every account may enter, removed at the end. It is in `BATON_TEST_TMP`, or else in /tmp.
pub fn scratch() -> TempDir {
    let parent = std::env::var_os("BATON_TEST_TMP").unwrap_or_else(|| "/tmp".into());
    let directory = TempDir::with_prefix_in("baton-test-", parent).unwrap();
    std::fs::set_permissions(directory.path(), std::fs::Permissions::from_mode(0o755)).unwrap();
    directory
}

/// A link to the binary, as `make install` makes them.
pub fn link(directory: &Path, name: &str) -> PathBuf {
    let path = directory.join(name);
    symlink(binary(), &path).unwrap();
    path
}

pub fn write(path: impl AsRef<Path>, text: &str, mode: u32) {
    std::fs::write(&path, text).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
}

/// One part of a test that has several: the last one that the output names is the one that failed.
#[track_caller]
pub fn check<T>(on: &T, part: impl FnOnce(&T)) {
    eprintln!("-- {}", std::any::type_name_of_val(&part));
    part(on);
}
