//! Replicas whose acknowledgements the primary waits for go away.

use lab::Fault::{Freeze, PowerOff, PowerOn};
use lab::family::{PerFamily, any_family};

use super::timing::{NO_NEW_INCIDENT, NOTE_INCIDENTS};
use super::{
    DEBIAN_12, FENCED_NODES_REBOOT, FENCED_NODES_STAY_OFF, KEEP_REPLICA_AWAY, LET_REPLICA_COME, MARIADB, MYSQL_8_0,
    MYSQL_8_4, MYSQL_9, Scenario, release, soak, test,
};
use crate::script::Expect::{APrimary, Healthy, NoFailover, Prints, Silence};
use crate::script::Step::{self, Baton, Expect, Hit, Shell, Sql, Write};
use crate::script::Who::{Primary, Replica, Sibling};

/// In both directions, between the two nodes only.
const BLOCK_PORT: PerFamily = any_family(
    "nft 'table inet site { \
     chain in { type filter hook input priority -10; ip saddr {primary} tcp dport 3306 drop; }; \
     chain out { type filter hook output priority -10; ip daddr {primary} tcp dport 3306 drop; }; }'",
);

/// The same on the primary, for all other nodes. The clients are on the gateway.
const BLOCK_REPLICAS: PerFamily = any_family(
    "nft \"table inet site { chain out { type filter hook output priority -10; \
     oifname eth0 ip daddr != $NET.1 tcp sport 3306 drop; oifname eth0 tcp dport 3306 drop; }; }\"",
);

/// The stalls that the primary has logged since `FORGET_STALLS`.
const STALLS: &str = "tail --lines +$(cat /run/log-mark) /var/log/pacemaker/pacemaker.log | grep 'commits have had no'";
const FORGET_STALLS: Step = Shell(
    Primary,
    any_family("wc --lines </var/log/pacemaker/pacemaker.log >/run/log-mark"),
);

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "replication-port-blocked",
        story: "a firewall drops port 3306 between the nodes, and clients retry: the primary continues alone",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 3,
        script: &[
            Shell(Replica, BLOCK_PORT),
            Expect(Prints(
                Primary,
                "baton status",
                &[any_family("has fallen back to asynchronous")],
            )),
            Expect(APrimary),
            Expect(NoFailover(3)),
            Shell(Replica, any_family("nft delete table inet site")),
            Expect(Healthy),
        ],
    },
    Scenario {
        name: "grant-without-replica",
        story: "an account statement waits for an acknowledgement while it holds the privilege lock: the primary continues alone",
        runs: &[
            release(MARIADB, 2),
            test(MYSQL_9, 2),
            release(MYSQL_8_0, 2),
            soak(MYSQL_8_4, 3),
            release(DEBIAN_12, 2),
        ],
        bound: 10,
        script: &[
            NOTE_INCIDENTS,
            Shell(Primary, BLOCK_REPLICAS),
            Sql(Primary, any_family("CREATE USER visitor; DROP USER visitor")),
            Expect(Prints(
                Primary,
                "baton status",
                &[any_family("has fallen back to asynchronous")],
            )),
            Expect(APrimary),
            Shell(Primary, any_family("nft delete table inet site")),
            NO_NEW_INCIDENT,
        ],
    },
    Scenario {
        name: "only-replica-frozen",
        story: "SIGSTOP to the server of the only replica: the primary continues before Pacemaker restarts it",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 3,
        script: &[
            FORGET_STALLS,
            Hit(Replica, Freeze),
            Expect(Prints(Primary, STALLS, &[any_family("no semi-sync acknowledgement")])),
            Expect(APrimary),
        ],
    },
    Scenario {
        name: "only-replica-restarted",
        story: "the only replica goes into standby and comes back: no commit waits for it",
        runs: &[soak(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 1,
        script: &[
            FORGET_STALLS,
            Baton(Primary, "standby {replica} --yes"),
            Expect(APrimary),
            Expect(Prints(Primary, STALLS, &[any_family("exit status 1")])),
            Baton(Primary, "unstandby {replica}"),
            Expect(Healthy),
        ],
    },
    Scenario {
        name: "replica-frozen",
        story: "SIGSTOP to the server of one of two replicas",
        runs: &[release(MARIADB, 3)],
        bound: 4,
        script: &[
            Hit(Replica, Freeze),
            Expect(Prints(Primary, "baton status", &[any_family("{replica} unreachable")])),
            Expect(Prints(
                Primary,
                "baton status",
                &[any_family("A failover now loses nothing")],
            )),
            Expect(NoFailover(5)),
        ],
    },
    Scenario {
        name: "replica-powered-off",
        story: "one of two replicas loses power: the other one acknowledges",
        runs: &[release(MARIADB, 3)],
        bound: 1,
        script: &[Hit(Replica, PowerOff), Expect(NoFailover(10)), Expect(APrimary)],
    },
    Scenario {
        // Until Corosync has formed a new membership, the others might follow another primary: this one must not go on alone.
        name: "last-replica-lost",
        story: "the last replica loses power: commits wait until Corosync has noticed, then the primary goes on alone",
        runs: &[soak(MARIADB, 3), release(MYSQL_8_4, 3)],
        bound: 10,
        script: &[
            FENCED_NODES_STAY_OFF,
            KEEP_REPLICA_AWAY,
            Write(1),
            Hit(Sibling, PowerOff),
            Write(1),
            Expect(Silence(700)),
            Expect(APrimary),
            FENCED_NODES_REBOOT,
            LET_REPLICA_COME,
            Hit(Sibling, PowerOn),
        ],
    },
];
