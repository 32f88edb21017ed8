//! Replicas whose acknowledgements the primary waits for go away.

use lab::Fault::{Freeze, PowerOff, PowerOn};
use lab::family::both;

use super::{
    FENCED_NODES_REBOOT, FENCED_NODES_STAY_OFF, KEEP_REPLICA_AWAY, LET_REPLICA_COME, MARIADB, MYSQL_8_4, Scenario,
    release,
};
use crate::script::Expect::{APrimary, NoFailover, Prints, Silence};
use crate::script::Step::{Expect, Hit, Write};
use crate::script::Who::{Primary, Replica, Sibling};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "replica-frozen",
        story: "SIGSTOP to the server of one of two replicas",
        runs: &[release(MARIADB, 3)],
        bound: 4,
        script: &[
            Hit(Replica, Freeze),
            Expect(Prints(Primary, "baton status", &[both("{replica} unreachable")])),
            Expect(Prints(Primary, "baton status", &[both("A failover now loses nothing")])),
            Expect(NoFailover(5)),
        ],
    },
    Scenario {
        // Until the node is proven to be off, it might be that others follow it: the primary must not go on alone.
        name: "last-replica-lost",
        story: "the last replica loses power: commits wait until it is fenced, then the primary goes on alone",
        runs: &[release(MARIADB, 3), release(MYSQL_8_4, 3)],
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
