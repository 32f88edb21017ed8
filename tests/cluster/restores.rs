//! Takes backups under the production workload, and compares what they restore with what the primary had at that moment.

use std::time::{Duration, Instant};

use lab::contents::{Contents, Scope};
use lab::family::{Family, both};
use lab::production::Workload;
use lab::screen::Screen;
use lab::sql::{self, Account};
use lab::{Lab, Node, Result, verify};
use mysql::{Conn, OptsBuilder};

use crate::fixture::Fixture;
use crate::production::{CRASH, stage};
use crate::scenarios::Scenario;
use crate::script::Step::{Measure, Shell};
use crate::script::Who::Primary;

const SCHEMAS: [&str; 2] = ["store", "größe-2016"];
const CATCH_UP: Duration = Duration::from_secs(120);
const BAD_MIGRATION: &str =
    "DROP DATABASE `größe-2016`; DROP FUNCTION store.with_tax; DROP TRIGGER store.write_journal;
    ALTER TABLE store.orders DROP COLUMN note; CREATE TABLE store.migrated (id INT PRIMARY KEY);
    CREATE DATABASE migration; CREATE TABLE migration.log (id INT PRIMARY KEY)";

pub(crate) static BACKUP: Scenario = stage(
    "production-backup",
    "the replica takes a backup, and the primary fetches a copy",
    &[
        Measure,
        Shell(Primary, both("baton backup setup /var/backups/baton --verify-hours 0")),
    ],
);

/// The data at the arbitrary point at which the clients were stopped.
pub(crate) struct Moment {
    /// That of the next transaction.
    gtid: String,
    contents: Contents,
    schemas: Vec<Contents>,
}

impl Moment {
    pub(crate) fn now(fixture: &Fixture) -> Result<Moment> {
        let (lab, primary) = (fixture.lab, fixture.whole()?);
        let mut server = sql::visit(lab, primary, Account::Administrator)?;
        let [remember, added] = match lab.family() {
            Family::MariaDb => ["DO 0", "SELECT @@last_gtid"],
            Family::MySql => [
                "SET @before = @@gtid_executed",
                "SELECT GTID_SUBTRACT(@@gtid_executed, @before)",
            ],
        };
        let (contents, schemas) = (read(lab, primary, Scope::Server)?, read_schemas(lab, primary)?);
        sql::run(&mut server, primary, &format!("{remember}; CREATE DATABASE too_late"))?;
        let gtid = sql::ask(&mut server, primary, added)?;
        sql::run(&mut server, primary, "DROP DATABASE too_late")?;
        Ok(Moment {
            gtid,
            contents,
            schemas,
        })
    }

    /// Restores it from the files of this node alone.
    pub(crate) fn restore_on(&self, fixture: &Fixture, node: Node) -> Result<()> {
        let (lab, began) = (fixture.lab, Instant::now());
        lab.shell(
            node,
            &format!("baton restore --from /var/backups/baton --until {}", self.gtid),
        )?;
        fixture
            .screen
            .say(&format!("restored {} on {node} in {:.0?}", self.gtid, began.elapsed()));
        let client = lab.shell(node, "cat /var/backups/baton/scratch-*/client.cnf")?;
        let value = |name| client.lines().find_map(|line| line.strip_prefix(name));
        let socket = format!("/proc/{}/root{}", lab.init(node)?, value("socket=").unwrap_or_default());
        let options = OptsBuilder::new()
            .socket(Some(socket))
            .user(value("user="))
            .pass(value("password="));
        let scratch = Conn::new(options).map_err(|error| error.to_string())?;
        let restored = Contents::read(scratch, lab.family(), Scope::Server)?;
        restored
            .without_account("baton_restore")
            .require_equal(&self.contents)?;
        lab.shell(node, "baton restore --remove").map(drop)
    }

    /// Afterwards, the clients' ledger no longer fits the data.
    pub(crate) fn rewind_after_bad_migration(&self, fixture: &Fixture) -> Result<()> {
        let (lab, primary, began) = (fixture.lab, fixture.whole()?, Instant::now());
        let mut server = sql::visit(lab, primary, Account::Administrator)?;
        sql::run(&mut server, primary, &format!("SET NAMES utf8mb4; {BAD_MIGRATION}"))?;
        let present: u64 = sql::ask(&mut server, primary, "SELECT COUNT(*) FROM store.transfers")?;
        let printed = lab.shell(
            Node::FIRST,
            &format!("baton restore --until {} --cluster --yes", self.gtid),
        )?;
        fixture
            .screen
            .say(&format!("rewound the cluster in {:.0?}", began.elapsed()));
        for (now, then) in read_schemas(lab, primary)?.iter().zip(&self.schemas) {
            now.require_equal(then)?;
        }
        let kept = printed
            .split_whitespace()
            .find(|word| word.starts_with("store_before_restore_"))
            .ok_or(&printed)?;
        let question = format!(
            "SELECT (SELECT COUNT(*) FROM {kept}.transfers), \
             (SELECT COUNT(*) FROM information_schema.SCHEMATA WHERE SCHEMA_NAME RLIKE '^migration$|staging'), \
             (SELECT COUNT(*) FROM mysql.procs_priv WHERE Routine_name = 'with_tax' AND User = 'o''neil')"
        );
        assert_eq!(
            sql::ask::<(u64, u64, u64)>(&mut server, primary, &question)?,
            (present, 0, 1)
        );
        verify::catch_up(lab, Scope::Server, CATCH_UP)
    }
}

fn read(lab: &Lab, node: Node, scope: Scope) -> Result<Contents> {
    Contents::read(sql::visit(lab, node, Account::Administrator)?, lab.family(), scope)
}

fn read_schemas(lab: &Lab, node: Node) -> Result<Vec<Contents>> {
    SCHEMAS
        .iter()
        .map(|schema| read(lab, node, Scope::Schema(schema)))
        .collect()
}

/// Each round is a backup, a failover and a restore.
pub(crate) fn run(screen: &Screen, lab: &Lab, workload: Workload, rounds: u8) -> Result<()> {
    let mut fixture = Fixture::in_production(screen, lab, workload)?;
    for _ in 0..rounds {
        fixture.check(&BACKUP)?;
        fixture.check(&CRASH)?;
        Moment::now(&fixture)?.restore_on(&fixture, Node::FIRST)?;
    }
    Moment::now(&fixture)?.rewind_after_bad_migration(&fixture)?;
    Moment::now(&fixture)?.restore_on(&fixture, Node::FIRST)
}
