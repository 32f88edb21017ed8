//! OpenIPMI's simulator of a baseboard management controller.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use crate::write;

/// Of the administrator `fence`, and of the unprivileged `guest`.
pub const PASSWORD: &str = "s3cret";
const COMMANDS: &str =
    "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr\nmc_enable 0x20\n";

pub struct Bmc {
    directory: TempDir,
    process: Child,
}

impl Bmc {
    /// `control` is a script in the simulator's directory. It is called as `BOARD get power`, or `BOARD set power 0`.
    pub fn start(address: &str, port: u16, control: &str) -> Bmc {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name).display().to_string();
        let configuration = format!(
            "name \"board\"\nset_working_mc 0x20\nstartlan 1\naddr {address} {port}\npriv_limit admin\n\
             allowed_auths_admin md5\nguid 00112233445566778899aabbccddeeff\nendlan\nchassis_control \"{} 0x20\"\n\
             user 2 true \"fence\" \"{PASSWORD}\" admin 10 md5\nuser 3 true \"guest\" \"{PASSWORD}\" user 10 md5\n",
            path("control")
        );
        write(path("control"), control, 0o755);
        write(path("commands"), COMMANDS, 0o644);
        write(path("configuration"), &configuration, 0o644);
        let process = Command::new("ipmi_sim")
            .args(["--nostdio", "--nopersist", "--state-dir", &path("state")])
            .args(["--config-file", &path("configuration")])
            .args(["--command-file", &path("commands")])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("these tests need OpenIPMI's simulator: install openipmi");
        Bmc { directory, process }
    }

    /// A file in the simulator's directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub fn stop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Drop for Bmc {
    fn drop(&mut self) {
        self.stop();
    }
}
