//! Planned moves that fail no request.

use lab::family::{PerFamily, any_family};

use super::{DEBIAN_12, MARIADB, MYSQL_8_0, MYSQL_8_4, MYSQL_9, Scenario, release, soak, test};
use crate::script::Expect::{APrimary, Healthy, NoFailover, PrimaryOn, Prints};
use crate::script::Step::{Baton, Cluster, Drained, Expect, Leave, Session, Shell, Write};
use crate::script::Who::{Primary, Replica};

const OPEN_TRANSACTION: PerFamily = any_family("BEGIN; INSERT INTO app.writes VALUES (4200000000, 0)");
const LARGE_TRANSACTION: PerFamily = any_family(
    "BEGIN; INSERT INTO app.writes WITH RECURSIVE counter (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM counter WHERE n < 250) \
     SELECT 4200000000 + 250 * a.n + b.n, 0 FROM counter a, counter b",
);
/// While it runs, MySQL 9 refuses queries of `PROCESSLIST` and `INNODB_TRX`. It uses the socket, so only the demotion ends it.
const RUN_EMOJI_STATEMENT: PerFamily = any_family(
    r#"client=$(command -v mariadb || command -v mysql)
    $client --default-character-set=utf8mb4 -e "START TRANSACTION WITH CONSISTENT SNAPSHOT; SELECT '🙂', SLEEP(600)" >/dev/null 2>&1 &
    timeout {timeout} sh -c "until $client -e 'SHOW PROCESSLIST' | grep 'User sleep.*600'; do sleep 0.1; done""#,
);
/// The open transaction keeps the command in its drain.
const KILL_WHILE_HOLDING: PerFamily = any_family(
    "baton switchover {replica} --yes & \
     timeout {timeout} sh -c 'until nft list chain inet baton_hold input; do sleep 0.05; done' >/dev/null 2>&1 && kill -KILL $!",
);

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "switchover-drained",
        story: "a switchover from another node, and a standby from the primary's own: no request fails",
        runs: &[
            test(MARIADB, 2),
            release(MYSQL_9, 2),
            release(MYSQL_8_4, 3),
            release(MYSQL_8_0, 2),
            release(DEBIAN_12, 2),
        ],
        bound: 2,
        script: &[
            Cluster("crm_resource --ban --promoted --resource db-clone --node {replica}"),
            Expect(Prints(
                Primary,
                "baton switchover {replica} --yes",
                &[
                    any_family("the constraint cli-ban-db-clone-on-{replica} forbids"),
                    any_family("exit status 1"),
                ],
            )),
            Cluster("crm_resource --clear --resource db-clone"),
            Shell(Primary, RUN_EMOJI_STATEMENT),
            Session(Primary, LARGE_TRANSACTION),
            Expect(Prints(
                Replica,
                "baton switchover {replica} --dry-run",
                &[any_family(
                    "on {primary} has an open transaction with 62500 changed rows",
                )],
            )),
            Leave,
            Drained(Replica, "switchover {replica} --yes"),
            Expect(PrimaryOn(Replica)),
            Expect(Healthy),
            // Until the new primary has added its promotion to the history, a demotion does that, and takes longer.
            Write(7),
            Drained(Replica, "standby {replica} --yes"),
            Expect(APrimary),
            Baton(Replica, "unstandby {replica}"),
            Cluster("! nft list chain inet baton_hold input && ssh {replica} ! nft list chain inet baton_hold input"),
        ],
    },
    Scenario {
        name: "switchover-killed-while-draining",
        story: "a switchover is killed while it holds new connections; the next one gives up on an open transaction",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 8,
        script: &[
            Session(Primary, OPEN_TRANSACTION),
            Shell(Primary, KILL_WHILE_HOLDING),
            Expect(NoFailover(1)),
            Expect(APrimary),
            Expect(Prints(
                Primary,
                "baton switchover {replica} --yes",
                &[
                    any_family("still busy after 2.0 s, and were reset"),
                    any_family("exit status 0"),
                ],
            )),
            Expect(PrimaryOn(Replica)),
            Leave,
        ],
    },
];
