//! Upgrades serving clusters of earlier releases, node by node under load, and fails them over. The early ones are configured
//! from their own `crm-examples/`.

use std::path::PathBuf;

use lab::screen::Screen;
use lab::{Flavour, Lab, Node, Result};

use crate::fixture::Fixture;
use crate::scenarios;

/// Reads the new build from standard input. /usr/sbin moves to a tmpfs: rename is not atomic on some container file systems.
const PROVIDE_BUILDS: &str = r#"set -e
    memory=$(mktemp --directory)
    mount --types tmpfs --options mode=755 tmpfs "$memory"
    cp --archive /usr/sbin "$memory"
    mount --bind "$memory/sbin" /usr/sbin
    cp /usr/sbin/baton /usr/sbin/baton.old
    cat >/usr/sbin/baton.new
    chmod 755 /usr/sbin/baton.new"#;
/// These releases require a synced relay log, and left the applier at the server's defaults.
const OLD_SETTINGS: &str = "sed --in-place 's/^.*_parallel_.*$/sync_relay_log = 1/' /etc/mysql/*.conf.d/zz-baton.cnf";

pub(crate) struct Release {
    pub(crate) commit: &'static str,
    pub(crate) flavour: Flavour,
    scenarios: &'static [&'static str],
}

pub(crate) const RELEASES: &[Release] = &[
    Release {
        commit: "637981d",
        flavour: Flavour::Sid,
        scenarios: &["upgrade-node-by-node"],
    },
    Release {
        commit: "962509e",
        flavour: Flavour::Trixie,
        scenarios: &["upgrade-node-by-node", "failover-to-new-build", "failover-to-old-build"],
    },
];

impl Release {
    pub(crate) fn upgrade(&self, screen: &Screen, lab: &Lab) -> Result<()> {
        let old = PathBuf::from(lab::output(lab.script("tests/tools/old-build", &[self.commit]))?.trim());
        let new = lab::install::package()?.join("baton");
        lab.start_pacemaker(&old.join("stage"))?;
        for node in lab.nodes() {
            lab.feed(node, PROVIDE_BUILDS, &new)?;
            lab.shell(node, OLD_SETTINGS)?;
        }
        lab.load(&lab.example(&old)?)?;
        let mut fixture = Fixture::configured_by_hand(screen, lab)?;
        for name in self.scenarios {
            fixture.check(scenarios::named(name)?)?;
        }
        Ok(())
    }
}

/// The releases whose own `baton setup` builds their cluster, with alerts and HTTP.
pub(crate) const VERSION_0_1: &str = "08f3bee";
pub(crate) const VERSIONS_WITH_BACKUPS: [&str; 2] = ["fa44bb2", "9f47b24"];
const ALERT_PROGRAM: &str = "printf '#!/bin/sh\\ncat >>/root/alerts\\n' >/root/alert && chmod 700 /root/alert";
/// The step of docs/upgrading.md before the upgrade of two primaries.
const NO_THROTTLING: &str = "crm_attribute --name load-threshold --update 10000%";
const NOTE_OLD_BACKUPS: &str =
    "find /srv/backups/baton -name backup.json -not -path '*.partial/*' -printf '%h\\n' >/root/old-backups";
const RESTORE_OLD_BACKUP: &str = r#"set -ex
    rows="$(command -v mariadb || command -v mysql) \$login --execute 'CHECKSUM TABLE app.writes'"
    for node in n1 n2; do old=$(ssh $node grep --max-count 1 . /root/old-backups) && break; done
    ssh $node baton restore --until latest --backup "$old"
    test "$(ssh $node "login=--defaults-file=/srv/backups/baton/scratch-$node/client.cnf; $rows")" = "$(sh -c "$rows")""#;
const INSTALL_PACKAGE: &str = "cat >/root/baton.deb && dpkg --force-confnew --install /root/baton.deb";

fn set_up_by<'a>(commit: &str, screen: &'a Screen, lab: &'a Lab) -> Result<Fixture<'a>> {
    let old = PathBuf::from(lab::output(lab.script("tests/tools/old-build", &[commit]))?.trim());
    let new = lab::install::package()?.join("baton");
    lab.down()?;
    lab.command(&["bare", "--image", "preinstalled"])?;
    lab.feed(
        Node::FIRST,
        "install /dev/stdin /usr/sbin/baton",
        &old.join("stage/usr/sbin/baton"),
    )?;
    for node in lab.nodes() {
        lab.shell(node, ALERT_PROGRAM)?;
    }
    let fixture = Fixture::set_up_with(screen, lab, "--serve=node --alert-program /root/alert --alert-delay 1s")?;
    for node in lab.nodes() {
        lab.feed(node, PROVIDE_BUILDS, &new)?;
    }
    Ok(fixture)
}

pub(crate) fn with_backups_from(commit: &str, screen: &Screen, lab: &Lab) -> Result<()> {
    let mut fixture = set_up_by(commit, screen, lab)?;
    assert!(fixture.heals_itself);
    lab.shell(Node::FIRST, "baton backup setup /srv/backups/baton")?;
    for node in lab.nodes() {
        lab.shell(node, NOTE_OLD_BACKUPS)?;
    }
    fixture.check(scenarios::named("upgrade-between-failovers")?)?;
    lab.shell(Node::FIRST, RESTORE_OLD_BACKUP).map(drop)
}

pub(crate) fn from_0_1(screen: &Screen, lab: &Lab) -> Result<()> {
    let mut fixture = set_up_by(VERSION_0_1, screen, lab)?;
    if lab.is_dual_primary() {
        lab.shell(Node::FIRST, NO_THROTTLING)?;
    }
    fixture.check(scenarios::named("upgrade-pair")?)?;
    turn_on_self_healing(screen, lab)
}

fn turn_on_self_healing(screen: &Screen, lab: &Lab) -> Result<()> {
    let package = lab::install::package()?.join("baton.deb");
    for node in lab.nodes() {
        lab.feed(node, INSTALL_PACKAGE, &package)?;
    }
    lab.shell(Node::FIRST, "baton doctor --fix --yes | grep 'done: .*self_heal'")?;
    let mut fixture = Fixture::find(screen, lab)?;
    assert!(fixture.heals_itself);
    fixture.check(scenarios::named("address-lost")?)
}

/// A rolling upgrade of the database server, from the lab's MySQL 8.0.
pub(crate) fn to_mysql_8_4(screen: &Screen, lab: &Lab) -> Result<()> {
    let programs = lab::output(lab.script("tests/tools/install", &["mysql", "8.4"]))?;
    let archive = tempfile::NamedTempFile::new().map_err(|error| error.to_string())?;
    let mut tar = lab::program("tar");
    tar.args(["--create", "--exclude=*.a", "--file"]).arg(archive.path());
    tar.args([
        "--directory",
        programs.trim().trim_end_matches("/bin"),
        "lib",
        "share/mysql",
    ]);
    tar.args(["mysqld", "mysql", "mysqlbinlog", "my_print_defaults"].map(|name| format!("bin/{name}")));
    lab::output(tar)?;
    let mut fixture = Fixture::set_up(screen, lab, crate::fixture::Timing::Default)?;
    for node in lab.nodes() {
        lab.feed(
            node,
            "mkdir /root/conda && tar --extract --directory /root/conda",
            archive.path(),
        )?;
    }
    fixture.check(scenarios::named("server-upgraded-node-by-node")?)
}
