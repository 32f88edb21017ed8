//! The administrator's commands, on a healthy cluster and where they are needed. What `status` and `explain` say about faults is
//! checked in the scenarios about those faults.

use lab::Fault::{Kill, PowerOff, PowerOn};
use lab::family::{Family, PerFamily, any_family};

use super::status::{CORRECT, MISTYPE, UNKNOWN_VARIABLE};
use super::{
    FENCED_NODES_REBOOT, FENCED_NODES_STAY_OFF, KEEP_REPLICA_AWAY, LET_REPLICA_COME, MARIADB, MYSQL_8_0, MYSQL_8_4,
    MYSQL_9, Scenario, release, soak, test,
};
use crate::script::Expect::{APrimary, Answers, ClosedWithin, Healthy, NewPrimary, Nobody, PrimaryOn, Prints};
use crate::script::Step::{Baton, CleanUp, Cluster, Expect, Hit, In, Measure, Pause, Resume, Shell};
use crate::script::Who::{Primary, Replica, Successor};

const CONNECTIONS: PerFamily = any_family("SELECT CAST(@@max_connections AS CHAR)");
/// 20 MB of binary log, which take 20 s with [`LIMIT_RECEIVER`].
const WRITE_BACKLOG: PerFamily = any_family(
    "{ echo 'CREATE TABLE backlog (id INT PRIMARY KEY, filler MEDIUMBLOB);'
       seq --format 'INSERT INTO backlog VALUES (%g, SPACE(100000));' 200
       echo 'DROP TABLE backlog'; } | $(command -v mariadb || command -v mysql) app",
);
const LIMIT_RECEIVER: PerFamily = any_family(
    "nft 'table inet slow { chain in { type filter hook input priority 0; \
     tcp sport 3306 limit rate over 1 mbytes/second drop; }; }'",
);

/// An earlier scenario may have started the server by hand, and such a command line is not compared with the parameters.
const RESTART_IF_STARTED_BY_HAND: PerFamily = any_family(
    "pgrep --list-full 'mariadbd|mysqld' | grep --regexp --datadir= || \
     { baton restart $(hostname) --yes && { [ $(hostname) != {primary} ] || baton switchover {primary} --yes; }; }",
);

/// The option file as an earlier setup wrote it.
const OLD_SETTINGS: PerFamily = any_family(
    "cp --archive --no-target-directory /etc/mysql /run/option-files && \
     sed --in-place '$a sync_relay_log = 1' /etc/mysql/*.conf.d/zz-baton.cnf && \
     rm --force /etc/mysql/conf.d/00-baton-defaults.cnf",
);
const OWN_TUNING: PerFamily =
    any_family("printf '[mysqld]\\nslave-parallel-workers = 3\\n' >/etc/mysql/conf.d/0-own.cnf");
const APPLIER_SETTINGS: PerFamily = PerFamily {
    mariadb: "SELECT CONCAT_WS(' ', @@sync_relay_log, @@slave_parallel_threads)",
    mysql: "SELECT CONCAT_WS(' ', @@sync_relay_log, @@replica_parallel_workers)",
};
const RESTORE_OPTION_FILES: PerFamily =
    any_family("rm --force /etc/mysql/conf.d/0-own.cnf && cp --archive /run/option-files/. /etc/mysql");

/// Somebody else wants to move the primary, and takes his time to answer.
const ASKED: PerFamily = any_family(
    "rm --force /tmp/answer; \
     { (until test -e /tmp/answer; do sleep 0.1; done; echo y) | \
     script --quiet --command 'baton switchover {replica}' /dev/null; } >/tmp/asked 2>&1 & \
     until grep --quiet 'Continue' /tmp/asked; do sleep 0.1; done",
);

/// Pacemaker lists no primary for a moment after a parameter change.
const CHANGE_AND_SWITCH_OVER: PerFamily = any_family(
    "crm_resource --resource db --set-parameter max_lag --parameter-value 77s && baton switchover {replica} --yes",
);

