//! Two nodes and nothing else: either may go on alone, and nobody outvotes the other.

use lab::Fault::{Kill, PowerOff, PowerOn};
use lab::family::{ACKNOWLEDGING, Family, PerFamily, any_family};

use super::{
    DEBIAN_12, FENCED_NODES_REBOOT, FENCED_NODES_STAY_OFF, KEEP_REPLICA_AWAY, LET_REPLICA_COME, MARIADB, MYSQL_9,
    QUICK_FENCING, SLOW_FENCING, Scenario, WITH_SELF_HEALING, WITHOUT_SELF_HEALING, release, soak,
};
use crate::script::Expect::{
    APrimary, Answers, CaughtUp, Healthy, NewPrimary, NoFailover, Nobody, Off, PrimaryOn, Prints, Says, Verdict,
};
use crate::script::Step::{Baton, CleanUp, Cluster, Expect, Hit, In, Measure, Pause, Resume, Shell, Sql, Write};
use crate::script::Who::{Primary, Replica};
use crate::statements::ERRANT_TRANSACTION;

/// The nodes do not reach each other; clients reach both. All of it is on the replica's node, and ends when that is fenced.
/// What it sends goes to a card that nobody has: corosync would notice a packet that is refused, and send it again.
const SPLIT: PerFamily = any_family(
    "other=$(getent ahostsv4 {primary} | head -n 1 | cut -d ' ' -f 1) && \
     ip neigh replace $other lladdr 02:00:00:00:00:01 dev eth0 nud permanent && \
     nft \"table inet split { chain in { type filter hook input priority 0; ip saddr $other drop; }; }\"",
);

const RESET_BINLOG: PerFamily = PerFamily {
    mariadb: "RESET MASTER",
    mysql: "RESET BINARY LOGS AND GTIDS",
};

const SOME_MEGABYTES: PerFamily = any_family(
    "CREATE TABLE app.missed AS SELECT REPEAT('x', 100000) AS wide FROM information_schema.COLUMNS LIMIT 200; \
     DROP TABLE app.missed",
);
const SLOW_LINK: PerFamily = any_family(
    "nft 'table inet slow { chain in { type filter hook input priority 0; \
     tcp sport 3306 meta length > 1000 limit rate over 500 kbytes/second drop; }; }'",
);

