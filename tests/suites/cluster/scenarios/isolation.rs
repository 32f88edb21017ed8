//! A node loses its network, and still reaches the fence device or Corosync. A node that reaches the gateway serves.

use lab::Fault::{Cut, PowerOff, PowerOn};
use lab::family::{PerFamily, any_family};

use super::{FENCED_NODES_REBOOT, FENCED_NODES_STAY_OFF, MARIADB, MYSQL_8_4, MYSQL_9, Scenario, release, soak, test};
use crate::script::Expect::{APrimary, NewPrimary, NoFailover, Off, PrimaryOn, Prints, Says};
use crate::script::Step::{Baton, CleanUp, Expect, Hit, Inside, Measure, Shell, Write};
use crate::script::Who::{Primary, Replica, Sibling, Successor};

/// A primary that has power must get its head start in the fencing race.
const NOTE_DELAYS: PerFamily =
    any_family("grep \"Delaying 'reboot'\" /var/log/pacemaker/pacemaker.log | wc -l >/run/delays");
const HAS_DELAYED: PerFamily =
    any_family("test $(grep -c \"Delaying 'reboot'\" /var/log/pacemaker/pacemaker.log) -gt $(cat /run/delays)");
/// Until the node boots.
const RECEIVE_NOTHING: PerFamily =
    any_family("nft 'table inet deaf { chain in { type filter hook input priority 0; iifname eth0 drop; }; }'");
const SILENT_GATEWAY: PerFamily = any_family(
    "nft 'table inet gateway { chain in { type filter hook input priority 0; icmp type echo-reply drop; }; }'",
);
const GATEWAY_RETURNS: PerFamily = any_family("nft delete table inet gateway");
/// As if Corosync had a second link.
const ONLY_COROSYNC: PerFamily = any_family(
    "nft 'table inet cut { \
     chain in { type filter hook input priority 0; udp dport 5405 accept; iifname eth0 drop; }; \
     chain out { type filter hook postrouting priority 0; udp dport 5405 accept; oifname eth0 drop; }; }'",
);
/// The lab's gateway is also the clients' host.
const HEAR_NO_CLIENTS: PerFamily = any_family(
    "gateway=$(ip route show default | cut -d ' ' -f 3) && \
     nft \"table inet cut { chain in { type filter hook input priority 0; ip saddr $gateway drop; }; }\"",
);
const RECONNECT: PerFamily = any_family("nft delete table inet cut");
const CANNOT_PING: PerFamily = any_family("does not answer ping");
const CUT_OFF_IN_HISTORY: &[PerFamily] = &[
    any_family("{primary} was cut off from its clients"),
    any_family("network loss detected"),
];

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "pair-primary-isolated",
        story: "the primary's cable is pulled: the replica fences it and takes over",
        runs: &[test(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 10,
        script: &[
            Shell(Replica, NOTE_DELAYS),
            Hit(Primary, Cut),
            Expect(NewPrimary),
            Shell(Replica, HAS_DELAYED),
        ],
    },
    Scenario {
        name: "pair-asynchronous-primary-isolated",
        story: "a primary without a replica loses its network for a while: it survives, because its peer could not take over",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 20,
        script: &[
            FENCED_NODES_STAY_OFF,
            Baton(Replica, "standby {replica} --yes"),
            Expect(Prints(
                Replica,
                "baton status",
                &[any_family("fallen back to asynchronous")],
            )),
            Shell(Primary, RECEIVE_NOTHING),
            Expect(Off(Replica)),
            Shell(Primary, any_family("nft delete table inet deaf")),
            Expect(PrimaryOn(Primary)),
            FENCED_NODES_REBOOT,
            Hit(Replica, PowerOn),
            Expect(Prints(
                Primary,
                "baton unstandby {replica}",
                &[any_family("exit status 0")],
            )),
        ],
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
            Expect(Prints(Primary, "baton doctor", &[CANNOT_PING])),
            Expect(NoFailover(10)),
            Expect(APrimary),
            Measure,
            Hit(Primary, PowerOff),
            Expect(NewPrimary),
            CleanUp,
            Shell(Replica, GATEWAY_RETURNS),
        ],
    },
    Scenario {
        name: "gateway-flaps",
        story: "the gateway fails for all nodes, returns, and fails again: nothing moves",
        runs: &[release(MARIADB, 3)],
        bound: 2,
        script: &[
            Shell(Replica, SILENT_GATEWAY),
            Shell(Sibling, SILENT_GATEWAY),
            Shell(Primary, SILENT_GATEWAY),
            Expect(NoFailover(10)),
            Expect(Says(Primary, CANNOT_PING)),
            Shell(Replica, GATEWAY_RETURNS),
            Shell(Sibling, GATEWAY_RETURNS),
            Expect(NoFailover(3)),
            Shell(Replica, SILENT_GATEWAY),
            Shell(Sibling, SILENT_GATEWAY),
            Expect(NoFailover(8)),
            Shell(Replica, GATEWAY_RETURNS),
            Shell(Sibling, GATEWAY_RETURNS),
            Shell(Primary, GATEWAY_RETURNS),
            Expect(NoFailover(12)),
        ],
    },
    Scenario {
        // The client inside has a commit that no replica receives. A fallback would confirm it, and forbid the failover.
        name: "primary-keeps-only-corosync",
        story: "the primary loses its clients and its replicas while Corosync works: a replica takes over",
        runs: &[
            soak(MARIADB, 2),
            soak(MARIADB, 3),
            soak(MYSQL_9, 2),
            release(MYSQL_8_4, 3),
        ],
        bound: 13,
        script: &[
            Inside(Primary),
            Write(1),
            Shell(Primary, ONLY_COROSYNC),
            Expect(NewPrimary),
            Expect(Prints(Successor, "baton history 1", CUT_OFF_IN_HISTORY)),
            Expect(Says(Primary, CANNOT_PING)),
            CleanUp,
            Shell(Primary, RECONNECT),
        ],
    },
    Scenario {
        name: "primary-hears-no-clients",
        story: "packets from the clients do not reach the primary, while replication works: a replica takes over",
        runs: &[release(MARIADB, 2), soak(MYSQL_8_4, 3)],
        bound: 13,
        script: &[
            Shell(Primary, HEAR_NO_CLIENTS),
            Expect(NewPrimary),
            Expect(NoFailover(8)),
            Expect(Prints(Successor, "baton history 1", CUT_OFF_IN_HISTORY)),
            Shell(Primary, RECONNECT),
        ],
    },
    Scenario {
        name: "primary-link-flaps",
        story: "the primary's link fails briefly twice, and then for good: the primary moves once",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 13,
        script: &[
            Shell(Primary, ONLY_COROSYNC),
            Write(3),
            Shell(Primary, RECONNECT),
            Expect(NoFailover(3)),
            Shell(Primary, ONLY_COROSYNC),
            Write(3),
            Shell(Primary, RECONNECT),
            Expect(NoFailover(3)),
            Inside(Primary),
            Write(1),
            Measure,
            Shell(Primary, ONLY_COROSYNC),
            Expect(NewPrimary),
            Expect(Prints(Successor, "baton history 1", CUT_OFF_IN_HISTORY)),
            Expect(Says(Primary, CANNOT_PING)),
            Shell(Primary, RECONNECT),
            Expect(NoFailover(12)),
        ],
    },
];
