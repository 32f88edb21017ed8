//! All nodes are off.

use lab::Fault::{PowerOff, PowerOn};
use lab::family::{Family, PerFamily, any_family};

use super::{
    EARLY_FALLBACK, FENCED_NODES_REBOOT, FENCED_NODES_STAY_OFF, LATE_FALLBACK, MARIADB, MYSQL_8_4, Scenario, release,
};
use crate::script::Expect::{APrimary, NewPrimary, Nobody, Prints, Says};
use crate::script::Step::{Cluster, Expect, Hit, In, Measure, Shell, Write};
use crate::script::Who::{Primary, Replica, Sibling};

/// Until the node boots.
const SEND_NOTHING: PerFamily = any_family(
    "nft 'table inet tail { chain out { type filter hook output priority 0; \
     tcp sport 3306 ip daddr { {replica}, {sibling} } drop; }; }'",
);

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "outage-primary-comes-last",
        story: "a replica is lost, then the others; the one that is behind is the first to come back",
        runs: &[release(MARIADB, 3), release(MYSQL_8_4, 3)],
        bound: 20,
        script: &[
            FENCED_NODES_STAY_OFF,
            Hit(Sibling, PowerOff),
            Write(4),
            Hit(Primary, PowerOff),
            Hit(Replica, PowerOff),
            Hit(Sibling, PowerOn),
            Hit(Replica, PowerOn),
            In(
                Family::MariaDb,
                &[
                    Expect(Says(Sibling, any_family("may exist only there"))),
                    Expect(Prints(
                        Sibling,
                        "baton explain",
                        &[
                            any_family("start {primary}"),
                            any_family("baton accept-loss"),
                            any_family("exit status 2"),
                        ],
                    )),
                    Expect(Nobody(4)),
                ],
            ),
            // Its relay log survives: the replica that acknowledged is a proof.
            In(Family::MySql, &[Expect(APrimary)]),
            FENCED_NODES_REBOOT,
            Measure,
            Hit(Primary, PowerOn),
            Expect(APrimary),
        ],
    },
    Scenario {
        // Nobody has compared it with its successor, so it is not quarantined yet when it reports what it has.
        name: "outage-former-primary-has-a-tail",
        story: "the primary is lost with commits that nobody received, later the others; then all come back together",
        runs: &[release(MYSQL_8_4, 3)],
        bound: 25,
        script: &[
            FENCED_NODES_STAY_OFF,
            LATE_FALLBACK,
            Shell(Primary, SEND_NOTHING),
            Write(1),
            Hit(Primary, PowerOff),
            Expect(NewPrimary),
            // Else the others would have a primary before its crash recovery is over.
            Cluster("crm_resource --resource db-clone --meta --set-parameter target-role --parameter-value Unpromoted"),
            Expect(Nobody(1)),
            Hit(Replica, PowerOff),
            Hit(Sibling, PowerOff),
            Hit(Primary, PowerOn),
            Hit(Replica, PowerOn),
            Hit(Sibling, PowerOn),
            Expect(Prints(
                Replica,
                "crm_mon --one-shot | grep Unpromoted",
                &[any_family("[ n1 n2 n3 ]")],
            )),
            FENCED_NODES_REBOOT,
            EARLY_FALLBACK,
            Measure,
            Cluster("crm_resource --resource db-clone --meta --delete-parameter target-role"),
            Expect(APrimary),
        ],
    },
];
