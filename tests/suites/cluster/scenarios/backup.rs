//! `baton backup` and `baton restore` across nodes and failovers. backup.sh has the commands.
//!
//! tests/suites/replication/backups has the tests that need no cluster.

use lab::Fault::Kill;
use lab::family::{Family, any_family};
use lab::slow::Slowness;

use super::healing::{CRASH_AND_REJOIN, LAST_REPAIR};
use super::timing::{NO_NEW_INCIDENT, NOTE_INCIDENTS};
use super::{LATE_FALLBACK, MARIADB, MYSQL_8_4, MYSQL_9, Scenario, dual_primary, release, test};
use crate::script::Expect::{CaughtUp, Healthy, NewPrimary, PrimaryOn, Prints};
use crate::script::Step::{self, Baton, CleanUp, Expect, Fast, FullLoad, Hit, Pause, Resume, Shell, Slow, Write};
use crate::script::Who::{Primary, Replica, Successor};

macro_rules! step {
    ($who:expr, $call:literal) => {
        Shell($who, any_family(concat!(include_str!("backup.sh"), $call)))
    };
}

const SET_UP: Step = Baton(Primary, "backup setup /srv/backups/baton");
const CAPPED_DISK: Slowness = Slowness::DiskRate(25);

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "dropped-table-restored",
        story: "a backup, a crash with uncommitted transactions, an immediate failback, a second crash, a DROP TABLE, and two commands",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2), release(MYSQL_8_4, 3)],
        bound: 5,
        script: &[
            CleanUp,
            LATE_FALLBACK,
            step!(Primary, "set_up_during_clean_up"),
            Shell(
                Primary,
                any_family("baton backup --json | grep taken_on | grep -v {primary}"),
            ),
            // Otherwise the schema change might wait behind other commits, and never reach the binary log.
            Pause,
            CRASH_AND_REJOIN[0],
            CRASH_AND_REJOIN[1],
            // MySQL rolls the schema change back.
            Step::In(
                Family::MariaDb,
                &[Expect(Prints(
                    Successor,
                    LAST_REPAIR,
                    &[any_family("{primary} rebuilt"), any_family("no client saw committed")],
                ))],
            ),
            // The service has started servers for the rebuild.
            Shell(
                Primary,
                any_family("pgrep --runstates Z --older 3 --euid mysql; test $? = 1"),
            ),
            Shell(
                Primary,
                any_family(
                    "cd /var/lib/baton/db/archive && for log in */uncommitted-* /srv/backups/baton/db/*/binlog/*.discarded-*; do \
                     $(command -v mariadb-binlog || command -v mysqlbinlog) $log; done | grep -c 'TABLE app.never' | grep -vx '[01]'",
                ),
            ),
            // Its successor has committed nothing, so the rebuilt node uses the GTIDs of its uncommitted transactions again.
            Baton(Primary, "switchover {primary} --yes"),
            Expect(PrimaryOn(Primary)),
            Expect(Healthy),
            Resume,
            Write(1),
            CRASH_AND_REJOIN[0],
            CRASH_AND_REJOIN[1],
            Pause,
            step!(Successor, "restore_during_role_changes"),
            Resume,
            Expect(Prints(
                Successor,
                "baton status",
                &[
                    any_family("min ago, on n"),
                    any_family("Archived:"),
                    any_family("exit status 0"),
                ],
            )),
            step!(Successor, "stop_backups"),
        ],
    },
    Scenario {
        name: "dual-dropped-table-restored",
        story: "clients write to both servers of a pair through a backup and a crash, and a dropped table is restored",
        runs: dual_primary::ON_BOTH,
        bound: 30,
        script: &[
            CleanUp,
            SET_UP,
            Hit(Primary, Kill),
            Expect(NewPrimary),
            Expect(Healthy),
            Write(2),
            Pause,
            Baton(Successor, "verify"),
            step!(Successor, "drop_and_restore"),
            Resume,
            step!(Successor, "stop_backups"),
        ],
    },
    Scenario {
        name: "own-work-on-capped-disk",
        story: "the primary's disk is capped at 25 MiB/s; status shows a backup, its copy, a restore and a rebuild, and nothing moves",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 5,
        script: &[
            CleanUp,
            step!(Primary, "load_random_rows 150"),
            Expect(CaughtUp(Replica)),
            NOTE_INCIDENTS,
            FullLoad,
            Slow(Primary, CAPPED_DISK),
            step!(Primary, "watch_backup_and_copy {replica}"),
            step!(Primary, "watch_restore {replica}"),
            step!(Primary, "watch_rebuild {replica}"),
            Expect(PrimaryOn(Primary)),
            NO_NEW_INCIDENT,
            CleanUp,
            Fast(Primary, CAPPED_DISK),
            step!(Primary, "stop_backups"),
            step!(Primary, "drop_random_rows"),
        ],
    },
    Scenario {
        name: "backup-in-trouble",
        story: "a disk is too small for a backup, the replica becomes healthy only after the command has started, and a replay stops",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 5,
        script: &[
            CleanUp,
            step!(Primary, "survive_full_disk {replica}"),
            step!(Primary, "set_up_before_replica_is_healthy {replica}"),
            step!(Primary, "skip_from_other_node {replica}"),
            step!(Primary, "stop_backups"),
        ],
    },
    Scenario {
        name: "table-restored",
        story: "the replica takes a backup, and a restore that is typed there continues on the primary",
        runs: &[test(MYSQL_9, 2)],
        bound: 5,
        script: &[
            CleanUp,
            SET_UP,
            step!(Primary, "restore_from_replica {replica}; stop_backups"),
        ],
    },
    Scenario {
        name: "rebuild-from-busy-replica",
        story: "a node is rebuilt from a replica whose parallel applier is busy",
        runs: &[release(MARIADB, 3)],
        bound: 5,
        script: &[step!(Primary, "rebuild_from_busy_replica {replica} {sibling}")],
    },
];
