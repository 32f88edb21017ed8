//! Faults that stop no server. Every node must name the cause, and the commands that it prints must help.

use lab::Fault::{Kill, PowerOff, PowerOn};
use lab::family::{PerFamily, any_family};

use super::{
    DEBIAN_12, EARLY_FALLBACK, FENCED_NODES_REBOOT, FENCED_NODES_STAY_OFF, LATE_FALLBACK, MARIADB, MYSQL_8_4, MYSQL_9,
    Scenario, release, soak,
};
use crate::script::Expect::{APrimary, CaughtUp, NewPrimary, PrimaryOn, Prints, Verdict};
use crate::script::Step::{self, Baton, CleanUp, Cluster, Expect, Hit, Leave, Measure, Session, Shell, Sql, Write};
use crate::script::Who::{Primary, Replica, Sibling, Successor};
use crate::statements::typed;

const FINE: Step = Expect(Verdict(&[r#""state":"fine""#, r#""outcome":"lossless""#]));
const BLOCKED: &str = r#""service":"commits-blocked""#;
const CRITICAL: &str = r#""state":"critical""#;
const DEGRADED: &str = r#""state":"degraded""#;
const HOLD_APPLIER: PerFamily = any_family("LOCK TABLES app.writes READ");

pub(super) const MISTYPE: PerFamily =
    any_family("printf '[mysqld]\\nmax_conections = 5\\n' >/etc/mysql/conf.d/typo.cnf");
pub(super) const CORRECT: PerFamily = any_family("rm /etc/mysql/conf.d/typo.cnf");
pub(super) const UNKNOWN_VARIABLE: &str = "unknown variable 'max_conections=5'";

const CHANGE_PASSWORD: PerFamily =
    typed!("ALTER USER baton_admin@localhost IDENTIFIED BY 'new-$(cat /etc/baton/admin.password)'");
const STORE_PASSWORD: PerFamily = any_family(
    "new=new-$(cat /etc/baton/admin.password) && echo \"$new\" | sh -c \"$(baton status | grep '^ *install ')\"",
);

/// A promotion needs RELOAD to remove the replica's source, and a monitor does not.
const LIMITED_ADMIN: PerFamily = typed!(
    "CREATE USER limited@localhost IDENTIFIED BY '$(cat /etc/baton/admin.password)'; \
     GRANT ALL ON *.* TO limited@localhost; REVOKE RELOAD ON *.* FROM limited@localhost"
);

/// Only the server's own connections, so that `baton status` still works there.
const REJECT_REPLICATION: PerFamily = any_family(
    "nft 'table inet broken { chain out { type filter hook output priority 0; \
     meta skuid mysql tcp dport 3306 reject with tcp reset; }; }'",
);
const DROP_ACKNOWLEDGEMENTS: PerFamily = any_family(
    "nft 'table inet broken { chain out { type filter hook output priority 0; meta skuid mysql tcp dport 3306 drop; }; }'",
);
const RESTORE_NETWORK: PerFamily = any_family("nft delete table inet broken");

const BIG_TABLE: PerFamily = any_family(
    "CREATE TABLE app.big (id INT PRIMARY KEY) AS SELECT ROW_NUMBER() OVER () AS id, 0 AS k FROM \
     (SELECT 1 FROM information_schema.COLUMNS a, information_schema.COLUMNS b LIMIT 65536) AS many",
);
const ENDLESS_TRANSACTION: PerFamily = PerFamily {
    mariadb: "({ echo 'BEGIN;'; yes 'UPDATE big SET k = k + 1;'; } | mariadb app) >/dev/null 2>&1 &",
    mysql: "({ echo 'BEGIN;'; yes 'UPDATE big SET k = k + 1;'; } | mysql app) >/dev/null 2>&1 &",
};
const AWAIT_ROLLBACK: PerFamily = any_family("timeout 180 mariadb --execute 'LOCK TABLES app.big READ'");

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "status-locks",
        story: "a global read lock on the primary blocks commits; dumps on the replicas do not prevent a failover",
        runs: &[soak(MARIADB, 3), release(MYSQL_8_4, 3)],
        bound: 15,
        script: &[
            Session(Primary, any_family("FLUSH TABLES WITH READ LOCK")),
            Expect(Verdict(&[CRITICAL, BLOCKED, "a lock blocks all writes", "PROCESSLIST"])),
            Leave,
            Session(Replica, HOLD_APPLIER),
            Session(Sibling, HOLD_APPLIER),
            Expect(Verdict(&[
                DEGRADED,
                r#"PROCESSLIST'","node":"{replica}""#,
                r#"PROCESSLIST'","node":"{sibling}""#,
                "the applier is waiting for a lock",
                r#""outcome":"lossless""#,
            ])),
            // A server that was only killed may be back, and primary again, before a replica's monitor restores its score.
            FENCED_NODES_STAY_OFF,
            Measure,
            Hit(Primary, PowerOff),
            Expect(NewPrimary),
            CleanUp,
            Leave,
            FENCED_NODES_REBOOT,
            Hit(Primary, PowerOn),
        ],
    },
    Scenario {
        name: "status-admin-refused",
        story: "the agent's password is changed: every node says that a failover is impossible, and its commands make one possible",
        runs: &[release(MARIADB, 3)],
        bound: 5,
        script: &[
            Shell(Primary, CHANGE_PASSWORD),
            Expect(Verdict(&[
                DEGRADED,
                r#""outcome":"impossible""#,
                "Access denied for user 'baton_admin'",
            ])),
            Shell(Primary, STORE_PASSWORD),
            Shell(Replica, STORE_PASSWORD),
            Shell(Sibling, STORE_PASSWORD),
            FINE,
            Hit(Primary, Kill),
            Expect(NewPrimary),
        ],
    },
    Scenario {
        name: "status-promotion-fails",
        story: "the agent's account lacks a privilege that only a promotion needs, and the primary is lost",
        runs: &[release(MARIADB, 3)],
        bound: 15,
        script: &[
            FENCED_NODES_STAY_OFF,
            Shell(Primary, LIMITED_ADMIN),
            Expect(CaughtUp(Replica)),
            Expect(CaughtUp(Sibling)),
            Cluster("crm_resource --resource db --set-parameter admin_user --parameter-value limited"),
            Hit(Primary, PowerOff),
            Expect(Prints(
                Replica,
                "baton status",
                &[
                    any_family("its promotion keeps failing"),
                    any_family("RELOAD privilege"),
                    any_family("baton doctor"),
                ],
            )),
            Expect(Prints(Replica, "baton doctor", &[any_family("GRANT RELOAD")])),
            Measure,
            Cluster("crm_resource --resource db --set-parameter admin_user --parameter-value baton_admin"),
            Expect(NewPrimary),
            Expect(Prints(
                Replica,
                "baton history 1",
                &[
                    any_family("{primary} -> {successor} promoted at attempt"),
                    any_family("7.0 s node loss detected"),
                ],
            )),
            CleanUp,
            Sql(Successor, any_family("DROP USER limited@localhost")),
            FENCED_NODES_REBOOT,
            Hit(Primary, PowerOn),
        ],
    },
    Scenario {
        name: "status-connection-fails",
        story: "one replica cannot connect, then the acknowledgements of the other one are lost",
        runs: &[release(MARIADB, 3)],
        bound: 10,
        script: &[
            LATE_FALLBACK,
            Shell(Sibling, REJECT_REPLICATION),
            Expect(Verdict(&[
                DEGRADED,
                r#""code":"source-unreachable""#,
                "cannot connect to {primary}",
                "error 2003",
                "--host={primary}",
            ])),
            Shell(Replica, DROP_ACKNOWLEDGEMENTS),
            Expect(Verdict(&[CRITICAL, BLOCKED, "waiting for a semi-sync replica"])),
            Measure,
            Shell(Replica, RESTORE_NETWORK),
            Shell(Sibling, RESTORE_NETWORK),
            Expect(APrimary),
            EARLY_FALLBACK,
            FINE,
        ],
    },
    Scenario {
        name: "status-mistyped-setting",
        story: "a replica's option file has a typo: doctor and restart find it beforehand, status after a crash, and the start is retried",
        runs: &[release(MARIADB, 2), soak(MARIADB, 3), release(MYSQL_8_4, 3)],
        bound: 3,
        script: &[
            Shell(Replica, MISTYPE),
            Expect(Prints(Replica, "baton doctor --here", &[any_family(UNKNOWN_VARIABLE)])),
            Expect(Prints(
                Primary,
                "baton restart --yes",
                &[
                    any_family(UNKNOWN_VARIABLE),
                    any_family("No server was stopped"),
                    any_family("exit status 1"),
                ],
            )),
            Hit(Replica, Kill),
            Expect(Verdict(&[DEGRADED, UNKNOWN_VARIABLE, "baton start"])),
            Expect(Prints(
                Primary,
                "baton unstandby {replica}",
                &[any_family(UNKNOWN_VARIABLE)],
            )),
            Shell(Replica, CORRECT),
            Expect(Prints(
                Primary,
                "baton history --repairs 1",
                &[any_family("db had failed to start, and runs again")],
            )),
            FINE,
        ],
    },
    Scenario {
        name: "fail-count-left-behind",
        story: "a cleanup has erased a failed start but not its fail count, which keeps the server stopped",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2), release(DEBIAN_12, 2)],
        bound: 3,
        script: &[
            Shell(
                Replica,
                any_family("attrd_updater --name fail-count-db#start_0 --update INFINITY"),
            ),
            Expect(Prints(
                Replica,
                "attrd_updater --name fail-count-db#start_0 --query | grep INFINITY",
                &[any_family("exit status 1")],
            )),
            FINE,
        ],
    },
    Scenario {
        name: "switchover-refused",
        story: "the other nodes could not log in to the target, or it has purged what one of them needs",
        runs: &[release(MARIADB, 3)],
        bound: 3,
        script: &[
            Sql(Primary, any_family("ALTER USER baton_replica@'%' ACCOUNT LOCK")),
            Expect(Verdict(&[
                DEGRADED,
                r#""outcome":"unknown""#,
                "rejects the replication account",
            ])),
            Expect(Prints(
                Replica,
                "baton switchover {replica} --yes",
                &[
                    any_family("cannot log in to the primary {primary}"),
                    any_family("exit status 1"),
                ],
            )),
            Expect(Prints(
                Primary,
                "baton switchover {replica} --yes",
                &[
                    any_family("the other nodes cannot log in there"),
                    any_family("exit status 1"),
                ],
            )),
            // The replica's connection would not come back.
            Expect(Prints(
                Primary,
                "baton restart --yes",
                &[
                    any_family("cannot log in to the primary {primary}"),
                    any_family("exit status 1"),
                ],
            )),
            Sql(Primary, any_family("ALTER USER baton_replica@'%' ACCOUNT UNLOCK")),
            Session(Sibling, HOLD_APPLIER),
            Write(1),
            Sql(Replica, any_family("FLUSH NO_WRITE_TO_BINLOG BINARY LOGS")),
            Write(2),
            Baton(Primary, "switchover {replica} --dry-run"),
            Sql(Replica, any_family("PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY")),
            Expect(Prints(
                Primary,
                "baton switchover {replica} --dry-run",
                &[
                    any_family("purged binary logs that {sibling} still needs"),
                    any_family("exit status 1"),
                ],
            )),
            Leave,
            Expect(CaughtUp(Sibling)),
            Baton(Primary, "switchover {replica} --dry-run"),
        ],
    },
    Scenario {
        name: "switchover-open-transaction",
        story: "a client is in the middle of a large transaction, which slows the demotion down",
        runs: &[release(MARIADB, 3)],
        bound: 10,
        script: &[
            Sql(Primary, BIG_TABLE),
            Expect(CaughtUp(Replica)),
            Shell(Primary, ENDLESS_TRANSACTION),
            Write(20),
            Baton(
                Primary,
                "switchover {replica} --yes >/tmp/switchover || { cat /tmp/switchover; false; }",
            ),
            Expect(Prints(
                Primary,
                "cat /tmp/switchover",
                &[any_family("{replica} is primary: writes paused")],
            )),
            Expect(PrimaryOn(Replica)),
            CleanUp,
            // The rollback takes about twice as long as the transaction did, and locks the table.
            Shell(Primary, AWAIT_ROLLBACK),
            Sql(Successor, any_family("DROP TABLE app.big")),
        ],
    },
];
