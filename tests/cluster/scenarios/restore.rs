//! Whether backups and copies have exactly the right rows, and what baton says when they do not. restore.sh has the commands.

use lab::family::{Family, both};

use super::{MARIADB, MYSQL_9, Scenario, release, test};
use crate::script::Expect::Whole;
use crate::script::Step::{self, CleanUp, Expect, In, Shell};
use crate::script::Who::Primary;

macro_rules! step {
    ($call:literal) => {
        Shell(
            Primary,
            both(concat!(include_str!("backup.sh"), include_str!("restore.sh"), $call)),
        )
    };
}

const END: Step = step!("drop_shop; stop_backups");

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "restored-exactly",
        story: "a table with a large row, a trigger and a child comes back, and a transaction that cannot be replayed is named",
        runs: &[test(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 5,
        script: &[
            CleanUp,
            step!("create_shop; bring_table_back {replica}"),
            step!("get_past_failing_transaction {replica}; replace_failed_backup {replica}"),
            END,
        ],
    },
    Scenario {
        name: "restore-interrupted",
        story: "a scratch server is started again, and the next primary finishes an exchange of tables that was killed",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 5,
        script: &[
            CleanUp,
            step!("create_shop; start_stopped_scratch_server; refuse_name_in_use; wait_for_reader_of_child"),
            step!("finish_interrupted_restore {replica}"),
            END,
        ],
    },
    Scenario {
        name: "backup-faults-reported",
        story: "a rejected directory, failed shipping, a stalled archive, a damaged event, a lost replica, drift and a hanging tool",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 5,
        script: &[
            CleanUp,
            step!("create_shop; sql 'DROP TABLE shop.sessions'; keep_working_directory {replica}"),
            step!("report_failed_shipping"),
            step!("survive_stall_and_damaged_event {replica}"),
            step!("go_on_without_replica {replica}"),
            Expect(Whole),
            step!("warn_of_drift {replica}"),
            In(Family::MariaDb, &[step!("stop_hanging_backup {replica}")]),
            END,
        ],
    },
    Scenario {
        name: "rebuild-from-busy-replica",
        story: "a node is rebuilt from a replica whose parallel applier is busy",
        runs: &[test(MARIADB, 3)],
        bound: 5,
        script: &[step!("rebuild_from_busy_replica {replica} {sibling} 1")],
    },
    Scenario {
        name: "ten-rebuilds-from-busy-replica",
        story: "the same ten times, because only some copies have a wrong position",
        runs: &[release(MARIADB, 3)],
        bound: 5,
        script: &[step!("rebuild_from_busy_replica {replica} {sibling} 10")],
    },
];
