//! The cluster returns to full health without a command.

use lab::family::{Family, PerFamily, any_family};

use super::errant::REPLICA_HAS_REJOINED;
use super::{EARLY_FALLBACK, LATE_FALLBACK, MARIADB, MYSQL_8_0, MYSQL_8_4, MYSQL_9, Scenario, release, soak, test};
use crate::script::Expect::{APrimary, CaughtUp, Healthy, NewPrimary, Prints, Says};
use crate::script::Step::{self, CleanUp, Cluster, Expect, In, Measure, Pause, Resume, Shell, Sql, Steps};
use crate::script::Who::{Primary, Replica, Sibling, Successor};

/// The repair, if it is from the last two minutes.
pub(super) const LAST_REPAIR: &str = r#"baton history 1 --repairs --json | python3 -c '
import datetime, json, sys
repair = json.load(sys.stdin)[0]
assert datetime.datetime.now(datetime.UTC) - datetime.datetime.fromisoformat(repair["at"]) < datetime.timedelta(minutes=2)
print(repair["node"], repair["action"], repair["description"])'"#;

/// The primary's last transactions, among them a schema change that crash recovery cannot undo, reach no other node.
const CRASH_WITH_TAIL: PerFamily = any_family(
    r#"set -e
    others=$(crm_node --partition | tr ' ' '\n' | grep -vx -e {successor} -e '' | paste -sd,)
    nft "table inet tail$$ { chain out { type filter hook output priority 0; tcp sport 3306 ip daddr { $others } drop; }; }"
    client=$(command -v mariadb || command -v mysql)
    $client -e 'CREATE TABLE app.never_committed (id INT PRIMARY KEY)' >/dev/null 2>&1 &
    until $client -Ne "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_wait_sessions'" | grep -q '[1-9]'; do sleep 0.1; done
    sleep 0.5
    # With backups, the archive must have the schema change too. It counts as complete at the next heartbeat.
    if test -d /srv/backups/baton && grep -q never_committed "$(ls /var/lib/mysql/binlog.*[0-9] | tail -1)"; then
        until grep -q never_committed /srv/backups/baton/db/*/binlog/*.bin; do sleep 0.1; done
        sleep 1.5
    fi
    pkill -KILL --exact 'mariadbd|mysqld'
    # The kernel goes on sending what the killed server wrote. Drop only that, until the other nodes have closed those connections.
    ports=$(ss -Htn sport = :3306 | awk '$3 > 0 { sub(/.*:/, "", $5); print $5 }' | paste -sd,)
    nft "flush chain inet tail$$ out; add rule inet tail$$ out tcp sport 3306 tcp dport { ${ports:-0} } ip daddr { $others } drop"
    setsid --fork sh -c "sleep 30; nft delete table inet tail$$" >/dev/null 2>&1"#,
);
/// Drops what the server sends on its present replication connections. The kernel keeps sending that after a crash.
macro_rules! cut_replication {
    () => {
        r#"set -e
client=$(command -v mariadb || command -v mysql)
ports=$($client -Ne "SELECT SUBSTRING_INDEX(host, ':', -1) FROM information_schema.processlist
    WHERE command LIKE 'Binlog Dump%' AND host LIKE '%:%'" | paste -sd,)
nft "table inet tail$$ { chain out { type filter hook output priority 0; tcp sport 3306 tcp dport { $ports } drop; }; }"
setsid --fork sh -c "sleep 15; nft delete table inet tail$$" >/dev/null 2>&1
"#
    };
}

/// Whatever the clients are committing reaches no other node. The crash comes before the fallback.
const QUICK_CRASH_WITH_TAIL: PerFamily = any_family(concat!(
    cut_replication!(),
    "sleep 0.4; pkill -KILL --exact 'mariadbd|mysqld'"
));
/// MariaDB's crash recovery completes the statement in part, and logs that part as a new transaction.
const CRASH_DURING_DROP: PerFamily = any_family(
    r#"set -e
    (echo 'CREATE DATABASE dropped;'; seq --format 'CREATE TABLE dropped.t%g (id INT PRIMARY KEY);' 100) | mariadb
    server=$(pgrep --exact mariadbd)
    sleep 5
    mariadb -e "DROP TABLE $(seq --separator , --format dropped.t%g 100)" >/dev/null 2>&1 &
    while test -e /var/lib/mysql/dropped/t2.frm; do :; done
    kill -KILL "$server""#,
);
const STOP_FLUSHING: PerFamily =
    any_family("SET GLOBAL innodb_flush_log_at_trx_commit = 0; SET GLOBAL innodb_flush_log_at_timeout = 2700");
/// Two commits reach no replica. The new table flushes the first to the redo log, and the second is only in the binary log.
const CRASH_WITH_UNFLUSHED_TAIL: PerFamily = any_family(concat!(
    cut_replication!(),
    r#"$client -e 'INSERT INTO app.writes VALUES (4000000001, 7)' >/dev/null 2>&1 &
    until $client -Ne "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_wait_sessions'" | grep -q '[1-9]'; do sleep 0.02; done
    $client -e 'SET sql_log_bin = 0; CREATE TABLE app.flushed (id INT PRIMARY KEY)'
    $client -e 'INSERT INTO app.writes VALUES (4000000002, 7)' >/dev/null 2>&1 &
    sleep 0.4
    pkill -KILL --exact 'mariadbd|mysqld'"#
));
const REJOINED_IN_PLACE: PerFamily = any_family(
    "stat --format '%i %W' /var/lib/mysql/ibdata1 | diff /run/data-identity - || \
     { grep -E 'cannot roll back|removing the unrep|demote ended' /var/log/pacemaker/pacemaker.log | tail -1; false; }",
);
/// The lock keeps the monitor from noticing the end of semi-sync.
const CRASH_AFTER_COMMIT: Step = Steps(&[
    Pause,
    Shell(
        Successor,
        any_family(concat!(
            cut_replication!(),
            r#"flock /run/baton/db.actions.lock sh -ec "mysql -e 'SET GLOBAL rpl_semi_sync_source_enabled = OFF;
            INSERT INTO app.writes VALUES (4000000000, 7); FLUSH LOCAL ENGINE LOGS'; pkill -KILL --exact mysqld""#
        )),
    ),
    Resume,
    Expect(NewPrimary),
    Expect(Healthy),
]);
const SAFE: Step = Expect(Prints(
    Successor,
    "baton status",
    &[any_family("A failover now loses nothing")],
));

/// Both replicas report their positions without the primary's last transactions. Then the one that is not promoted gets them.
const CRASH_WITH_LATE_DELIVERY: PerFamily = any_family(
    r#"set -e
    client=$(command -v mariadb || command -v mysql)
    ports=$($client -Ne "SELECT SUBSTRING_INDEX(host, ':', -1) FROM information_schema.processlist
        WHERE command LIKE 'Binlog Dump%'" | paste -sd,)
    nft "table inet late { chain out { type filter hook output priority 0; tcp sport 3306 tcp dport { $ports } drop; }; }"
    until $client -Ne "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_wait_sessions'" | grep -q '[1-9]'; do sleep 0.1; done
    sleep 0.3
    pkill -KILL --exact 'mariadbd|mysqld'
    until test -e /run/promoting; do sleep 0.1; done
    successor=$(cat /run/promoting)
    nft "flush chain inet late out; add rule inet late out tcp sport 3306 tcp dport { $ports } ip daddr $successor drop"
    while ss -Htn "sport = :3306 and not dst $successor" | grep -Ew "$(echo $ports | tr , '|')" | grep -q FIN-WAIT-1; do sleep 0.1; done
    rm /run/promoting
    setsid --fork sh -c "sleep 15; nft delete table inet late" >/dev/null 2>&1"#,
);
/// Tells the former primary who is being promoted, and waits for it.
const INSTALL_PAUSING_HOOK: PerFamily = any_family(
    r#"cat >/etc/pausing-hook <<'END' && chmod 755 /etc/pausing-hook
#!/bin/sh
ssh {primary} "echo $(crm_node --name) >/run/promoting.new; mv /run/promoting.new /run/promoting
    while test -e /run/promoting; do sleep 0.1; done"
END"#,
);
const CRASH: &[Step] = &[Shell(Successor, CRASH_WITH_TAIL), Expect(NewPrimary), Expect(Healthy)];
/// Needs [`LATE_FALLBACK`].
pub(super) const CRASH_AND_REJOIN: [Step; 2] = [In(Family::MariaDb, CRASH), In(Family::MySql, CRASH)];
const TWO_CRASHES: Step = In(Family::MySql, &[CRASH_AND_REJOIN[1]; 2]);
const FINE: Step = Expect(Prints(Successor, "baton status", &[any_family("exit status 0")]));
/// Holds up this node's actions for longer than self-healing leaves a failure alone.
const DELAY_NOTIFICATIONS: PerFamily = any_family(
    "crm_resource --fail --resource db --node {primary} && \
     flock /run/baton/db.actions.lock sh -c 'sleep 28; crm_failcount --query --resource db --node {primary} | grep value=[1-9]'",
);
const REMOVE_ADDRESS: PerFamily = any_family("ip address del $VIP/24 dev eth0");

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "crash-during-ddl",
        story: "the primary's server crashes in the middle of a schema change, and rebuilds itself",
        runs: &[release(MARIADB, 2)],
        bound: 10,
        script: &[
            Shell(Primary, CRASH_DURING_DROP),
            Expect(NewPrimary),
            CleanUp,
            Expect(Prints(Successor, LAST_REPAIR, &[any_family("no client saw committed")])),
            Expect(Healthy),
            Shell(
                Primary,
                any_family("grep --recursive --quiet 'generated by ddl recovery' /var/lib/baton/db/archive"),
            ),
            Sql(Successor, any_family("DROP DATABASE dropped")),
        ],
    },
    Scenario {
        name: "crash-with-tail",
        story: "the primary crashes with transactions that no replica has, and rejoins",
        runs: &[
            release(MARIADB, 2),
            test(MYSQL_9, 2),
            release(MYSQL_8_4, 3),
            release(MYSQL_8_0, 2),
        ],
        bound: 5,
        script: &[
            SAFE,
            Shell(
                Primary,
                any_family("stat --format '%i %W' /var/lib/mysql/ibdata1 >/run/data-identity"),
            ),
            Measure,
            Shell(Primary, QUICK_CRASH_WITH_TAIL),
            Expect(APrimary),
            SAFE,
            CleanUp,
            Expect(Healthy),
            // MariaDB cannot undo the production workload's schema changes.
            In(Family::MySql, &[Shell(Primary, REJOINED_IN_PLACE)]),
        ],
    },
    Scenario {
        name: "crash-with-unflushed-tail",
        story: "a primary that does not flush its redo log crashes with transactions that no replica has, and rebuilds itself",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 10,
        script: &[
            Sql(Primary, STOP_FLUSHING),
            Expect(Says(Primary, any_family("a host crash may lose"))),
            Pause,
            Shell(Primary, CRASH_WITH_UNFLUSHED_TAIL),
            Resume,
            Expect(NewPrimary),
            CleanUp,
            Expect(Prints(Successor, LAST_REPAIR, &[any_family("{primary} rebuilt")])),
            Expect(Healthy),
        ],
    },
    Scenario {
        name: "ten-crashes",
        story: "each primary crashes with transactions that no replica has, ten times in a row",
        runs: &[release(MYSQL_9, 2)],
        bound: 30,
        script: &[
            LATE_FALLBACK,
            In(Family::MySql, &[TWO_CRASHES; 5]),
            EARLY_FALLBACK,
            Expect(Prints(
                Primary,
                "baton status --json",
                &[any_family("repeated-failovers"), any_family("exit status 0")],
            )),
        ],
    },
    Scenario {
        name: "crashes-after-commit",
        story: "each primary crashes after InnoDB has committed what no replica has, and is rebuilt",
        runs: &[release(MYSQL_9, 2)],
        bound: 30,
        script: &[
            LATE_FALLBACK,
            Shell(
                Primary,
                any_family("cd /var/lib/mysql && rm -rf .baton && install -d -o mysql .baton .baton/old"),
            ),
            Steps(&[CRASH_AFTER_COMMIT; 3]),
            EARLY_FALLBACK,
            // One copy is kept, and what a rebuild by hand has kept is not deleted.
            Shell(
                Primary,
                any_family(
                    "cd /var/lib/mysql/.baton && test -d automatic/app && rmdir before-rebuild-* && ls | wc -l | grep -x 1",
                ),
            ),
        ],
    },
    Scenario {
        name: "replica-ahead-after-crash",
        story: "a crashed primary's uncommitted transactions reach one replica, while the other is promoted without them",
        runs: &[release(MARIADB, 3), release(MYSQL_8_4, 3)],
        bound: 15,
        script: &[
            CleanUp,
            Shell(Replica, INSTALL_PAUSING_HOOK),
            Shell(Sibling, INSTALL_PAUSING_HOOK),
            Cluster("crm_resource --resource db --set-parameter pre_promote_hook --parameter-value /etc/pausing-hook"),
            LATE_FALLBACK,
            Shell(Primary, CRASH_WITH_LATE_DELIVERY),
            Expect(NewPrimary),
            Cluster("crm_resource --resource db --delete-parameter pre_promote_hook"),
            Expect(Prints(
                Successor,
                "baton history 2 --repairs",
                &[any_family("received transactions from the former primary")],
            )),
            Expect(Healthy),
            EARLY_FALLBACK,
        ],
    },
    Scenario {
        name: "slow-failover-undisturbed",
        story: "the primary's failure is not cleared while Pacemaker is still recovering from it",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 40,
        script: &[Shell(Primary, DELAY_NOTIFICATIONS), Expect(APrimary), Expect(Healthy)],
    },
    Scenario {
        name: "address-lost",
        story: "the virtual IP is removed from the primary, as by a restart of the network service",
        runs: &[test(MARIADB, 2), soak(MYSQL_8_4, 3)],
        bound: 6,
        script: &[
            Shell(Primary, REMOVE_ADDRESS),
            Expect(Prints(
                Replica,
                "baton status",
                &[
                    any_family("had disappeared from its interface"),
                    any_family("clears by itself"),
                ],
            )),
            Expect(Prints(
                Replica,
                LAST_REPAIR,
                &[any_family("{primary} failure-cleared db-ip had failed")],
            )),
            FINE,
        ],
    },
    Scenario {
        name: "errant-flush",
        story: "FLUSH TABLES runs on a replica, which counts as a transaction: once while idle, and once under load",
        runs: &[test(MARIADB, 2), soak(MARIADB, 3), release(MYSQL_8_4, 3)],
        bound: 3,
        script: &[
            CleanUp,
            REPLICA_HAS_REJOINED,
            Pause,
            Expect(CaughtUp(Replica)),
            Sql(Replica, any_family("FLUSH TABLES")),
            Expect(Prints(
                Primary,
                LAST_REPAIR,
                &[any_family("{replica} errant-removed"), any_family("(1)")],
            )),
            Resume,
            Expect(Healthy),
            // A busy MariaDB applier may get past them, and then needs a rebuild.
            Sql(Replica, any_family("FLUSH TABLES; FLUSH TABLES")),
            Expect(Prints(
                Primary,
                LAST_REPAIR,
                &[any_family("errant transactions that changed no rows (2)")],
            )),
            FINE,
        ],
    },
];
