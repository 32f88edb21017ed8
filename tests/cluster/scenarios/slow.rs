//! Nodes that still answer, but slowly. sweep.rs tries more causes and degrees.

use lab::family::both;
use lab::slow::Slowness::{self, Stutter};

use super::timing::{NO_NEW_INCIDENT, NOTE_INCIDENTS};
use super::{MARIADB, MYSQL_9, Scenario, release, test};
use crate::script::Expect::{NewPrimary, NoFailover, Prints, Whole};
use crate::script::Step::{self, CleanUp, Cluster, Expect, Fast, FullLoad, Measure, Shell, Slow, Steps, Write};
use crate::script::Who::{Primary, Replica, Successor};

const SLOW_REPLICA: Slowness = Stutter(600, 10);
const SLOW_PRIMARY: Slowness = Stutter(3000, 50);
/// So many commits fit between two stalls that the mean wait stays far below the limit.
const BURSTS: Slowness = Stutter(220, 50);
const MODERATE: Slowness = Stutter(300, 30);

/// Both nodes have enough probes, and a failover is possible.
pub(crate) const ALL_ARE_FAST: Step = Expect(Prints(
    Successor,
    "baton status && attrd_updater --query --all --name baton-db-latency | grep -c normal",
    &[both("Latency: probes"), both(" 2 exit status 0")],
));
/// Ends the pauses after a reaction, which would delay the next scenario.
pub(crate) const FORGET_REACTIONS: Step = Steps(&[Shell(Primary, FORGET), Shell(Replica, FORGET)]);
const FORGET: lab::family::Words =
    both("flock /run/baton/db.actions.lock rm --force /run/baton/db.latency /run/baton/db.handover");
const IS_SEMI_SYNC: Step = Shell(
    Primary,
    both("crm_attribute --name baton-db-epoch --query --quiet | grep '\"required\":1'"),
);
const REPLICA_IS_EXCLUDED: Step = Expect(Prints(
    Primary,
    "baton status --json",
    &[
        both(r#""node": "{replica}", "problem": "commits do not wait"#),
        both(r#""kind": "slow-node""#),
        both(r#""asynchronous""#),
    ],
));
const NOTHING_MOVES: Step = Steps(&[Expect(NoFailover(25)), IS_SEMI_SYNC, NO_NEW_INCIDENT]);

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "slow-replica",
        story: "the replica acknowledges slowly, so commits stop waiting for it",
        runs: &[test(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 3,
        script: &[
            ALL_ARE_FAST,
            // Resting clients would sleep through most of each stall, and then no reaction is due.
            FullLoad,
            Measure,
            Slow(Replica, SLOW_REPLICA),
            Write(12),
            REPLICA_IS_EXCLUDED,
            Expect(NoFailover(6)),
            CleanUp,
            Fast(Replica, SLOW_REPLICA),
            FORGET_REACTIONS,
        ],
    },
    Scenario {
        name: "slow-replica-in-bursts",
        story: "the replica stalls most of the time, and acknowledges many commits quickly in between",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 3,
        script: &[
            ALL_ARE_FAST,
            FullLoad,
            Measure,
            Slow(Replica, BURSTS),
            REPLICA_IS_EXCLUDED,
            CleanUp,
            Fast(Replica, BURSTS),
            FORGET_REACTIONS,
        ],
    },
    Scenario {
        name: "slow-primary",
        story: "the primary hardly runs, so its replica takes over",
        runs: &[test(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 8,
        script: &[
            ALL_ARE_FAST,
            Measure,
            Slow(Primary, SLOW_PRIMARY),
            Expect(NewPrimary),
            Expect(NoFailover(8)),
            CleanUp,
            Fast(Primary, SLOW_PRIMARY),
            Expect(Prints(
                Replica,
                "baton history 1",
                &[both("{primary} was slow; nothing was lost")],
            )),
            FORGET_REACTIONS,
        ],
    },
    Scenario {
        name: "slowness-that-moves-nothing",
        story: "clients overload the primary, then lock it; all nodes are slow; each is slow while the reactions are off",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 8,
        script: &[
            ALL_ARE_FAST,
            NOTE_INCIDENTS,
            Shell(
                Primary,
                both(
                    "exec >/dev/null 2>&1; end=$(($(date +%s) + 30)); for client in $(seq 60); do \
                     yes \"DO BENCHMARK(20000, SHA2(RAND(), 512));\" | \
                     timeout $((end - $(date +%s))) $(command -v mariadb || command -v mysql) & done",
                ),
            ),
            NOTHING_MOVES,
            Shell(
                Primary,
                both(
                    "exec >/dev/null 2>&1; yes 'FLUSH TABLES WITH READ LOCK; DO SLEEP(0.6); UNLOCK TABLES; DO SLEEP(0.05);' | \
                     timeout 25 $(command -v mariadb || command -v mysql) &",
                ),
            ),
            NOTHING_MOVES,
            FullLoad,
            Slow(Replica, MODERATE),
            Slow(Primary, MODERATE),
            NOTHING_MOVES,
            Cluster(
                "for it in ack probe; do crm_resource -r db --set-parameter max_${it}_latency --parameter-value 0; done",
            ),
            Fast(Replica, MODERATE),
            NOTHING_MOVES,
            Fast(Primary, MODERATE),
            Slow(Replica, MODERATE),
            Expect(Prints(
                Primary,
                "baton status",
                &[both("{replica}: commits wait"), both("exit status 1")],
            )),
            NOTHING_MOVES,
            Fast(Replica, MODERATE),
            ALL_ARE_FAST,
            Cluster("for it in ack probe; do crm_resource -r db --delete-parameter max_${it}_latency; done"),
            Expect(Whole),
            Shell(
                Primary,
                both("baton doctor --fix --yes | grep -c 'done: .*_latency' | grep -x 2"),
            ),
        ],
    },
];
