//! Power distribution units with switched outlets, over SNMP, through net-snmp's programs. Which model it is, the device says
//! itself (sysObjectID).
//!
//! A plug is an outlet's number. What the device has no variable for is an error: other agents took it for "off".
//! <http://www.net-snmp.org/docs/man/snmpcmd.html>

use std::collections::BTreeMap;

use super::snmp_credentials::{self, Credentials};
use super::{Backend, address};
use crate::error::{Error, Result};
use crate::fence::options::Options;
use crate::fence::power::{FenceDevice, Listed, State, Status};
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

const SYS_OBJECT_ID: &str = ".1.3.6.1.2.1.1.2.0";
const PORT: u16 = 161;
/// Answers and refusals of a device that has no such variable, or does not let us write it. Version 1 has one word for both.
const LASTING: [&str; 5] = [
    "No Such ",
    "noSuchName",
    "noAccess",
    "notWritable",
    "authorizationError",
];

/// A kind of device: which variable has an outlet's state, its switch and its name, and what their numbers mean. The
/// outlet's number comes after each.
#[derive(Debug, PartialEq, Eq)]
struct Model {
    name: &'static str,
    /// What its sysObjectID begins with.
    is: &'static str,
    state: &'static str,
    switch: &'static str,
    label: &'static str,
    /// (on, off), as the state says it.
    says: (&'static str, &'static str),
    /// (on, off), as the switch takes it.
    takes: (&'static str, &'static str),
}

/// The longest beginning that fits wins. Sources: the vendors' PowerNet-MIB, TRIPPLITE-PRODUCTS, CPS-MIB.
const MODELS: [Model; 5] = [
    Model {
        name: "APC rack PDU (rPDU)",
        is: ".1.3.6.1.4.1.318.1.3.4.5",
        state: ".1.3.6.1.4.1.318.1.1.12.3.5.1.1.4",
        switch: ".1.3.6.1.4.1.318.1.1.12.3.3.1.1.4",
        label: ".1.3.6.1.4.1.318.1.1.12.3.5.1.1.2",
        says: ("1", "2"),
        takes: ("1", "2"),
    },
    // off(1) and on(2) here, but immediateOn(1) and immediateOff(2) there.
    Model {
        name: "APC rack PDU (rPDU2)",
        is: ".1.3.6.1.4.1.318.1.3.4.6",
        state: ".1.3.6.1.4.1.318.1.1.26.9.2.3.1.5",
        switch: ".1.3.6.1.4.1.318.1.1.26.9.2.4.1.5",
        label: ".1.3.6.1.4.1.318.1.1.26.9.2.3.1.3",
        says: ("2", "1"),
        takes: ("1", "2"),
    },
    Model {
        name: "Tripp Lite PDU",
        is: ".1.3.6.1.4.1.850.1",
        state: ".1.3.6.1.4.1.850.10.2.3.5.1.2.1",
        switch: ".1.3.6.1.4.1.850.10.2.3.5.1.4.1",
        label: ".1.3.6.1.4.1.850.10.2.3.5.1.5.1",
        says: ("2", "1"),
        takes: ("2", "1"),
    },
    Model {
        name: "Tripp Lite PDU (LX)",
        is: ".1.3.6.1.4.1.850.1.1.1",
        state: ".1.3.6.1.4.1.850.1.1.3.2.3.3.1.1.4.1",
        switch: ".1.3.6.1.4.1.850.1.1.3.2.3.3.1.1.6.1",
        label: ".1.3.6.1.4.1.850.1.1.3.2.3.3.1.1.2.1",
        says: ("2", "1"),
        takes: ("2", "1"),
    },
    Model {
        name: "CyberPower PDU",
        is: ".1.3.6.1.4.1.3808",
        state: ".1.3.6.1.4.1.3808.1.1.3.3.5.1.1.4",
        switch: ".1.3.6.1.4.1.3808.1.1.3.3.3.1.1.4",
        label: ".1.3.6.1.4.1.3808.1.1.3.3.3.1.1.2",
        says: ("1", "2"),
        takes: ("1", "2"),
    },
];

