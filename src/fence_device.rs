//! Fence devices as an administrator enters them, and calls of their agents that switch nothing.
//!
//! Their options may be credentials, so no error repeats them.

use std::path::Path;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use crate::cloud;
use crate::cluster::configuration::{Configuration, Resource};
use crate::cluster::crm::{Pairs, pairs};
use crate::cluster::fencing;
use crate::error::{During, Error, Result};
use crate::platform::install::RUNNING;
use crate::redact::scrub::Scrubber;
use crate::sys::command::{Command, Output};
use crate::sys::deadline::Deadline;
use crate::sys::{files, text};

/// With this option, Pacemaker asks the device which nodes it can fence.
const HOST_CHECK: &str = "pcmk_host_check";
const HOST_LISTS: [&str; 2] = ["pcmk_host_list", "pcmk_host_map"];
/// The value of an option that `cibsecret` keeps outside the CIB.
const CIB_SECRET: &str = "lrm://";
const STATUS_LIMIT: Duration = Duration::from_secs(45);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FenceDevice {
    pub(crate) agent: String,
    pub(crate) options: Pairs,
}

impl FenceDevice {
    /// Parses `AGENT NAME=VALUE ...`. The options must name the nodes: otherwise Pacemaker would use one node's BMC for all.
    pub(crate) fn parse(text: &str) -> Result<FenceDevice> {
        let invalid = |why: &str| Err(Error::State(format!("invalid fence device: {why}")));
        let is_name = |word: &str| {
            !word.is_empty()
                && word
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
        };
        let mut words = text.split_whitespace();
        let Some(agent) = words
            .next()
            .filter(|agent| agent.starts_with("fence_") && is_name(agent))
        else {
            return invalid("it must start with a fence agent, such as fence_baton or fence_ipmilan");
        };
        let mut options = Vec::new();
        for (word, number) in words.zip(1..) {
            let Some((name, value)) = word.split_once('=').filter(|(name, _)| is_name(name)) else {
                return invalid(&format!("option {number} of {agent} is not NAME=VALUE"));
            };
            if value.contains(['"', '\'', '\\', '$']) {
                return invalid(&format!(
                    "the value of {name} contains a quote, a backslash or $. For a password, use password_script=PROGRAM"
                ));
            }
            options.push((name.to_owned(), value.to_owned()));
        }
        let agent = agent.to_owned();
        let device = FenceDevice { agent, options };
        if !device.names_nodes() {
            return invalid("it does not say which nodes it fences. Add pcmk_host_list=NODE");
        }
        Ok(device)
    }

    /// A device that is in the CIB. Its agent includes the class.
    pub(crate) fn of(resource: &Resource) -> FenceDevice {
        FenceDevice {
            agent: resource.agent.clone(),
            options: resource.parameters.clone().into_iter().collect(),
        }
    }

    /// Whether its options say which nodes it fences.
    pub(crate) fn names_nodes(&self) -> bool {
        let mut names = self.options.iter().map(|(name, _)| name.as_str());
        names.any(|name| name == HOST_CHECK || HOST_LISTS.contains(&name))
    }

    /// The device that waits for an administrator to confirm that a node is off.
    pub(crate) fn manual(nodes: &[String]) -> FenceDevice {
        FenceDevice {
            agent: "fence_baton".to_owned(),
            options: pairs(&[("backend", "manual"), ("pcmk_host_list", &nodes.join(" "))]),
        }
    }

    pub(crate) fn is_manual(&self) -> bool {
        self.options
            .iter()
            .any(|(name, value)| name == "backend" && value == "manual")
    }

    /// A cloud's API and a Redfish BMC answer at once, and may take many seconds to power a machine off.
    pub(crate) fn switches_slowly(&self) -> bool {
        let is_slow = |backend: &str| backend == "redfish" || cloud::NAMES.contains(&backend);
        let mut options = self.options.iter();
        self.agent.strip_prefix("fence_").is_some_and(is_slow)
            || options.any(|(name, value)| name == "backend" && is_slow(value))
    }

