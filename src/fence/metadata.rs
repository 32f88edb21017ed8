//! What Pacemaker and its shells want to know of the agent, printed from the tables of options, actions and backends.
//!
//! `ocf-metadata/fence_baton.xml` is this text, for those who read it without the program. `UPDATE=1 cargo test --test
//! metadata` writes it.

use quick_xml::escape::{escape, partial_escape};

use super::backend;
use super::options::{self, Action, FenceOption, Kind};

const PURPOSE: &str = "Power off a node and verify that it is off";

const ABOUT: &str = "\
fence_baton fences a node by powering it off, and verifies the result. A node counts as off only when the fence device \
reports all of its plugs as off at the same time, twice in a row. An error, an unknown plug, an unknown state or an \
accepted power command never counts as off.

A reboot succeeds as soon as power-off is verified. The agent then requests power-on, but the cluster does not wait for \
the node, and fencing does not fail if the node stays off.

Every wait is limited by power_timeout, login_timeout and shell_timeout, even when Pacemaker runs the agent. Keep the sum \
of delay, power_timeout and twice the longer of login_timeout and shell_timeout below pcmk_off_timeout and \
pcmk_reboot_timeout (60 seconds by default). A value of 0 means one hour for power_timeout, and the default for \
login_timeout and shell_timeout. No duration may exceed one hour.

A node with redundant power supplies has several plugs, as in pcmk_host_map=\"node1:1,2;node2:3,4\". All of them are off \
at the same time before any is powered on again.

The exit status is 0 for success and 1 for any failure. For \"status\", it is 0 if any plug is on and 2 if all are off.

\"fence_baton --action=diag\" checks everything that fencing needs, without changing the power state, and reports what \
would fail.";

/// What the agent is for, and what each backend is for: a text of several paragraphs.
pub(super) fn about() -> String {
    std::iter::once(ABOUT.to_owned())
        .chain(backend::descriptions())
        .collect::<Vec<_>>()
        .join("\n\n")
}

pub(super) fn xml() -> String {
    let parameters: String = options::all().map(parameter).collect();
    let actions: String = Action::ALL
        .iter()
        .map(|(action, name, _)| advertised(*action, name))
        .collect();
    format!(
        "<?xml version=\"1.0\" ?>\n<resource-agent name=\"fence_baton\" shortdesc=\"{PURPOSE}\">\n\
         <longdesc>{}</longdesc>\n<vendor-url></vendor-url>\n<parameters>\n{parameters}</parameters>\n\
         <actions>\n{actions}</actions>\n</resource-agent>\n",
        partial_escape(about())
    )
}

/// An option, once more under its older name if it has one.
fn parameter(option: &FenceOption) -> String {
    let names = std::iter::once(option.name).chain(option.replaces);
    names.map(|name| named(option, name)).collect()
}

fn named(option: &FenceOption, name: &str) -> String {
    let kind = match option.kind {
        Kind::Text(_) | Kind::Secret(_) => "string",
        Kind::Boolean => "boolean",
        Kind::Seconds => "second",
        Kind::Integer(_) => "integer",
        Kind::Select(..) | Kind::Backend => "select",
    };
    let age = match option.replaces {
        Some(older) if older == name => " deprecated=\"1\"".to_owned(),
        Some(older) => format!(" obsoletes=\"{older}\""),
        None => String::new(),
    };
    let default = match option.default {
        "" => String::new(),
        default => format!(" default=\"{}\"", escape(default)),
    };
    let words: String = option
        .kind
        .words()
        .iter()
        .map(|word| format!("\t\t\t<option value=\"{word}\" />\n"))
        .collect();
    let content = match words.as_str() {
        "" => format!("<content type=\"{kind}\"{default} />"),
        words => format!("<content type=\"{kind}\"{default}>\n{words}\t\t</content>"),
    };
    format!(
        "\t<parameter name=\"{name}\" unique=\"0\" required=\"{}\"{age}>\n\t\t<getopt mixed=\"{}\" />\n\t\t{content}\n\
         \t\t<shortdesc lang=\"en\">{}</shortdesc>\n\t</parameter>\n",
        u8::from(option.required),
        option.usage(),
        partial_escape(option.about)
    )
}

fn advertised(action: Action, name: &str) -> String {
    // Nobody wants every node switched on when it joins the cluster.
    let automatic = if action == Action::On { " automatic=\"0\"" } else { "" };
    format!("\t<action name=\"{name}\"{automatic} />\n")
}