pub(super) const BACKEND: Backend = Backend {
    names: &["snmp_pdu"],
    about: "switched outlets of APC (rPDU, rPDU2), Tripp Lite and CyberPower rack PDUs, through net-snmp (package \
        snmp). The model is detected automatically, and other models are rejected. A plug is an outlet number. For \
        credentials, set community; or snmp_version=3 with username, password and snmp_priv_passwd; or a net-snmp \
        snmp.conf (snmp_conf). Only version 3 with authPriv encrypts the traffic; protect the credentials, because \
        they control every outlet.",
    options: snmp_credentials::OPTIONS,
    open: |options, deadline| Ok(Box::new(Pdu::new(options, deadline)?)),
};

struct Pdu {
    name: String,
    /// As net-snmp takes it.
    address: String,
    credentials: Credentials,
    /// Once the device said what it is.
    model: Option<&'static Model>,
}

impl Pdu {
    fn new(options: &Options, deadline: Deadline) -> Result<Pdu> {
        let values = &options.values;
        let (host, at) = address::found(values, PORT, deadline)?;
        Ok(Pdu {
            name: format!("the device at {host}"),
            address: format!("{}:{at}", if at.is_ipv4() { "udp" } else { "udp6" }),
            credentials: Credentials::from(values, deadline)?,
            model: None,
        })
    }

    fn run(&self, program: &str, words: &[&str], deadline: Deadline) -> Result<String> {
        let command = Command::new(program)
            // In numbers. What is lost on the way is sent again, until our own deadline.
            .args(["-One", "-r", "3600", &self.address])
            .args(words.iter().copied())
            .variable("SNMPCONFPATH", &self.credentials.directory.to_string_lossy())
            // It needs no descriptions of devices, and has nothing to keep.
            .variable("MIBS", "")
            .variable("MIBDIRS", "")
            .variable("SNMP_PERSISTENT_DIR", "/dev/null");
        let device = format!("{} (a wrong community also results in no response)", self.name);
        let output = super::answer(&command, &device, deadline)?;
        if output.status.success() {
            return Ok(output.stdout.trim_end().to_owned());
        }
        // What it says of a line in the configuration may have a secret in it.
        let of_the_device = |line: &&str| line.starts_with("snmp") || line.starts_with("Reason: ");
        let said: Vec<&str> = output.stderr.lines().filter(of_the_device).collect();
        Err(self.refused(&format!("{}: {}", output.status, said.join(" "))))
    }

    /// What is printed of one variable, which must be of this type.
    fn variable(&self, program: &str, words: &[&str], kind: &str, deadline: Deadline) -> Result<String> {
        let said = self.run(program, words, deadline)?;
        let oid = words.first().copied().unwrap_or_default();
        let value = said.strip_prefix(&format!("{oid} = {kind}: "));
        value.map(str::to_owned).ok_or_else(|| self.refused(&said))
    }

    /// The outlets that a table has, with what one of its columns says of each.
    fn column(&self, oid: &str, deadline: Deadline) -> Result<BTreeMap<u32, String>> {
        // Version 1 only knows the slow way.
        let walked = self.run("snmpbulkwalk", &[oid], deadline);
        let said = walked.or_else(|_| self.run("snmpwalk", &[oid], deadline))?;
        let cells = said.lines().filter_map(|line| {
            let (outlet, value) = line.strip_prefix(oid)?.strip_prefix('.')?.split_once(" = ")?;
            Some((outlet.parse().ok()?, value.to_owned()))
        });
        Ok(cells.collect())
    }

    fn model(&mut self, deadline: Deadline) -> Result<&'static Model> {
        if let Some(model) = self.model {
            return Ok(model);
        }
        let id = self.variable("snmpget", &[SYS_OBJECT_ID], "OID", deadline)?;
        let model = recognised(&id).ok_or_else(|| {
            let known = MODELS.map(|model| model.name).join(", ");
            Error::Refused(format!(
                "{} identifies itself as {id}, which is not a supported model; supported: {known}",
                self.name
            ))
        })?;
        Ok(self.model.insert(model))
    }

    fn refused(&self, said: &str) -> Error {
        if LASTING.iter().any(|words| said.contains(words)) {
            return Error::Refused(format!(
                "{} has no such outlet, or denies access to it ({said}); this does not prove that the node is off: \
                 check plug, pcmk_host_map and the credentials",
                self.name
            ));
        }
        Error::Unexpected {
            from: self.name.clone(),
            got: said.to_owned(),
        }
    }
}