    pub(crate) fn fences(&self, node: &str) -> bool {
        let mut options = self.options.iter();
        options.any(|(name, value)| name == HOST_CHECK || hosts(name, value).any(|host| host == node))
    }

    /// Rejects a manual device, and one that fences none of `nodes`. With watchdogs, a node needs no device, so a mistyped node name would
    /// go unnoticed.
    pub(crate) fn check_beside_sbd(&self, nodes: &[String]) -> Result<()> {
        let problem = if self.is_manual() {
            "manual fencing would keep Pacemaker from using the watchdogs: remove that device".to_owned()
        } else if !nodes.iter().any(|node| self.fences(node)) {
            let agent = &self.agent;
            let nodes = nodes.join(", ");
            format!("a device of {agent} fences none of {nodes}: correct its pcmk_host_list or pcmk_host_map")
        } else {
            return Ok(());
        };
        Err(Error::State(problem))
    }

    /// The node, if this device fences exactly one.
    pub(crate) fn only_node(&self) -> Option<&str> {
        let mut hosts = self.options.iter().flat_map(|(name, value)| hosts(name, value));
        let first = hosts.next()?;
        hosts.all(|host| host == first).then_some(first)
    }

    /// Replaces the node names in the host list or map.
    pub(crate) fn rename_nodes(&mut self, rename: impl Fn(&str) -> String) {
        for (_, list) in self
            .options
            .iter_mut()
            .filter(|(name, _)| HOST_LISTS.contains(&name.as_str()))
        {
            let mut renamed = String::new();
            for entry in list.split_inclusive([' ', ',', ';']) {
                let (node, rest) = entry.split_at(entry.find([':', '=', ' ', ',', ';']).unwrap_or(entry.len()));
                renamed += &(rename(node) + rest);
            }
            *list = renamed;
        }
    }

    /// Asks the device for the power status of a running node, the way Pacemaker would. It switches nothing.
    /// Returns how long that took.
    pub(crate) fn check_status(&self, node: &str) -> Result<Duration> {
        let began = Instant::now();
        let output = self
            .command()
            .run_with(self.status_request(node).as_bytes(), Deadline::after(STATUS_LIMIT))?;
        let printed = printed(&output);
        match output.status.code() {
            Some(0) => Ok(began.elapsed()),
            // fence_* agents also exit with 2 for an invalid option.
            Some(2) => Err(Error::State(format!(
                "it does not report {node} as powered on: {printed}"
            ))),
            _ => Err(Error::State(printed)),
        }
    }

    /// Whether the device reports the node as powered off.
    pub(crate) fn reports_off(&self, node: &str, deadline: Deadline) -> Result<bool> {
        let output = self.call(&self.status_request(node), deadline.within(STATUS_LIMIT))?;
        match output.status.code() {
            Some(0) => Ok(false),
            Some(2) if output.stdout.contains("OFF") => Ok(true),
            _ => Err(self.failure(&output)),
        }
    }

    /// Runs the device's monitor action on this node, wherever Pacemaker has started the device.
    pub(crate) fn monitor(&self) -> Result<()> {
        let action = self.option("pcmk_monitor_action").unwrap_or("monitor");
        let request = format!("{}action={action}\n", self.agent_options());
        let output = self.call(&request, Deadline::after(STATUS_LIMIT))?;
        if output.status.success() {
            Ok(())
        } else {
            Err(self.failure(&output))
        }
    }

    /// Only Pacemaker can call Linux-HA plugins, the watchdog, and devices with CIB secrets.
    pub(crate) fn is_callable(&self) -> bool {
        let has_cib_secret = self.options.iter().any(|(_, value)| value == CIB_SECRET);
        let program = self.program();
        program.starts_with("fence_") && !program.contains('/') && program != "fence_watchdog" && !has_cib_secret
    }

    fn program(&self) -> &str {
        self.agent.trim_start_matches("stonith:")
    }

    fn command(&self) -> Command {
        match self.program() {
            "fence_baton" => Command::new(RUNNING).args(["fence_baton"]),
            agent => Command::new(format!("/usr/sbin/{agent}")),
        }
    }

