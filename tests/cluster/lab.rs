//! The cluster lab from outside: `vagrant/lab`, and `nsenter` where its start would take too long.
//!
//! The only file here that starts programs. Each has a time limit, because a container engine may hang too.

use std::collections::VecDeque;
use std::fmt;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::family::Family;
use crate::inside::Inside;
use crate::screen::Screen;
use crate::setting::{Flavour, Setting};

/// An error is a sentence for a person: nothing here acts on its kind.
pub(crate) type Result<T> = std::result::Result<T, String>;

/// A node of the lab; its number is the server's id too.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Node(u8);

impl Node {
    pub(crate) const FIRST: Node = Node(1);

    /// The nodes of a lab of this size.
    pub(crate) fn first(count: u8) -> impl Iterator<Item = Node> {
        (1..=count).map(Node)
    }

    pub(crate) fn named(name: &str) -> Option<Node> {
        name.strip_prefix('n')?.parse().ok().map(Node)
    }

    pub(crate) fn of_server(id: u64) -> Option<Node> {
        u8::try_from(id).ok().map(Node)
    }

    /// The next one of so many, round and round.
    pub(crate) fn next_of(self, count: u8) -> Node {
        Node(self.0 % count + 1)
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// What the host does to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    Kill,
    Freeze,
    /// An orderly end, of which nothing is left to be repaired.
    ShutDown,
    PowerOff,
    PowerOn,
    /// The node's network is gone; the node lives on until it is fenced.
    Cut,
}

impl Fault {
    fn command(self) -> &'static str {
        match self {
            Fault::Kill => "kill",
            Fault::Freeze => "freeze",
            Fault::ShutDown => "shutdown",
            Fault::PowerOff => "poweroff",
            Fault::PowerOn => "poweron",
            Fault::Cut => "cut",
        }
    }

    pub(crate) fn describe(self, node: Node) -> String {
        match self {
            Fault::Kill => format!("SIGKILL to the server of {node}"),
            Fault::Freeze => format!("SIGSTOP to the server of {node}"),
            Fault::ShutDown => format!("{node} shuts down"),
            Fault::PowerOff => format!("power of {node} cut"),
            Fault::PowerOn => format!("power of {node} on"),
            Fault::Cut => format!("network of {node} cut"),
        }
    }
}

#[derive(Clone)]
pub(crate) struct Lab {
    root: PathBuf,
    name: String,
    setting: Setting,
    /// The first three numbers of every address.
    network: String,
}

impl Lab {
    /// The configuration that is loaded, and the fencing plugs in it, which are those of the default lab.
    const OF_TWO: (&str, &str) = ("crm-examples/two-nodes.crm", "n1:baton-n1;n2:baton-n2");
    const OF_MORE: (&str, &str) = ("crm-examples/three-nodes.crm", "n1:baton-n1;n2:baton-n2;n3:baton-n3");
    /// Lines of a failed command that are worth showing.
    const TAIL: usize = 15;

    /// The lab that `LAB_NAME`, `LAB_SUBNET`, `LAB_FLAVOUR` and `LAB_SIZE` mean, as they do for `vagrant/lab`.
    pub(crate) fn from_environment() -> Result<Lab> {
        let subnet = variable("LAB_SUBNET").unwrap_or_else(|| "10.86.0.0/24".to_owned());
        let flavour = variable("LAB_FLAVOUR").unwrap_or_else(|| "trixie".to_owned());
        let size = variable("LAB_SIZE").unwrap_or_else(|| "3".to_owned());
        Ok(Lab {
            root: PathBuf::from(env!("CARGO_MANIFEST_DIR")),
            name: variable("LAB_NAME").unwrap_or_else(|| "baton".to_owned()),
            setting: Setting {
                flavour: Flavour::named(&flavour).ok_or_else(|| format!("there is no LAB_FLAVOUR {flavour}"))?,
                nodes: size.parse().map_err(|_| format!("LAB_SIZE is no number: {size}"))?,
            },
            network: subnet.trim_end_matches(".0/24").to_owned(),
        })
    }

    /// Another one beside it, with a name and a network of its own.
    pub(crate) fn beside(&self, number: u8) -> Lab {
        let (most, last) = self.network.rsplit_once('.').unwrap_or((&self.network, "0"));
        let last = last.parse().unwrap_or(0_u8).wrapping_add(number);
        Lab {
            name: format!("{}-{number}", self.name),
            network: format!("{most}.{last}"),
            ..self.clone()
        }
    }