const OF_AN_OLD_VERSION: PerFamily = any_family("printf 10.5.9-MariaDB | tee /var/lib/mysql/*_upgrade_info");
const IS_UPGRADED: &str = "cat /var/lib/mysql/*_upgrade_info | grep --invert-match 10.5.9";
const AS_JSON: &str = r#"python3 -c "import json, os
status, history, _, _ = (json.load(os.popen('baton %s --json' % it)) for it in ['status', 'history', 'explain', 'doctor'])
print(status['state'], status['primary'], status['failover_safe'], history[0]['to'])""#;
const TIMED_MOVES: &str = "baton history 3 | grep --count 'demotion started'";
const WATCH: &str = "timeout 3 baton status --watch | grep --count --max-count=2 'is primary since'";

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "baton-switchover",
        story: "an administrator looks, moves the primary there and back, and reads what happened",
        runs: &[test(MARIADB, 2), release(MYSQL_8_4, 3)],
        bound: 5,
        script: &[
            Expect(Prints(
                Replica,
                "baton status",
                &[
                    any_family("{primary} is primary since"),
                    any_family("A failover now loses nothing"),
                ],
            )),
            Baton(Primary, "switchover {replica} --dry-run"),
            Shell(Primary, CHANGE_AND_SWITCH_OVER),
            Expect(PrimaryOn(Replica)),
            Cluster("crm_resource --resource db --delete-parameter max_lag"),
            Expect(Prints(
                Primary,
                "baton switchover {replica} --yes",
                &[any_family("is already the primary")],
            )),
            Expect(Prints(
                Primary,
                "baton history 1",
                &[
                    any_family("{primary} -> {replica} switchover; nothing was lost"),
                    any_family("new primary writable"),
                ],
            )),
            Expect(Prints(
                Primary,
                "baton switchover --dry-run",
                &[any_family("as last time")],
            )),
            Expect(Prints(
                Primary,
                AS_JSON,
                &[any_family("fine {replica} True {replica} exit status 0")],
            )),
            Expect(Prints(Primary, WATCH, &[any_family("2 exit status 0")])),
            Cluster("cibadmin --query --scope constraints >/tmp/constraints && ! grep cli- /tmp/constraints"),
            // As its unit does when the node shuts down.
            Baton(Replica, "handover"),
            Expect(NewPrimary),
            // Sooner than its monitor adds the promotion to the history.
            Baton(Replica, "switchover {replica} --yes"),
            Expect(PrimaryOn(Replica)),
            Expect(Prints(Primary, TIMED_MOVES, &[any_family("3 exit status 0")])),
        ],
    },
    Scenario {
        name: "baton-switchover-target-dies",
        story: "the new primary's server is killed in the middle of a switchover",
        runs: &[release(MARIADB, 2)],
        bound: 10,
        script: &[
            Shell(
                Primary,
                any_family("setsid baton switchover {replica} --yes >/dev/null 2>&1 &"),
            ),
            Expect(ClosedWithin(10_000)),
            Hit(Replica, Kill),
            Expect(APrimary),
            Expect(Healthy),
            // Nothing goes on to prefer a node.
            Cluster("attrd_updater --query --all --name master-db >/tmp/scores && ! grep 900000 /tmp/scores"),
        ],
    },
    Scenario {
        name: "baton-pause",
        story: "the primary's node is put in standby for an upgrade, and taken out of it",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 5,
        script: &[
            Shell(Primary, ASKED),
            Baton(Replica, "standby {primary} --yes"),
            Expect(NewPrimary),
            Expect(Prints(
                Replica,
                "baton pause {primary} --yes",
                &[any_family("{primary} is already in standby")],
            )),
            Shell(Primary, any_family("touch /tmp/answer")),
            Expect(Prints(
                Primary,
                "cat /tmp/asked",
                &[any_family("has changed in the meantime")],
            )),
            Expect(Prints(
                Replica,
                "baton status",
                &[any_family("{primary}: in standby baton unstandby {primary}")],
            )),
            In(Family::MariaDb, &[Shell(Primary, OF_AN_OLD_VERSION)]),
            Baton(Replica, "unstandby {primary}"),
            Expect(Prints(
                Replica,
                "baton resume {primary}",
                &[any_family("{primary} is not in standby"), any_family("exit status 0")],
            )),
            In(
                Family::MariaDb,
                &[Expect(Prints(Primary, IS_UPGRADED, &[any_family("exit status 0")]))],
            ),
        ],
    },
    Scenario {
        name: "unstandby-with-backlog",
        story: "baton unstandby waits for a lagging replica that receives its backlog over a slow link",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 3,
        script: &[
            CleanUp,
            Cluster("crm_resource --resource db --set-parameter max_lag --parameter-value 1s"),
            Baton(Primary, "standby {replica} --yes"),
            Shell(Primary, WRITE_BACKLOG),
            Shell(Replica, LIMIT_RECEIVER),
            Baton(Primary, "unstandby {replica}"),
            Shell(Replica, any_family("nft delete table inet slow")),
            Cluster("crm_resource --resource db --delete-parameter max_lag"),
        ],
    },
    Scenario {
        name: "baton-restart",
        story: "a changed parameter and new server defaults are applied with one command",
        runs: &[release(MARIADB, 2), release(MYSQL_8_0, 2)],
        bound: 5,
        script: &[
            Shell(Replica, RESTART_IF_STARTED_BY_HAND),
            Shell(Primary, RESTART_IF_STARTED_BY_HAND),
            Cluster(
                "crm_resource --resource db --set-parameter additional_parameters --parameter-value --max-connections=222",
            ),
            Expect(Prints(
                Replica,
                "baton status",
                &[
                    any_family("without --max-connections=222, which the resource now specifies"),
                    any_family("baton restart {primary}"),
                    any_family("baton restart {replica}"),
                ],
            )),
            Shell(Primary, OLD_SETTINGS),
            Shell(Replica, OLD_SETTINGS),
            Shell(Replica, OWN_TUNING),
            Expect(Prints(
                Primary,
                "baton doctor --here --fix --yes",
                &[
                    any_family("baton tune"),
                    any_family("was started before"),
                    any_family("baton restart"),
                ],
            )),
            Expect(Prints(
                Replica,
                "baton tune",
                &[any_family("removed sync_relay_log = 1")],
            )),
            Shell(Primary, MISTYPE),
            Expect(Prints(
                Replica,
                "baton restart {primary} --yes",
                &[any_family(UNKNOWN_VARIABLE), any_family("No server was stopped")],
            )),
            Shell(Primary, CORRECT),
            Baton(Replica, "restart --yes"),
            Expect(NewPrimary),
            Expect(Answers(Primary, APPLIER_SETTINGS, "10000 16")),
            Expect(Answers(Replica, APPLIER_SETTINGS, "10000 3")),
            Expect(Answers(Successor, CONNECTIONS, "222")),
            Expect(Answers(Primary, CONNECTIONS, "222")),
            CleanUp,
            Cluster("crm_resource --resource db --delete-parameter additional_parameters"),
            Shell(Primary, RESTORE_OPTION_FILES),
            Shell(Replica, RESTORE_OPTION_FILES),
            Baton(Replica, "restart --yes"),
        ],
    },
];