    /// Runs the agent with this process's environment. The service reads the same environment files as Pacemaker, in which an agent may
    /// find its proxy or its SBD device.
    fn call(&self, request: &str, deadline: Deadline) -> Result<Output> {
        let command = self.command().with_own_environment();
        command.run_with(request.as_bytes(), deadline)
    }

    fn failure(&self, output: &Output) -> Error {
        Error::State(redact(&printed(output), std::slice::from_ref(self)))
    }

    fn option(&self, wanted: &str) -> Option<&str> {
        let (_, value) = self.options.iter().find(|(name, _)| name == wanted)?;
        Some(value)
    }

    fn agent_options(&self) -> String {
        let mut lines = String::new();
        for (name, value) in &self.options {
            if !name.starts_with("pcmk_") && name != "action" {
                lines += &format!("{name}={value}\n");
            }
        }
        lines
    }

    fn status_request(&self, node: &str) -> String {
        let option = |name: &str| self.option(name);
        let mut request = self.agent_options();
        let mut map = option("pcmk_host_map").unwrap_or_default().split([' ', ';']);
        let plug = map.find_map(|entry| entry.strip_prefix(node)?.strip_prefix([':', '=']));
        let argument = option("pcmk_host_argument").unwrap_or("plug");
        if argument != "none" && option("plug").or(option("port")).is_none() {
            request += &format!("{argument}={}\n", plug.unwrap_or(node));
        }
        request + &format!("nodename={node}\naction=status\n")
    }
}

/// The enabled devices that may be able to fence `target`.
pub(crate) fn devices_for(cib: &Configuration, target: &str) -> Vec<Resource> {
    let mut devices = cib.resources();
    devices.retain(|resource| {
        let device = FenceDevice::of(resource);
        let role = resource.meta.get("target-role");
        let is_disabled = role.is_some_and(|role| role.eq_ignore_ascii_case("stopped"));
        resource.is_fence_device() && !is_disabled && (device.fences(target) || !device.names_nodes())
    });
    devices
}

/// Whether these devices are enough to fence `target`: all of one level, or any one if it has no levels.
pub(crate) fn suffice(cib: &Configuration, target: &str, devices: &[String]) -> bool {
    let mut levels = fencing::levels(cib);
    levels.retain(|level| level.target == target);
    if levels.is_empty() {
        return !devices.is_empty();
    }
    levels
        .iter()
        .any(|level| level.devices.iter().all(|id| devices.contains(id)))
}

/// What a node's fence devices say about its power.
#[derive(Debug)]
pub(crate) enum Power {
    Off,
    /// The ID of the device that says so.
    On(String),
    Unknown(String),
}

/// Queries one device after the other, because a BMC loses power together with its server.
pub(crate) fn power_of(cib: &Configuration, node: &str, deadline: Deadline) -> Power {
    let mut power = Power::Unknown("no fence device can report its power state".to_owned());
    let mut reporting_off = Vec::new();
    for resource in devices_for(cib, node) {
        let device = FenceDevice::of(&resource);
        if !device.is_callable() || device.is_manual() {
            continue;
        }
        match device.reports_off(node, deadline) {
            Ok(true) => reporting_off.push(resource.id),
            Ok(false) => power = Power::On(resource.id),
            Err(error) => power = Power::Unknown(format!("{}: {error}", resource.id)),
        }
        if suffice(cib, node, &reporting_off) {
            return Power::Off;
        }
    }
    power
}

fn printed(output: &Output) -> String {
    let printed = format!("{} {}", output.stderr, output.stdout);
    printed.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The nodes that an option lists, as `n1 n2` or `n1:PLUG;n2:PLUG`.
fn hosts<'a>(option: &str, value: &'a str) -> impl Iterator<Item = &'a str> {
    let list = if HOST_LISTS.contains(&option) { value } else { "" };
    let entries = list.split([' ', ',', ';']);
    entries.filter_map(|entry| entry.split([':', '=']).next().filter(|host| !host.is_empty()))
}