    /// The same, in every setting that it may have.
    pub(crate) fn everywhere(&self, number: u8) -> Vec<Lab> {
        let lab = |setting| Lab {
            setting,
            ..self.beside(number)
        };
        Setting::ALL.map(lab).to_vec()
    }

    pub(crate) fn setting(&self) -> Setting {
        self.setting
    }

    pub(crate) fn family(&self) -> Family {
        self.setting.flavour.family()
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = Node> {
        Node::first(self.setting.nodes)
    }

    pub(crate) fn address(&self, node: Node) -> String {
        format!("{}.{}", self.network, 10 + node.0)
    }

    /// The address that clients use.
    pub(crate) fn floating_address(&self) -> String {
        format!("{}.100", self.network)
    }

    /// The same in IPv6. Nobody has it but an act that asks for it.
    pub(crate) fn floating_address6(&self) -> String {
        format!("fd00:{}::100", self.network.replace('.', ":"))
    }

    /// A new lab with the staged build and the example's configuration. A former one is removed.
    pub(crate) fn up(&self, screen: &Screen) -> Result<()> {
        self.boot(screen)?;
        screen.step("loading the configuration");
        self.load()
    }

    /// The same without any resources.
    pub(crate) fn boot(&self, screen: &Screen) -> Result<()> {
        let stage = self.root.join("stage");
        if !stage.join("usr/sbin/baton").exists() {
            return Err(format!("nothing is staged in {}: run `make stage`", stage.display()));
        }
        self.down()?;
        self.watch(screen, &["up", "--stage", &stage.display().to_string()])
    }

    /// The example's configuration takes the place of the one that is there.
    pub(crate) fn load(&self) -> Result<()> {
        self.load_configuration(&self.example()?)
    }

    pub(crate) fn load_configuration(&self, text: &str) -> Result<()> {
        let file = tempfile::NamedTempFile::new().map_err(|error| error.to_string())?;
        std::fs::write(file.path(), text).map_err(|error| error.to_string())?;
        self.command(&["load", &file.path().display().to_string()]).map(drop)
    }

    /// The example's configuration for this lab, in crmsh's syntax.
    pub(crate) fn example(&self) -> Result<String> {
        let (example, plugs) = if self.setting.nodes == 2 {
            Lab::OF_TWO
        } else {
            Lab::OF_MORE
        };
        let example = std::fs::read_to_string(self.root.join(example)).map_err(|error| error.to_string())?;
        Ok(self.localise(&example, plugs))
    }

    /// The example is written for the default lab.
    fn localise(&self, example: &str, plugs: &str) -> String {
        let local = |node: Node| format!("{node}:{}", self.container(node));
        let local: Vec<String> = self.nodes().map(local).collect();
        example
            .replace(plugs, &local.join(";"))
            .replace("clone-max=3", &format!("clone-max={}", self.setting.nodes))
            .replace("10.86.0.100", &self.floating_address())
    }

    pub(crate) fn down(&self) -> Result<()> {
        self.command(&["down"]).map(drop)
    }

    pub(crate) fn inject(&self, fault: Fault, node: Node) -> Result<()> {
        self.command(&[fault.command(), &node.to_string()]).map(drop)
    }

    /// Logs and CIB of all nodes.
    pub(crate) fn pull(&self, directory: &Path) -> Result<()> {
        self.command(&["pull", &directory.display().to_string()]).map(drop)
    }

    pub(crate) fn log_of(&self, node: Node) -> Result<String> {
        self.command(&["logs", &node.to_string()])
    }

    pub(crate) fn directory_for_logs(&self, of: &str) -> PathBuf {
        let Setting { flavour, nodes } = self.setting;
        let name = format!("{of}-{}-{nodes}", flavour.name());
        self.root.join("target/cluster-logs").join(name)
    }

    pub(crate) fn inside(&self, node: Node) -> Result<Inside> {
        Inside::of(&self.name, node).ok_or_else(|| format!("{node} does not run"))
    }

    pub(crate) fn exec(&self, node: Node, command: &[&str]) -> Result<String> {
        let inside = self.inside(node)?;
        // `baton restart` restarts every server before it ends, and the machine may be busy.
        let mut enter = program("nsenter", 600);
        enter.args(["--target", &inside.process, "--all"]).args(command);
        enter.env_clear().envs(inside.environment);
        output(enter)
    }

    /// A connection from inside a node to something that it can reach, as a program whose input and output it is.
    pub(crate) fn tunnel(&self, node: Node, target: &str) -> Result<Child> {
        let mut docker = program("docker", 300);
        docker
            .args(["exec", "--interactive", &self.container(node), "socat", "-", target])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        docker
            .spawn()
            .map_err(|error| format!("cannot connect inside {node}: {error}"))
    }

    fn container(&self, node: Node) -> String {
        format!("{}-{node}", self.name)
    }

    /// Runs a command in the first node where it succeeds.
    pub(crate) fn exec_anywhere(&self, command: &[&str]) -> Result<String> {
        self.exec_from(Node::FIRST, command)
    }

    /// The same, and asks this node first. What changes the configuration begins where the cluster is: a node that boots
    /// takes the change as well, and forgets it when it joins.
    pub(crate) fn exec_from(&self, first: Node, command: &[&str]) -> Result<String> {
        let mut problem = String::new();
        let next = |node: &Node| Some(node.next_of(self.setting.nodes)).filter(|node| *node != first);
        for node in std::iter::successors(Some(first), next) {
            match self.exec(node, command) {
                Ok(answer) => return Ok(answer),
                Err(error) => problem = error,
            }
        }
        Err(problem)
    }

    fn command(&self, arguments: &[&str]) -> Result<String> {
        output(self.script(180, arguments))
    }

    fn script(&self, seconds: u32, arguments: &[&str]) -> Command {
        let mut script = program(&self.root.join("vagrant/lab").display().to_string(), seconds);
        script.args(arguments).envs(self.variables());
        script
    }

    /// What makes `vagrant/lab` mean this lab, and wait for it also on a busy machine.
    pub(crate) fn variables(&self) -> [(&'static str, String); 5] {
        [
            ("LAB_NAME", self.name.clone()),
            ("LAB_SUBNET", format!("{}.0/24", self.network)),
            ("LAB_FLAVOUR", self.setting.flavour.name().to_owned()),
            ("LAB_SIZE", self.setting.nodes.to_string()),
            ("LAB_TIMEOUT", "170".to_owned()),
        ]
    }

    /// Runs a command that may take minutes, the first time, and shows what it says.
    fn watch(&self, screen: &Screen, arguments: &[&str]) -> Result<()> {
        let mut lab = self.script(1200, arguments);
        lab.stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = lab.spawn().map_err(|error| format!("cannot run the lab: {error}"))?;
        let mut tail = VecDeque::new();
        if let Some(stderr) = child.stderr.take() {
            for line in BufReader::new(stderr).lines().map_while(std::result::Result::ok) {
                screen.remark(&line);
                tail.push_back(line);
                if tail.len() > Lab::TAIL {
                    tail.pop_front();
                }
            }
        }
        let status = child.wait().map_err(|error| error.to_string())?;
        if status.success() {
            return Ok(());
        }
        let said: Vec<String> = tail.into();
        Err(format!(
            "lab {} ended with {status}:\n{}",
            arguments.join(" "),
            said.join("\n")
        ))
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the agents' rules of the environment are not the tests'"
)]
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// `KEEP=1` is what `--keep` is.
pub(crate) fn wants_to_keep() -> bool {
    variable("KEEP").is_some_and(|value| value != "0")
}

#[expect(
    clippy::disallowed_methods,
    reason = "the one place of the cluster tests that starts programs"
)]
fn program(name: &str, seconds: u32) -> Command {
    let mut command = Command::new("timeout");
    command
        .arg("--kill-after=5")
        .arg(seconds.to_string())
        .arg(name)
        .stdin(Stdio::null());
    command
}

fn output(mut command: Command) -> Result<String> {
    let arguments: Vec<_> = command.get_args().map(|argument| argument.to_string_lossy()).collect();
    let shown = arguments.join(" ");
    let output = command
        .output()
        .map_err(|error| format!("cannot run {shown}: {error}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let [said, complained] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    let told = format!("{} {}", said.trim(), complained.trim());
    Err(format!("{shown} ended with {}: {}", output.status, told.trim()))
}