impl FenceDevice for Pdu {
    fn describe(&mut self, deadline: Deadline) -> Result<String> {
        let model = self.model(deadline)?;
        Ok(format!("{} is a {}", self.name, model.name))
    }

    fn status(&mut self, plug: &str, deadline: Deadline) -> Result<Status> {
        let model = self.model(deadline)?;
        let oid = format!("{}.{}", model.state, outlet(plug)?);
        let number = self.variable("snmpget", &[&oid], "INTEGER", deadline)?;
        meaning(model, &number).map(Status::Is).ok_or_else(|| {
            self.refused(&format!(
                "state {number} for outlet {plug}, which is neither on nor off"
            ))
        })
    }

    fn switch(&mut self, plug: &str, to: State, deadline: Deadline) -> Result<()> {
        let model = self.model(deadline)?;
        let number = match to {
            State::On => model.takes.0,
            State::Off => model.takes.1,
        };
        let oid = format!("{}.{}", model.switch, outlet(plug)?);
        self.variable("snmpset", &[&oid, "i", number], "INTEGER", deadline)
            .map(drop)
    }

    fn list(&mut self, deadline: Deadline) -> Result<Vec<Listed>> {
        let model = self.model(deadline)?;
        let states = self.column(model.state, deadline)?;
        // Only people need them: a slow device does not fail for that.
        let labels = self.column(model.label, deadline).unwrap_or_default();
        let listed = states.iter().map(|(outlet, state)| Listed {
            plug: outlet.to_string(),
            alias: labels.get(outlet).map(|label| text(label)).unwrap_or_default(),
            state: state
                .strip_prefix("INTEGER: ")
                .and_then(|number| meaning(model, number)),
        });
        Ok(listed.collect())
    }
}

fn recognised(id: &str) -> Option<&'static Model> {
    let is_below = |above: &str| {
        id.strip_prefix(above)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    let fitting = MODELS.iter().filter(|model| is_below(model.is));
    fitting.max_by_key(|model| model.is.len())
}

fn meaning(model: &Model, number: &str) -> Option<State> {
    match number {
        number if number == model.says.0 => Some(State::On),
        number if number == model.says.1 => Some(State::Off),
        _ => None,
    }
}

fn outlet(plug: &str) -> Result<u32> {
    let number = plug.parse().ok().filter(|number| *number > 0);
    number.ok_or_else(|| Error::parameter("plug", plug, "must be an outlet number"))
}

/// A label as the device shows it, but never with what would end its field or line.
fn text(label: &str) -> String {
    let label = label.strip_prefix("STRING: ").unwrap_or_default();
    label
        .chars()
        .filter(|c| !c.is_control() && !"\",;".contains(*c))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_is_what_the_longest_beginning_says() {
        for (id, name) in [
            (".1.3.6.1.4.1.318.1.3.4.5", Some("APC rack PDU (rPDU)")),
            (".1.3.6.1.4.1.318.1.3.4.6", Some("APC rack PDU (rPDU2)")),
            (".1.3.6.1.4.1.850.1", Some("Tripp Lite PDU")),
            (".1.3.6.1.4.1.850.1.1.1", Some("Tripp Lite PDU (LX)")),
            (".1.3.6.1.4.1.3808.1.1.3.7", Some("CyberPower PDU")),
            // A Linux machine's snmpd, an APC UPS, and what only begins with the same digits.
            (".1.3.6.1.4.1.8072.3.2.10", None),
            (".1.3.6.1.4.1.318.1.3.5.4", None),
            (".1.3.6.1.4.1.318.1.3.4.50", None),
            ("", None),
        ] {
            assert_eq!(recognised(id).map(|model| model.name), name, "{id}");
        }
    }

    #[test]
    fn only_the_kinds_own_number_means_off() {
        for model in &MODELS {
            let off: Vec<i32> = (-1..30)
                .filter(|number| meaning(model, &number.to_string()) == Some(State::Off))
                .collect();
            assert_eq!(off, [model.says.1.parse::<i32>().unwrap()], "{}", model.name);
        }
    }

    #[test]
    fn a_plug_is_a_number() {
        assert_eq!(outlet("24").ok(), Some(24));
        for bad in ["0", "", "-1", "1.2", "node1", "4294967296"] {
            assert!(outlet(bad).is_err(), "{bad}");
        }
    }
}