/// Reads one device per line, in the syntax of `--fence`.
pub(crate) fn read_file(path: &Path) -> Result<Vec<FenceDevice>> {
    let text = files::read_secret("--fence-file", path)?;
    let mut devices = Vec::new();
    for (line, number) in text::entries(&text) {
        devices.push(FenceDevice::parse(line).during(format!("{}, line {number}", path.display()))?);
    }
    if devices.is_empty() {
        let message = format!(
            "{} has no fence device: add a line AGENT NAME=VALUE ...",
            path.display()
        );
        return Err(Error::State(message));
    }
    Ok(devices)
}

/// Hides these devices' secrets in a message: an agent may quote the input that it rejects.
pub(crate) fn redact(message: &str, devices: &[FenceDevice]) -> String {
    let options = devices.iter().flat_map(|device| &device.options);
    Scrubber::of_fence_options(options.cloned()).hide_values(message)
}

#[cfg(test)]
#[path = "../tests/suites/proxmox/mod.rs"]
mod proxmox;

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_device_is_an_agent_with_options() {
        for bad in [
            "",
            "reboot",
            "fence_x;y",
            "fence_x ip",
            "fence_x =1",
            "fence_x a=\"b\"",
            "fence_x ip=bmc",
        ] {
            assert!(FenceDevice::parse(bad).is_err(), "{bad}");
        }
        let map = FenceDevice::parse("fence_baton pcmk_host_map=n1:a;n2:b").unwrap();
        assert!(map.fences("n2") && !map.fences("b") && !map.fences("n3"));
    }

    #[test]
    fn a_device_beside_watchdogs_is_automatic_and_fences_some_node() {
        let nodes = ["n1", "n2", "n3"].map(str::to_owned);
        let check = |text| FenceDevice::parse(text).unwrap().check_beside_sbd(&nodes);
        assert!(check("fence_x pcmk_host_list=n2").is_ok());
        assert!(check("fence_x pcmk_host_list=n4").is_err());
        assert!(FenceDevice::manual(&nodes).check_beside_sbd(&nodes).is_err());
    }

    #[test]
    fn a_status_call_names_the_plug_and_never_another_action() {
        let mut device = FenceDevice::parse("fence_x action=off ip=bmc pcmk_host_map=N1=A;N10:b,c").unwrap();
        device.rename_nodes(str::to_lowercase);
        assert!(device.status_request("n1").contains("plug=A\n"));
        assert_eq!(
            device.status_request("n10"),
            "ip=bmc\nplug=b,c\nnodename=n10\naction=status\n"
        );
    }

    #[test]
    fn a_rejected_device_is_not_echoed() {
        for text in [
            "password=s3cret",
            "fence_x password=s3cret",
            "fence_x password=$s3cret pcmk_host_list=n1",
            "fence_x password=two s3cret pcmk_host_list=n1",
        ] {
            let message = FenceDevice::parse(text).unwrap_err().to_string();
            assert!(!message.contains("s3cret"), "{message}");
        }
    }

    #[test]
    fn errors_of_other_programs_lose_the_secrets() {
        let device = FenceDevice::parse("fence_x pin=42 apikey=s3cret pcmk_host_list=n1").unwrap();
        let error = "line 42: pin=42 pin=\"42\" near <s3cret> pcmk_host_list=n1";
        assert_eq!(
            redact(error, &[device]),
            "line 42: pin=*** pin=*** near <***> pcmk_host_list=n1"
        );
    }

    #[test]
    fn a_fence_file_is_private_and_has_one_device_per_line() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let parse = |text: &str| {
            std::fs::write(&file, text).unwrap();
            read_file(file.path()).map_err(|error| error.to_string())
        };
        let valid = "# BMCs\nfence_x pcmk_host_list=n1\n\nfence_x pcmk_host_list=n2\n";
        assert_eq!(parse(valid).unwrap().len(), 2);
        assert!(parse("\nfence_x ip\n").unwrap_err().contains("line 2"));
        assert!(parse("").unwrap_err().contains("no fence device"));
        std::fs::set_permissions(&file, PermissionsExt::from_mode(0o644)).unwrap();
        assert!(parse(valid).unwrap_err().contains("0600"));
    }
}
