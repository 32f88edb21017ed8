//! A backlog, a startup or a shutdown that takes long is not killed, and delays no other recovery.

use lab::Fault::Kill;
use lab::family::{PerFamily, any_family};

use super::{DEBIAN_12, LET_REPLICA_COME, MARIADB, MYSQL_8_4, MYSQL_9, Scenario, release, soak, test};
use crate::script::Expect::{APrimary, Answers, CaughtUp, Healthy, PrimaryOn, Prints, Says};
use crate::script::Step::{
    self, Baton, CleanUp, Cluster, Expect, Hit, Leave, Measure, Session, Shell, Sql, Steps, Write,
};
use crate::script::Who::{Primary, Replica, Sibling, Successor};

/// The replica's applier works on this transaction until the replica's session ends.
const HOLD_APPLIER: Step = Steps(&[
    Session(Replica, any_family("DO GET_LOCK('gate', 0)")),
    Sql(
        Primary,
        any_family(
            "CREATE TABLE app.gate (id INT PRIMARY KEY); SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ; \
             SET binlog_format = STATEMENT; INSERT INTO app.gate WITH RECURSIVE up (n) AS (SELECT 0 UNION ALL SELECT n + 1 \
             FROM up WHERE n < 900) SELECT SUM(SLEEP(IF(IS_USED_LOCK('gate'), 0.3, 0))) FROM up",
        ),
    ),
    Expect(Answers(
        Replica,
        any_family("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"),
        "1",
    )),
]);
const DROP_GATE: Step = Sql(Successor, any_family("DROP TABLE app.gate"));
const KEYLESS_TABLE: PerFamily = any_family(
    "CREATE TABLE app.keyless (k INT, line TEXT); INSERT INTO app.keyless WITH RECURSIVE up (n) AS (SELECT 0 UNION ALL \
     SELECT n + 1 FROM up WHERE n < 199) SELECT 200 * a.n + b.n, REPEAT('x', 500) FROM up a, up b; ANALYZE TABLE app.keyless",
);
/// MySQL scans the table once for several rows.
const KEYLESS_UPDATE: PerFamily = PerFamily {
    mariadb: "UPDATE app.keyless SET k = k + 1 WHERE k % 16 = 0",
    mysql: "UPDATE app.keyless SET k = k + 1 WHERE k % 8 = 0",
};

/// The server waits for a named pipe: as its `init_file`, and as the dump of its buffer pool at shutdown.
const HOLD_START: PerFamily = any_family(
    "mkfifo -m 644 /run/init.sql && printf '[mysqld]\\ninit_file=/run/init.sql\\n' >/etc/mysql/conf.d/zz-init.cnf",
);
const RELEASE_START: PerFamily =
    any_family("rm /etc/mysql/conf.d/zz-init.cnf && echo 'DO 1;' | timeout 100 tee /run/init.sql && rm /run/init.sql");
/// Unlike a server that waits for a pipe, this one has started its background threads.
const HANGING_START: Step = Steps(&[
    Shell(
        Replica,
        any_family(
            "yes 'DO SLEEP(1);' | head -1000 >/run/init.sql && printf '[mysqld]\\ninit_file=/run/init.sql\\n' >/etc/mysql/conf.d/zz-init.cnf",
        ),
    ),
    Hit(Replica, Kill),
    IS_STARTING,
    Shell(
        Replica,
        any_family(
            "until ls -l /proc/$(pgrep -x 'mariadbd|mysqld')/fd | grep init.sql; do sleep 1; done; rm /run/init.sql /etc/mysql/conf.d/zz-init.cnf",
        ),
    ),
]);
const HOLD_STOP: PerFamily = any_family("runuser -u mysql mkfifo /var/lib/mysql/ib_buffer_pool.incomplete");
const RELEASE_STOP: PerFamily =
    any_family("cd /var/lib/mysql && mv ib_buffer_pool.incomplete pipe && timeout 100 cat pipe >/dev/null && rm pipe");