pub(super) const SCENARIOS: &[Scenario] = &[
    super::commands::OF_A_PAIR,
    Scenario {
        // Until the other node is proven to be off, it may be the primary soon.
        name: "pair-replica-powered-off",
        story: "the replica's node loses power and stays off: the primary goes on alone",
        runs: &[soak(MARIADB, 2)],
        bound: 6,
        script: &[
            FENCED_NODES_STAY_OFF,
            Hit(Replica, PowerOff),
            Write(1),
            Expect(APrimary),
            Write(3),
            FENCED_NODES_REBOOT,
            Hit(Replica, PowerOn),
        ],
    },
    Scenario {
        name: "pair-primary-off-without-delay",
        story: "the primary's node loses power: the replica skips a fencing delay of an hour",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2), release(DEBIAN_12, 2)],
        bound: 10,
        script: &[
            Cluster("crm_attribute --name priority-fencing-delay --update 3600s"),
            Expect(Prints(
                Replica,
                "grep -c 3600s /var/lib/pacemaker/cib/cib.xml",
                &[any_family("exit status 0")],
            )),
            Hit(Primary, PowerOff),
            Expect(NewPrimary),
            CleanUp,
            Cluster("crm_attribute --name priority-fencing-delay --update 3s"),
        ],
    },
    Scenario {
        // Nobody else could, and it has all that clients were told of.
        name: "pair-replica-written",
        story: "somebody writes on the replica, and the primary's node is lost: the replica takes over all the same",
        runs: &[soak(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 10,
        script: &[
            FENCED_NODES_STAY_OFF,
            Sql(Replica, ERRANT_TRANSACTION),
            Expect(Says(Replica, any_family("does not have"))),
            Expect(Prints(Primary, "baton status", &[any_family("spreads its errant")])),
            Hit(Primary, PowerOff),
            Expect(NewPrimary),
            Expect(Prints(
                Replica,
                "baton history 1 --json",
                &[any_family(r#""had_errant_transactions": true"#)],
            )),
            CleanUp,
            FENCED_NODES_REBOOT,
            Hit(Primary, PowerOn),
            super::applier::FORGET_CLASH,
        ],
    },
    Scenario {
        // Whoever sees the primary die may think that he has to stop the replica first.
        name: "pair-replication-stopped",
        story: "the primary is lost for good, and somebody stops replication on the last replica: it takes over all the same",
        runs: &[release(MARIADB, 2)],
        bound: 15,
        script: &[
            FENCED_NODES_STAY_OFF,
            SLOW_FENCING,
            Write(4),
            Hit(Primary, PowerOff),
            Sql(Replica, any_family("STOP REPLICA")),
            Expect(NewPrimary),
            CleanUp,
            QUICK_FENCING,
            FENCED_NODES_REBOOT,
            Hit(Primary, PowerOn),
        ],
    },
    Scenario {
        // There is nobody whose data it could get. Nothing is written while it is quarantined: so nothing is lost.
        name: "pair-quarantined-accepted",
        story: "the primary is lost for good, and an administrator goes on with a replica that is quarantined",
        runs: &[release(MARIADB, 2)],
        bound: 12,
        script: &[
            FENCED_NODES_STAY_OFF,
            Pause,
            Expect(CaughtUp(Replica)),
            Sql(Replica, ERRANT_TRANSACTION),
            // The agent quarantines it when Pacemaker starts it again.
            Shell(Replica, any_family("mariadb-admin shutdown")),
            Expect(Says(Replica, any_family("quarantined"))),
            Hit(Primary, PowerOff),
            Expect(Prints(
                Replica,
                "baton explain",
                &[any_family("quarantined"), any_family("baton accept-loss")],
            )),
            Measure,
            Baton(Replica, "accept-loss --lost {primary}"),
            Resume,
            Expect(PrimaryOn(Replica)),
            CleanUp,
            FENCED_NODES_REBOOT,
            Hit(Primary, PowerOn),
            super::applier::FORGET_CLASH,
        ],
    },
    Scenario {
        name: "pair-binlog-reset",
        story: "RESET MASTER on the primary: status asks for a rebuild, and the next failover loses nothing",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 6,
        script: &[
            Pause,
            Sql(Primary, RESET_BINLOG),
            Resume,
            Expect(Prints(
                Replica,
                "baton status",
                &[
                    any_family("A failover now is impossible"),
                    any_family("baton rebuild {replica}"),
                ],
            )),
            Baton(Replica, "rebuild {replica} --yes"),
            Expect(Healthy),
            Write(1),
            // After a reset, a transaction that the crash interrupts would make the node wait for an administrator.
            Pause,
            Measure,
            Hit(Primary, Kill),
            Resume,
            Expect(NewPrimary),
        ],
    },
    Scenario {
        name: "pair-errant-analyze",
        story: "ANALYZE TABLE stops MariaDB's applier, and the primary is lost: the command that status prints yields a new one",
        runs: &[release(MARIADB, 2)],
        bound: 12,
        script: &[In(
            Family::MariaDb,
            &[
                WITHOUT_SELF_HEALING,
                FENCED_NODES_STAY_OFF,
                // A busy applier may get past it, and then needs a rebuild: tests/suites/replication/on_mariadb/errant.rs.
                Pause,
                Expect(CaughtUp(Replica)),
                Sql(Replica, any_family("ANALYZE TABLE app.writes")),
                Resume,
                Expect(Says(Replica, any_family("error 1950"))),
                Hit(Primary, PowerOff),
                Expect(Prints(
                    Replica,
                    "baton status",
                    &[any_family("No node is primary"), any_family("baton repair {replica}")],
                )),
                Measure,
                Baton(Replica, "repair {replica} --yes"),
                Expect(PrimaryOn(Replica)),
                CleanUp,
                WITH_SELF_HEALING,
                FENCED_NODES_REBOOT,
                Hit(Primary, PowerOn),
            ],
        )],
    },
    Scenario {
        name: "pair-split",
        story: "the network between the nodes fails: each wants the other one off, and the primary survives",
        runs: &[soak(MARIADB, 2), release(DEBIAN_12, 2)],
        bound: 8,
        script: &[
            Shell(Replica, SPLIT),
            Expect(NoFailover(12)),
            Expect(Prints(
                Primary,
                "stonith_admin --history {replica} --verbose",
                &[any_family("reboot of {replica} successful")],
            )),
        ],
    },
    Scenario {
        name: "pair-primary-lost-while-alone",
        story: "the primary loses power after it was alone for a while; then the replica's server is back",
        runs: &[release(MARIADB, 2)],
        bound: 12,
        script: &[
            FENCED_NODES_STAY_OFF,
            KEEP_REPLICA_AWAY,
            Write(2),
            Hit(Primary, PowerOff),
            LET_REPLICA_COME,
            // A node without the last commits delays its fencing, which would switch off the primary after its boot.
            Expect(Off(Primary)),
            Expect(Nobody(12)),
            FENCED_NODES_REBOOT,
            Measure,
            Hit(Primary, PowerOn),
            Expect(APrimary),
        ],
    },
    Scenario {
        // Its acknowledgement of the next commit would come after all of that.
        name: "pair-replica-far-behind",
        story: "the replica comes back, and takes long to fetch what it missed: commits do not wait for that",
        runs: &[release(MARIADB, 2)],
        bound: 2,
        script: &[
            KEEP_REPLICA_AWAY,
            Sql(Primary, SOME_MEGABYTES),
            Shell(Replica, SLOW_LINK),
            Measure,
            LET_REPLICA_COME,
            Expect(Answers(Primary, ACKNOWLEDGING, "1")),
            Expect(NoFailover(9)),
            CleanUp,
            Shell(Replica, any_family("nft delete table inet slow")),
        ],
    },
    Scenario {
        name: "pair-confirmed-off",
        story: "the primary loses power while no device can prove that, and an administrator vouches for it",
        runs: &[release(MARIADB, 2)],
        bound: 5,
        script: &[
            Cluster("crm_resource --resource fence --meta --set-parameter target-role --parameter-value Stopped"),
            Expect(Prints(
                Replica,
                "baton confirm-off {primary} --yes",
                &[any_family("Nothing was changed")],
            )),
            Expect(Prints(
                Replica,
                "crm_resource --resource fence --locate",
                &[any_family("NOT running")],
            )),
            Hit(Primary, PowerOff),
            Expect(Prints(
                Replica,
                "baton status",
                &[any_family("baton confirm-off {primary}")],
            )),
            Expect(Nobody(4)),
            Measure,
            Baton(Replica, "confirm-off {primary} --yes"),
            Expect(NewPrimary),
            CleanUp,
            Cluster("crm_resource --resource fence --meta --delete-parameter target-role"),
            Hit(Primary, PowerOn),
        ],
    },
    Scenario {
        name: "pair-replica-cannot-fence",
        story: "the fence device fails on the replica and moves to the primary: status reports that until it works there again",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 2,
        script: &[
            Shell(
                Primary,
                any_family("ln --symbolic --force /run/docker.sock /run/bmc.sock"),
            ),
            Cluster(
                "crm_resource --resource fence --set-parameter docker_socket --parameter-value /run/bmc.sock && \
                 crm_resource --resource fence --ban --node {primary}",
            ),
            Expect(Prints(Replica, "baton status", &[any_family("fence: start failed")])),
            Cluster("crm_resource --resource fence --clear"),
            Expect(Prints(
                Replica,
                "journalctl --unit baton-maintenance --lines 3",
                &[any_family("the failure of fence stays")],
            )),
            Expect(Verdict(&[
                "so {primary} cannot be fenced",
                "fence device fence does not work from this node",
                "fence: start failed",
            ])),
            Cluster("crm_resource --resource fence --delete-parameter docker_socket && rm /run/bmc.sock"),
            Expect(Verdict(&["A failover now loses nothing"])),
        ],
    },
    Scenario {
        name: "pair-outage",
        story: "both nodes lose power, and get it back",
        runs: &[release(MARIADB, 2)],
        bound: 25,
        script: &[
            Hit(Replica, PowerOff),
            Hit(Primary, PowerOff),
            Measure,
            Hit(Replica, PowerOn),
            Hit(Primary, PowerOn),
            Expect(APrimary),
        ],
    },
];
