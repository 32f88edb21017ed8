//! One of two nodes loses its network, and still reaches the fence device. The node that reaches the gateway survives.

use lab::Fault::{Cut, PowerOff};
use lab::family::{Words, both};

use super::{DEBIAN_12, MARIADB, MYSQL_8_0, Scenario, release, test};
use crate::script::Expect::{APrimary, NewPrimary, NoFailover, Prints};
use crate::script::Step::{CleanUp, Expect, Hit, Measure, Shell};
use crate::script::Who::{Primary, Replica};

/// Until the node boots.
const RECEIVE_NOTHING: Words =
    both("nft 'table inet deaf { chain in { type filter hook input priority 0; iifname eth0 drop; }; }'");
const SILENT_GATEWAY: Words =
    both("nft 'table inet gateway { chain in { type filter hook input priority 0; icmp type echo-reply drop; }; }'");

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "pair-primary-isolated",
        story: "the primary's cable is pulled: the replica fences it and takes over",
        runs: &[test(MARIADB, 2), release(MYSQL_8_0, 2), release(DEBIAN_12, 2)],
        bound: 10,
        script: &[Hit(Primary, Cut), Expect(NewPrimary)],
    },
    Scenario {
        name: "pair-primary-receives-nothing",
        story: "the primary can send, but receives nothing: the replica fences it and takes over",
        runs: &[release(MARIADB, 2)],
        bound: 10,
        script: &[Shell(Primary, RECEIVE_NOTHING), Expect(NewPrimary)],
    },
    Scenario {
        name: "pair-gateway-silent",
        story: "the gateway stops answering: nothing moves, and a lost primary is still fenced",
        runs: &[release(MARIADB, 2)],
        bound: 22,
        script: &[
            Shell(Primary, SILENT_GATEWAY),
            Shell(Replica, SILENT_GATEWAY),
            Expect(Prints(Primary, "baton doctor", &[both("does not answer ping")])),
            Expect(NoFailover(3)),
            Expect(APrimary),
            Measure,
            Hit(Primary, PowerOff),
            Expect(NewPrimary),
            CleanUp,
            Shell(Replica, both("nft delete table inet gateway")),
        ],
    },
];
