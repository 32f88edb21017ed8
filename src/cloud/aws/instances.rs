//! The power state of EC2 instances.

use std::time::Duration;

use super::query::{Ec2, Fields};
use crate::cloud::{Answer, Failure, Machine, Power};
use crate::error::Error;
use crate::sys::deadline::Deadline;
use crate::xml::Element;

/// `Force` alone first waits for the operating system to shut down, and a failed node may go on writing meanwhile.
const POWER_CUT: [(&str, &str); 2] = [("Force", "true"), ("SkipOsShutdown", "true")];

pub(super) fn is_id(text: &str) -> bool {
    let digits = text.strip_prefix("i-").unwrap_or_default();
    [8, 17].contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn power(state: &str) -> Option<Power> {
    match state {
        "stopped" | "terminated" => Some(Power::Off),
        "pending" | "running" | "stopping" | "shutting-down" => Some(Power::On),
        _ => None,
    }
}

fn machine(instance: &Element) -> Machine {
    let text = |path: &str| instance.content(path).unwrap_or_default().to_owned();
    let name = instance
        .items("tagSet")
        .iter()
        .find(|tag| tag.content("key") == Some("Name"));
    let status = text("instanceState/name");
    Machine {
        id: text("instanceId"),
        name: name.and_then(|tag| tag.content("value")).unwrap_or_default().to_owned(),
        power: power(&status),
        status,
        busy: false,
    }
}

impl Ec2 {
    fn instances(&self, fields: Fields<'_>, deadline: Deadline) -> Answer<Vec<Machine>> {
        let reservations = self.describe("DescribeInstances", fields, "reservationSet", deadline)?;
        let instances = reservations
            .iter()
            .flat_map(|reservation| reservation.items("instancesSet"));
        Ok(instances.map(machine).collect())
    }

    pub(super) fn instance(&self, id: &str, deadline: Deadline) -> Answer<Machine> {
        let found = self.instances(&[("InstanceId.1", id)], deadline)?.pop();
        found.ok_or_else(|| Failure::Missing(Error::Refused(format!("Amazon EC2 has no instance {id}"))))
    }

    /// Without terminated instances, which keep their name for a while after they have been replaced.
    pub(super) fn list(&self, name: Option<&str>, deadline: Deadline) -> Answer<Vec<Machine>> {
        let mut fields = vec![("MaxResults", "500")];
        if let Some(name) = name {
            fields.extend([("Filter.1.Name", "tag:Name"), ("Filter.1.Value.1", name)]);
        }
        let mut found = self.instances(&fields, deadline)?;
        found.retain(|machine| machine.status != "terminated");
        Ok(found)
    }

    pub(super) fn start(&self, id: &str, deadline: Deadline) -> Answer<()> {
        self.call("StartInstances", &[("InstanceId.1", id)], deadline)?;
        Ok(())
    }

    /// Returns whether the request found the instance already stopped.
    pub(super) fn stop(&self, id: &str, deadline: Deadline) -> Answer<bool> {
        let response = self.call(
            "StopInstances",
            &[&[("InstanceId.1", id)], &POWER_CUT[..]].concat(),
            deadline,
        )?;
        let change = response
            .items("instancesSet")
            .iter()
            .find(|item| item.content("instanceId") == Some(id));
        match change.and_then(|change| change.content("previousState/name")) {
            Some(previous) => Ok(previous == "stopped"),
            None => {
                let error = Error::Unexpected {
                    from: "Amazon EC2 for StopInstances".to_owned(),
                    got: format!("no state for {id}"),
                };
                Err(Failure::Later(Duration::ZERO, error))
            }
        }
    }

    pub(super) fn check_power(&self, id: &str, deadline: Deadline) -> Answer<()> {
        self.dry_run("StopInstances", &[("InstanceId.1", id)], deadline)?;
        self.dry_run("StartInstances", &[("InstanceId.1", id)], deadline)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_on_its_way_down_is_not_off() {
        for state in ["pending", "running", "stopping", "shutting-down"] {
            assert_eq!(power(state), Some(Power::On), "{state}");
        }
        assert_eq!(["stopped", "terminated"].map(power), [Some(Power::Off); 2]);
        assert_eq!(["", "off", "Stopped"].map(power), [None; 3]);
    }

    #[test]
    fn only_the_two_id_formats_are_ids() {
        assert!(is_id("i-0123abcd") && is_id("i-0123456789abcdef0"));
        assert!(!["i-db1", "102", "i-0123456789abcdefg", ""].into_iter().any(is_id));
    }
}
