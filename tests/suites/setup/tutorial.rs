//! Runs the commands of docs/tutorial.md as they are printed, with the lab's names and addresses.

use support::bmc::{self, Bmc};
use support::server::shell;

use super::migration::{blocks, write_fence_file};
use super::*;

const PAGE: &str = include_str!("../../../docs/tutorial.md");

/// The BMCs are simulators on this machine, at the tutorial's addresses in the lab's network.
#[test]
fn the_tutorial_works_on_debian() {
    let reader = Reader::start(Flavour::Trixie, PAGE.to_owned());
    let [with_apt, _] = reader.blocks("2. Install baton");
    reader.prepare("baton.deb", "baton_1_amd64.deb", &with_apt);

    let _bmcs = ["n1", "n2"].map(|node| start_bmc(&reader.nodes, node));
    let [configure, diagnose] = reader.blocks("4. Configure fencing");
    reader.run(&format!("vi() {{ echo {} >\"$1\"; }}\n{configure}", bmc::PASSWORD));
    reader.run(&diagnose);
    reader.set_up_and_test();
}

/// These nodes cannot install ipmitool, so the lab's own fence device replaces step 4.
#[test]
#[ignore = "release check"]
fn the_tutorial_works_in_rhels_layout() {
    let with_mysql = PAGE.replace("mariadb-dump", "mysqldump").replace("mariadb ", "mysql ");
    let reader = Reader::start(Flavour::Rhel, with_mysql);
    let [_, with_dnf] = reader.blocks("2. Install baton");
    reader.prepare("baton.rpm", "baton-1.x86_64.rpm", &with_dnf);
    write_fence_file(&reader.nodes, &reader.nodes.fence_device(&["n1", "n2"]));
    reader.set_up_and_test();
}

fn start_bmc(nodes: &Nodes, node: &str) -> Bmc {
    let address = format!("{}.11{}", nodes.network(), named(node).number());
    let bridge = r#"$(ip -oneline route get "$1" | cut --delimiter ' ' --fields 3)"#;
    let add = format!("ip address add \"$2/24\" dev {bridge}");
    shell("sh", &["-c", &add, "sh", &nodes.address(node), &address]);
    let control = format!(
        r#"#!/bin/sh
        case "$2 $3 $4" in
            'get power ') echo "power:$(docker inspect --format '{{{{if .State.Running}}}}1{{{{else}}}}0{{{{end}}}}' {0})" ;;
            'set power 0') docker kill {0} >/dev/null & ;;
            'set power 1') docker start {0} >/dev/null & ;;
        esac"#,
        nodes.lab.container(named(node))
    );
    Bmc::start(&address, 623, &control)
}

/// Somebody who follows the page on two new servers.
struct Reader {
    nodes: Nodes,
    page: String,
}

impl Reader {
    fn start(flavour: Flavour, page: String) -> Reader {
        let nodes = Nodes::reserve(2, flavour);
        nodes.lab(&["down"]);
        nodes.lab(&["bare"]);
        Reader { nodes, page }
    }

    fn blocks<const N: usize>(&self, heading: &str) -> [String; N] {
        blocks(&self.nodes, &self.page, heading)
    }

    /// On n1. Each command must succeed.
    #[track_caller]
    fn run(&self, commands: &str) -> String {
        words(&self.nodes.run_on_n1(&format!("set -e; cd /root\n{commands}")))
    }

    /// Steps 1 to 3. The package that was built as `built` is downloaded as `name`.
    fn prepare(&self, built: &str, name: &str, install: &str) {
        let [hosts, login, backup] = self.blocks("1. Prepare the servers");
        self.nodes.run_on("n2", &hosts);
        self.run(&[hosts, login, backup].concat());

        let package = must(lab::install::package()).join(built);
        must(
            self.nodes
                .lab
                .feed(named("n1"), &format!("cat >/root/{name}"), &package),
        );
        self.run(install);

        let [user] = self.blocks("3. Create the application user");
        self.run(&user);
    }

    /// Steps 5 to 9.
    fn set_up_and_test(&self) {
        let [setup, _, status, _] = self.blocks("5. Create the cluster");
        self.run(&format!(
            "echo y | script --quiet --return --command '{setup}' /dev/null"
        ));
        let shown = self.run(&status);
        assert!(
            shown.contains("A failover now loses nothing: n2 takes over."),
            "{shown}"
        );

        let [connect] = self.blocks("6. Connect through the virtual IP");
        assert_eq!(self.run(&connect), "@@hostname n1");
        let function = connect.lines().next().unwrap();
        let [crash, _, switchover] = self.blocks("7. Test a failover");
        // On a slow machine, n1 may still be rejoining when status runs. A reader would wait.
        let printed = self.run(&format!("set +e; {function}\n{crash}"));
        for part in [
            "n2 before failover n2 after failover",
            "n2 is primary",
            "nothing was lost",
        ] {
            assert!(printed.contains(part), "{printed}");
        }
        self.nodes.recover();
        let printed = self.run(&format!("{function}\n{switchover}"));
        assert!(printed.ends_with("@@hostname n1"), "{printed}");

        let [fence, resume] = self.blocks("8. Test fencing");
        let boot = || {
            self.nodes
                .run_on("n2", "systemctl show --property UserspaceTimestampMonotonic")
        };
        let before = boot();
        self.run(&fence);
        self.nodes.until(
            "n1",
            "ssh n2 systemctl is-active pacemaker && crm_node --partition | grep n2",
        );
        assert_ne!(boot(), before);
        self.run(&resume);
        let [doctor] = self.blocks("9. Check the result");
        self.run(&doctor);
    }
}