const IS_STARTING: Step = Expect(Prints(
    Successor,
    "baton status",
    &[any_family("{replica}: the server is starting (")],
));
const IS_STOPPING: Step = Expect(Prints(
    Successor,
    "baton status",
    &[any_family("{replica}: the server is shutting down (")],
));
const SLOW_START: Step = Steps(&[Shell(Replica, HOLD_START), Hit(Replica, Kill), IS_STARTING]);
const END_OF_START: Step = Steps(&[IS_STARTING, Shell(Replica, RELEASE_START), Expect(Healthy)]);
const SLOW_STOP: Step = Steps(&[
    Shell(Replica, HOLD_STOP),
    Cluster("crm_resource --ban --resource db-clone --node {replica}"),
    IS_STOPPING,
]);
const END_OF_STOP: Step = Steps(&[IS_STOPPING, Shell(Replica, RELEASE_STOP), LET_REPLICA_COME]);
const FORGET_INIT_FILE: Step = Baton(Successor, "restart {replica} --yes");
const SIBLING_TAKES_OVER: Step = Steps(&[
    Expect(Prints(
        Primary,
        "baton status",
        &[any_family("loses nothing: {sibling} takes over")],
    )),
    Measure,
    Hit(Primary, Kill),
    Expect(PrimaryOn(Sibling)),
    CleanUp,
]);
const HISTORY_SHOWS_CRASH: Step = Expect(Prints(
    Successor,
    "baton history 1",
    &[any_family("had failed"), any_family("nothing was lost; ")],
));

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "crash-with-backlog",
        story: "the primary's server crashes while the replica applies a long transaction, and is back first",
        runs: &[test(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 20,
        script: &[
            HOLD_APPLIER,
            Shell(Primary, any_family("baton status | grep 'failover time: unknown'")),
            Hit(Primary, Kill),
            Expect(PrimaryOn(Primary)),
            CleanUp,
            Leave,
            HISTORY_SHOWS_CRASH,
            DROP_GATE,
        ],
    },
    Scenario {
        name: "backlog-ends-first",
        story: "the same, but the crash recovery takes longer than the backlog",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 10,
        script: &[
            HOLD_APPLIER,
            Shell(Primary, HOLD_START),
            Hit(Primary, Kill),
            Expect(Prints(
                Replica,
                "baton status",
                &[
                    any_family("{primary}: the server is starting"),
                    any_family("once it has applied its backlog"),
                ],
            )),
            Measure,
            Leave,
            Expect(PrimaryOn(Replica)),
            CleanUp,
            HISTORY_SHOWS_CRASH,
            Shell(Primary, RELEASE_START),
            Expect(Healthy),
            Baton(Successor, "restart {primary} --yes"),
            DROP_GATE,
        ],
    },
    Scenario {
        name: "crash-after-keyless-update",
        story: "doctor names a table without a key, and the primary's server crashes after an update of it",
        runs: &[soak(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 20,
        script: &[
            Sql(Primary, KEYLESS_TABLE),
            Expect(CaughtUp(Replica)),
            Expect(Prints(
                Primary,
                "baton doctor",
                &[any_family("no primary key"), any_family("`app`.`keyless` (about")],
            )),
            Sql(Primary, KEYLESS_UPDATE),
            Write(3),
            Measure,
            Hit(Primary, Kill),
            Expect(APrimary),
            CleanUp,
            HISTORY_SHOWS_CRASH,
            Sql(Successor, any_family("DROP TABLE app.keyless")),
            Expect(CaughtUp(Replica)),
        ],
    },
    Scenario {
        name: "pair-slow-start-and-stop",
        story: "the primary's server crashes and serves again while the replica is still starting, and while it is still stopping",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2), release(DEBIAN_12, 2)],
        bound: 20,
        script: &[
            SLOW_START,
            Hit(Primary, Kill),
            Expect(PrimaryOn(Primary)),
            END_OF_START,
            SLOW_STOP,
            Hit(Primary, Kill),
            Expect(PrimaryOn(Primary)),
            END_OF_STOP,
        ],
    },
    Scenario {
        name: "crash-beside-slow-start",
        story: "the primary's server crashes while one of two replicas starts slowly",
        runs: &[release(MARIADB, 3), soak(MYSQL_8_4, 3)],
        bound: 7,
        script: &[SLOW_START, SIBLING_TAKES_OVER, END_OF_START, FORGET_INIT_FILE],
    },
    Scenario {
        name: "crash-beside-slow-stop",
        story: "the primary's server crashes while one of two replicas shuts down slowly",
        runs: &[soak(MARIADB, 3), release(MYSQL_8_4, 3)],
        bound: 7,
        script: &[SLOW_STOP, SIBLING_TAKES_OVER, END_OF_STOP],
    },
    Scenario {
        name: "start-outlasts-timeout",
        story: "a startup goes on past the operation's timeout; when the server dies then, that counts as a failed start",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 5,
        script: &[
            Cluster("cibadmin --modify --xml-text '<op id=\"db-start-0s\" timeout=\"20s\"/>'"),
            Shell(Replica, HOLD_START),
            Shell(
                Replica,
                any_family(
                    "setsid --fork sh -c 'while printf \"%8000s\\n\" \"DO 1;\"; do sleep 1; done >/run/init.sql' >/dev/null 2>&1",
                ),
            ),
            Hit(Replica, Kill),
            IS_STARTING,
            Shell(
                Replica,
                any_family(
                    "server=$(pgrep -x 'mariadbd|mysqld') && sleep 45 && rm /run/init.sql /etc/mysql/conf.d/zz-init.cnf && kill -KILL $server",
                ),
            ),
            Expect(Says(
                Replica,
                any_family("start failed: the server crashed during startup"),
            )),
            Cluster("cibadmin --modify --xml-text '<op id=\"db-start-0s\" timeout=\"300s\"/>'"),
        ],
    },
    Scenario {
        name: "start-hangs",
        story: "a startup hangs: baton standby and baton rebuild abandon it, and otherwise it is killed after the timeout",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 5,
        script: &[
            HANGING_START,
            Shell(
                Replica,
                any_family("timeout 100 baton standby {replica} --yes && ! pgrep -x 'mariadbd|mysqld'"),
            ),
            Baton(Replica, "unstandby {replica}"),
            Expect(Healthy),
            HANGING_START,
            Shell(
                Replica,
                any_family("timeout 200 baton rebuild {replica} --yes --discard-old"),
            ),
            Expect(Healthy),
            Cluster("cibadmin --modify --xml-text '<op id=\"db-start-0s\" timeout=\"20s\"/>'"),
            HANGING_START,
            Expect(Says(Replica, any_family("which has made no progress"))),
            Cluster("cibadmin --modify --xml-text '<op id=\"db-start-0s\" timeout=\"300s\"/>'"),
        ],
    },
];