/// On two nodes alone.
pub(super) const OF_A_PAIR: Scenario = Scenario {
    // Nothing is written while the replica is away: so nothing is lost, which nobody can prove.
    name: "pair-loss-accepted",
    story: "the primary is lost for good, and an administrator goes on with the replica that was away",
    runs: &[soak(MARIADB, 2), release(MYSQL_9, 2)],
    bound: 5,
    script: &[
        FENCED_NODES_STAY_OFF,
        Pause,
        KEEP_REPLICA_AWAY,
        Hit(Primary, PowerOff),
        LET_REPLICA_COME,
        Expect(Prints(
            Replica,
            "baton explain",
            &[any_family("start {primary}"), any_family("baton accept-loss")],
        )),
        Baton(Replica, "accept-loss --lost {primary} --dry-run"),
        Expect(Nobody(2)),
        Expect(Prints(
            Replica,
            "baton accept-loss --lost {replica}",
            &[
                any_family("{replica} has everything up to"),
                any_family("Nothing was changed"),
            ],
        )),
        Measure,
        Baton(Replica, "accept-loss --lost {primary}"),
        Resume,
        Expect(PrimaryOn(Replica)),
        CleanUp,
        FENCED_NODES_REBOOT,
        Hit(Primary, PowerOn),
    ],
};
