//! What `baton setup` says before it does anything, and where it cannot go on.

use super::drill::Drill;
use super::filter::Clients;
use super::plan::{Plan, Wanted};
use super::questions::WITHOUT_DEVICE;
use crate::error::Error;
use crate::health::Health;
use crate::health::problems::Problem;
use crate::output::{self, Colour};

pub(super) fn refuse(troubles: &[Problem]) -> Health {
    output::say_painted(Colour::Yellow, "This is in the way:");
    troubles.iter().for_each(Problem::print);
    output::say("Nothing was changed. Mend that, and type the same command again.");
    Health::Degraded
}

pub(super) fn describe(wanted: &Wanted, plan: &Plan, serves: bool) {
    let primary = &plan.primary;
    let say = |text: String| output::say_wrapped("  ", &text);
    output::say("");
    if serves {
        say(format!("{primary} is primary already, and goes on."));
    }
    for (node, packages) in &plan.packages {
        say(format!("{node}: installs {}", packages.join(", ")));
    }
    for (node, [from, to]) in &plan.upgrades {
        say(format!("{node}: MariaDB is upgraded from {from} to {to}"));
    }
    if !serves {
        let product = plan.server.product;
        say(format!(
            "{primary}: the cluster takes {product} over, with {} MB of data",
            plan.server.bytes / 1_000_000
        ));
        say("Writes are interrupted once, for as long as that server takes to restart: a few seconds.".to_owned());
    }
    if !serves {
        for_clients(wanted, plan).into_iter().for_each(say);
    }
    say(reach(plan));
    if !plan.encrypts {
        say("Replication is NOT encrypted: the configuration of a server switches TLS off.".to_owned());
    }
    if wanted.sbd {
        say(
            "A machine that loses the majority of the nodes is reset by its watchdog, with all that runs there."
                .to_owned(),
        );
    }
    for (node, path) in &plan.edits {
        say(format!(
            "{node}: the lines of {} in {} become comments",
            wanted.address,
            path.display()
        ));
    }
    for node in &plan.keepalived {
        say(format!(
            "{node}: keepalived ends, whatever else it does there, and the cluster moves the address"
        ));
    }
    for node in &plan.copies {
        say(replacement(wanted, plan, node));
    }
    if let Some(witness) = &wanted.witness {
        say(format!("{witness}: only votes"));
    }
    let (address, prefix) = (wanted.address, wanted.prefix);
    say(match wanted.adopts {
        true => format!(
            "{address}, the constraints and corosync stay as they are. A node is on standby until it has its copy: whatever \
             else the cluster runs there moves away"
        ),
        false => format!("{address}/{prefix} goes where the primary is"),
    });
}

/// What happens to the data of a node that gets a copy.
pub(super) fn replacement(wanted: &Wanted, plan: &Plan, node: &str) -> String {
    let fate = match wanted.discard_old {
        true => "DELETED (--discard-old)".to_owned(),
        false => format!("kept in {}/.baton/before-setup-*", plan.server.datadir),
    };
    format!(
        "{node}: its data is replaced by a copy from {}, which stays online. Tables and rows that only {node} has will not be \
         in the cluster. Its current data is {fate}",
        plan.primary
    )
}

/// What changes for those who use the database today.
fn for_clients(wanted: &Wanted, plan: &Plan) -> Vec<String> {
    let (primary, address, mut lines) = (&plan.primary, wanted.address, Vec::new());
    let Some(habits) = &plan.server.habits else {
        return lines;
    };
    let sessions = habits
        .sessions
        .iter()
        .map(|(host, accounts)| format!("{accounts} from {host}"));
    let sessions = sessions.collect::<Vec<_>>().join("; ");
    if !sessions.is_empty() {
        lines.push(format!(
            "{primary}: connected are {sessions}. Whoever writes must connect to {address} afterwards"
        ));
    }
    let local: Vec<String> = habits
        .local_accounts
        .iter()
        .map(|name| format!("{name}@localhost"))
        .collect();
    if !local.is_empty() {
        lines.push(format!(
            "{primary}: {} cannot log in at the address: make the same accounts for the applications' machines (@'%')",
            local.join(", ")
        ));
    }
    if let Some(first) = habits.memory_tables.first() {
        lines.push(format!(
            "{primary}: MEMORY tables are not copied, and break replication after every restart: {}. Convert each one \
             first: ALTER TABLE {first} ENGINE=InnoDB",
            habits.memory_tables.join(", ")
        ));
    }
    lines.extend(plan.other_replicas.iter().map(|host| {
        format!("{primary}: {host} replicates from it, and is no node: have it replicate from {address} afterwards")
    }));
    lines
}

pub(super) fn reach(plan: &Plan) -> String {
    let Some(filter) = &plan.filter else {
        return "Port 3306 of all servers is open to every network; --client narrows that.".to_owned();
    };
    let clients = filter.clients.iter().map(|clients| match clients {
        Clients::From(network) => format!(", {network}"),
        Clients::At(ip) => format!(", whoever connects to {ip}"),
    });
    format!(
        "Port 3306 is open to the nodes{} only; --client names others.",
        clients.collect::<String>()
    )
}

/// `former`: the address that the cluster has today.
pub(super) fn remarks(former: Option<&str>, drill: Option<&Drill>, fences: bool) {
    if !fences {
        output::say_wrapped("  ", WITHOUT_DEVICE);
    }
    if let Some(former) = former {
        output::say_wrapped(
            "  ",
            &format!("{former} ends: applications that use it lose the database"),
        );
    }
    if let Some(drill) = drill {
        output::say_wrapped(
            "  ",
            &format!("At the end, unless --without-drill: {}", drill.describe()),
        );
    }
}

pub(super) fn failure(error: &Error) -> Health {
    output::say_painted(Colour::Red, &error.to_string());
    output::say("Once that is mended, the same command goes on from here.");
    Health::Critical
}
