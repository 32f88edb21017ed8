//! Daily work without Pacemaker's tools, and a restart of its services.

use lab::family::{Family, any_family};

use super::{
    MARIADB, MYSQL_8_4, MYSQL_9, Scenario, WITH_SELF_HEALING, WITHOUT_SELF_HEALING, dual_primary, release, soak, test,
};
use crate::script::Expect::{APrimary, Answers, NewPrimary, NoFailover, PrimaryOn, Prints};
use crate::script::Step::{Baton, CleanUp, Expect, In, Shell, Sql, Write};
use crate::script::Who::{Primary, Replica};

macro_rules! call {
    ($who:expr, $commands:literal) => {
        Shell($who, any_family(concat!(include_str!("daily.sh"), $commands)))
    };
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "daily-commands",
        story: "parameters are validated and changed, and the database is stopped and started",
        runs: &[test(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 2,
        script: &[
            call!(Primary, "refusals_and_dry_runs {replica}"),
            call!(Replica, "set_and_reset"),
            Expect(NoFailover(1)),
            CleanUp,
            call!(Replica, "stop_and_start {primary} 'was the last primary'"),
            Expect(APrimary),
            Expect(Prints(Primary, "baton history 1", &[any_family("orderly shutdown")])),
        ],
    },
    Scenario {
        name: "every-dry-run",
        story: "no dry run changes anything, and each refuses what its command refuses",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 2,
        script: &[call!(Primary, "every_dry_run {replica}"), Expect(NoFailover(1))],
    },
    Scenario {
        name: "dual-daily-commands",
        story: "a dual-primary pair goes through maintenance mode, and is stopped and started",
        runs: dual_primary::ON_MARIADB,
        bound: 2,
        script: &[
            call!(
                Primary,
                "baton maintenance on; baton maintenance off; baton maintenance on"
            ),
            CleanUp,
            Sql(Primary, any_family("STOP REPLICA IO_THREAD")),
            call!(
                Primary,
                "prints 3 '{primary}: replication is stopped' baton maintenance off"
            ),
            Sql(Primary, any_family("START REPLICA IO_THREAD")),
            Baton(Primary, "maintenance off"),
            call!(Replica, "stop_and_start {primary} 'needs both'"),
            Expect(APrimary),
        ],
    },
    Scenario {
        name: "started-during-boot",
        story: "`baton start` is run before the other node has joined, and waits for it",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 2,
        script: &[
            Write(1),
            CleanUp,
            call!(Primary, "start_before_quorum {replica}"),
            Expect(APrimary),
        ],
    },
    Scenario {
        name: "unstandby-with-slow-pacemaker",
        story: "a command waits for slow queries of node attributes, and names them if they never finish",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 5,
        script: &[call!(Primary, "unstandby_with_slow_attributes {replica}")],
    },
    Scenario {
        name: "maintenance-with-errant-write",
        story: "the end of maintenance mode warns about a write on the replica, which neither blocks a restart nor spreads",
        runs: &[soak(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 5,
        script: &[
            WITHOUT_SELF_HEALING,
            call!(
                Primary,
                "baton maintenance on; prints 0 '\"warnings\": []' baton maintenance off --dry-run --json"
            ),
            In(
                Family::MySql,
                &[Sql(Replica, any_family("SET GLOBAL super_read_only = OFF"))],
            ),
            Sql(Replica, any_family("CREATE DATABASE by_hand")),
            Write(1),
            call!(Primary, "prints 3 'SET ASIDE' baton maintenance off"),
            CleanUp,
            Baton(Primary, "maintenance off --yes"),
            Baton(Primary, "stop --yes"),
            call!(Primary, "prints 1 '{primary} is primary' baton start"),
            Expect(Answers(
                Primary,
                any_family("SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name = 'by_hand'"),
                "0",
            )),
            Baton(Replica, "rebuild {replica} --discard-old --yes"),
            WITH_SELF_HEALING,
        ],
    },
    Scenario {
        name: "services-restarted-in-turn",
        story: "Corosync is restarted on the primary before the replica has rejoined; the primary waits for a switchover",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 3,
        script: &[call!(Primary, "restart_services {replica}"), Expect(PrimaryOn(Replica))],
    },
    Scenario {
        name: "services-restarted-on-three-nodes",
        story: "Corosync is restarted node after node; the second replica keeps the quorum until the first is back",
        runs: &[release(MARIADB, 3), soak(MYSQL_8_4, 3)],
        bound: 3,
        script: &[
            call!(Primary, "restart_on_three_nodes {replica} {sibling}"),
            Expect(NewPrimary),
        ],
    },
    Scenario {
        name: "dual-services-restarted-in-turn",
        story: "Corosync is restarted on both nodes of a dual-primary pair; the second one serves until the first is back",
        runs: dual_primary::ON_MARIADB,
        bound: 3,
        script: &[
            call!(Primary, "restart_dual_primary {replica}"),
            Expect(PrimaryOn(Replica)),
        ],
    },
];
