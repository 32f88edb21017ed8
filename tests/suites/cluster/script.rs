//! The words that scenarios are written in: who, what is done to them, and what must come of it. Data only.

use std::time::Duration;

use lab::family::{Family, PerFamily};
use lab::slow::Slowness;
use lab::{Fault, Node};
use support::wait::scaled;

/// How long a command on a node waits for a condition, as in `timeout {timeout} sh -c 'until ...'`.
const SHELL_TIMEOUT: Duration = Duration::from_secs(60);

/// A role in a scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Who {
    /// Who is primary when the scenario begins.
    Primary,
    /// One of its replicas.
    Replica,
    /// The other one. Scenarios on two nodes have none.
    Sibling,
    /// Who is primary by now.
    Successor,
}

/// One thing after the other. In statements and commands `{primary}`, `{replica}`, `{sibling}` and `{successor}` are
/// names of nodes.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Step {
    /// Clients go on for so many seconds.
    Write(u64),
    /// Clients pause, with nothing on its way, and go on.
    Pause,
    Resume,
    /// Clients hardly rest, from here to the clean-up.
    FullLoad,
    Hit(Who, Fault),
    /// The whole node stands still for so many seconds, as during a snapshot of a virtual machine.
    Stall(Who, u64),
    /// A node becomes slow, and fast again.
    Slow(Who, Slowness),
    Fast(Who, Slowness),
    /// The role of the primary is moved, planned.
    Move(Who),
    /// An administrator's statements.
    Sql(Who, PerFamily),
    /// The same, in a session that stays open.
    Session(Who, PerFamily),
    /// An idle session at the virtual IP, and at the IPv6 one if there is one. Waits until this node has heard of them.
    SessionsKnownTo(Who),
    /// A session that stays busy with one statement for long.
    Busy(Who, PerFamily),
    /// Idle clients, until the server takes no more, not even the one administrator for whom it keeps a connection.
    ExhaustConnections(Who),
    /// All sessions end.
    Leave,
    /// A shell's command on a node.
    Shell(Who, PerFamily),
    /// What an administrator types on a node without knowing what happens meanwhile: it may be refused.
    Type(Who, PerFamily),
    /// `baton` with these arguments on a node: it must say that it has done that.
    Baton(Who, &'static str),
    /// The same for a command that moves the primary once. Clients at the virtual IP must get through it without retries.
    Drained(Who, &'static str),
    /// The server of a node is stopped, and nobody else's.
    KeepAway(Who),
    /// All nodes shut down in good order, at the same time.
    ShutDownAll,
    PowerOnAll,
    /// A command to the cluster, on the node of the primary, or on any other that takes it.
    Cluster(&'static str),
    /// A client and a witness who reach this node without the network.
    Inside(Who),
    /// The cluster has an IPv6 address too, and a client who knows no other; its gaps count by themselves.
    OverIpv6,
    /// Steps that several scenarios share.
    Steps(&'static [Step]),
    /// What happens with this family of servers alone.
    In(Family, &'static [Step]),
    /// The clients' gap, and the timeline, count from here.
    Measure,
    /// What follows puts things back: clients may have to wait for that.
    CleanUp,
    Expect(Expect),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Expect {
    /// Another node than before is primary, and clients write.
    NewPrimary,
    /// This one is.
    PrimaryOn(Who),
    /// Whoever is primary, clients write.
    APrimary,
    /// For so many seconds nobody else becomes writable, and at their end the primary is.
    NoFailover(u64),
    /// For so many seconds no server is writable.
    Nobody(u64),
    /// The primary takes no writes any more, this many milliseconds after the step before began.
    ClosedWithin(u64),
    /// The agent of a node says this, of a server that works or of an action that failed.
    Says(Who, PerFamily),
    /// The agent of a node says this of a server that works, and goes on to do so for so many seconds.
    Shows(Who, PerFamily, u64),
    /// The last acknowledgement that a client got is this many milliseconds ago, or more.
    Silence(u64),
    /// The open sessions have not been told that their server is gone.
    SessionsHang,
    /// The sessions at a virtual IP have been reset, although they sent nothing.
    SessionsReset,
    /// A node has executed all that the primary has by now.
    CaughtUp(Who),
    /// A question to a node's server is answered by this, at last.
    Answers(Who, PerFamily, &'static str),
    /// A command on a node prints all of these words, at last. `exit status N` ends what it prints.
    Prints(Who, &'static str, &'static [PerFamily]),
    /// `baton status --json` gives the same verdict on all nodes, at last, and has all of these words on each.
    Verdict(&'static [&'static str]),
    /// The node has no power, and Pacemaker knows that.
    Off(Who),
    /// Every kind of request of the production workload has succeeded since the clients started or resumed.
    FullRound,
    /// One primary, everybody follows it, and the cluster remembers no failure.
    Healthy,
}

/// Who plays what.
#[derive(Debug, Clone)]
pub(crate) struct Roles {
    pub(crate) primary: Node,
    /// Everybody who was primary, in order; the last one is.
    pub(crate) primaries: Vec<Node>,
    /// How many nodes there are.
    nodes: u8,
}

impl Roles {
    pub(crate) fn with(primary: Node, nodes: u8) -> Roles {
        Roles {
            primary,
            primaries: vec![primary],
            nodes,
        }
    }

    pub(crate) fn now(&self) -> Node {
        self.primaries.last().copied().unwrap_or(self.primary)
    }

    pub(crate) fn node(&self, who: Who) -> Node {
        match who {
            Who::Primary => self.primary,
            Who::Replica => self.primary.next_of(self.nodes),
            Who::Sibling => self.primary.next_of(self.nodes).next_of(self.nodes),
            Who::Successor => self.now(),
        }
    }

    /// Replaces each role with its node's name, and `{timeout}` with the scaled [`SHELL_TIMEOUT`] in seconds.
    pub(crate) fn fill(&self, text: &str) -> String {
        let roles = [
            ("{primary}", Who::Primary),
            ("{replica}", Who::Replica),
            ("{sibling}", Who::Sibling),
            ("{successor}", Who::Successor),
        ];
        let text = text.replace("{timeout}", &scaled(SHELL_TIMEOUT).as_secs().to_string());
        roles.into_iter().fold(text, |text, (role, who)| {
            text.replace(role, &self.node(who).to_string())
        })
    }
}

impl Step {
    /// What somebody who watches is told.
    pub(crate) fn describe(self, roles: &Roles) -> String {
        let at = |who| roles.node(who);
        match self {
            Step::Write(seconds) => format!("clients are writing for {seconds} s"),
            Step::Pause => "clients pause".to_owned(),
            Step::FullLoad => "clients write at full speed".to_owned(),
            Step::Resume => "clients go on".to_owned(),
            Step::Hit(who, fault) => fault.describe(at(who)),
            Step::Stall(who, seconds) => format!("{} stands still for {seconds} s", at(who)),
            Step::Slow(who, how) => format!("{} becomes slow: {how:?}", at(who)),
            Step::Fast(who, _) => format!("{} is fast again", at(who)),
            Step::Move(who) => format!("switchover to {}", at(who)),
            Step::Sql(who, _) => format!("an administrator's statements on {}", at(who)),
            Step::Session(who, _) => format!("a session that stays open on {}", at(who)),
            Step::SessionsKnownTo(_) => "an idle session at the virtual IP".to_owned(),
            Step::Busy(who, _) => format!("a statement that takes long on {}", at(who)),
            Step::ExhaustConnections(who) => format!("more clients than {} takes", at(who)),
            Step::Leave => "all sessions end".to_owned(),
            Step::Shell(who, _) => format!("a command on {}", at(who)),
            Step::Type(who, _) => format!("somebody types a command on {}", at(who)),
            Step::Baton(who, arguments) | Step::Drained(who, arguments) => {
                format!("baton {} on {}", roles.fill(arguments), at(who))
            }
            Step::KeepAway(who) => format!("the server of {} is stopped", at(who)),
            Step::ShutDownAll => "all nodes shut down".to_owned(),
            Step::PowerOnAll => "all nodes boot".to_owned(),
            Step::Cluster(command) => roles.fill(command),
            Step::Inside(who) => format!("a client and a witness inside {}", at(who)),
            Step::OverIpv6 => "a client at a floating IPv6 address".to_owned(),
            Step::Steps(steps) => format!("{} shared steps", steps.len()),
            Step::In(family, _) => format!("with {family:?}"),
            Step::Measure => "measuring from here".to_owned(),
            Step::CleanUp => "putting things back".to_owned(),
            Step::Expect(expect) => expect.describe(roles),
        }
    }
}

impl Expect {
    pub(crate) fn describe(self, roles: &Roles) -> String {
        match self {
            Expect::NewPrimary => "waiting for a new primary".to_owned(),
            Expect::PrimaryOn(who) => format!("waiting for {} to be primary", roles.node(who)),
            Expect::APrimary => "waiting for a primary".to_owned(),
            Expect::NoFailover(seconds) => format!("{} stays primary for {seconds} s", roles.now()),
            Expect::Nobody(seconds) => format!("no server is writable for {seconds} s"),
            Expect::ClosedWithin(millis) => format!("{} takes no writes within {millis} ms", roles.now()),
            Expect::Says(who, _) => format!("waiting for the cluster to say why {} is not well", roles.node(who)),
            Expect::Shows(who, _, seconds) => {
                format!("the cluster shows for {seconds} s why {} is degraded", roles.node(who))
            }
            Expect::Silence(_) => "no client is told that it has written".to_owned(),
            Expect::SessionsHang => "an idle client has noticed nothing".to_owned(),
            Expect::SessionsReset => "waiting until the idle client is reset".to_owned(),
            Expect::CaughtUp(who) => format!("waiting until {} has caught up", roles.node(who)),
            Expect::Answers(who, _, answer) => format!("waiting for {} to answer {answer}", roles.node(who)),
            Expect::Prints(who, command, _) => format!("waiting for what `{command}` prints on {}", roles.node(who)),
            Expect::Verdict(_) => "waiting for the same verdict on all nodes".to_owned(),
            Expect::Off(who) => format!("waiting until {} is fenced", roles.node(who)),
            Expect::FullRound => "waiting for a full round of the production workload".to_owned(),
            Expect::Healthy => "waiting for a healthy cluster".to_owned(),
        }
    }
}
