//! The veto of a pre-promote hook.

use lab::Fault::Kill;
use lab::family::{PerFamily, any_family};

use super::{MARIADB, MYSQL_9, Scenario, release, test};
use crate::script::Expect::{APrimary, Healthy, Nobody, PrimaryOn, Prints, Verdict};
use crate::script::Step::{self, CleanUp, Cluster, Expect, Hit, Measure, Shell};
use crate::script::Who::{Primary, Replica, Sibling};

/// A hook that vetoes while /run/veto exists.
const INSTALL: PerFamily = any_family(
    "printf '#!/bin/sh\\necho storage is degraded\\ntest ! -e /run/veto\\n' >/etc/veto-hook && chmod 755 /etc/veto-hook && \
     touch /run/veto",
);
const ALLOW: PerFamily = any_family("rm /run/veto");
const SET: Step = Cluster(
    "crm_resource --resource db --set-parameter pre_promote_hook --parameter-value /etc/veto-hook && crm_resource --wait",
);
const UNSET: Step = Cluster("crm_resource --resource db --delete-parameter pre_promote_hook");
const REASON: &str = "/etc/veto-hook exited with status 1: storage is degraded";
/// Counts the new connections to the virtual IP that pass all other rules.
const COUNT_CLIENTS: PerFamily = any_family(
    "vip=$(crm_resource --resource db-ip --get-parameter ip) && \
     nft \"table inet clients { chain in { type filter hook input priority 10; \
     ip daddr $vip tcp dport 3306 tcp flags & (syn | ack) == syn counter; }; }\"",
);
const NO_CLIENT_ARRIVED: PerFamily =
    any_family("nft list table inet clients | grep 'counter packets 0 ' && nft delete table inet clients");
/// A resource that follows the primary. Its slow start keeps the transition, and with it the virtual IP, on a vetoed node.
const ADD_SLOW_FOLLOWER: Step = Cluster(
    "printf '%s\\n' 'primitive follower ocf:heartbeat:Delay params startdelay=15 stopdelay=0 mondelay=0 op start timeout=60s' \
     'colocation follower-with-primary inf: follower db-clone:Promoted' | crm --force configure load update - && crm_resource --wait",
);
const REMOVE_SLOW_FOLLOWER: Step = Cluster("crm --wait resource stop follower && crm configure delete follower");

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "pair-hook-veto",
        story: "the hook vetoes on both nodes: a switchover is reverted, and a failover waits until the hook allows it",
        runs: &[test(MARIADB, 2)],
        bound: 15,
        script: &[
            Shell(Primary, INSTALL),
            Shell(Replica, INSTALL),
            SET,
            Shell(Replica, COUNT_CLIENTS),
            Shell(
                Primary,
                any_family("baton switchover --yes >/tmp/switchover; test $? = 1"),
            ),
            Expect(Prints(
                Primary,
                "cat /tmp/switchover",
                &[
                    any_family("{replica} was not promoted: vetoed"),
                    any_family(REASON),
                    any_family("{primary} is primary"),
                ],
            )),
            Expect(Verdict(&[r#""service":"available""#, r#""successors":[]"#, REASON])),
            Hit(Primary, Kill),
            Expect(Verdict(&[
                r#""service":"no-primary""#,
                r#""outcome":"impossible""#,
                REASON,
                "BATON_NODE={replica}",
                "BATON_NODE={primary}",
            ])),
            Expect(Nobody(1)),
            Expect(Prints(
                Primary,
                "baton explain {replica}",
                &[any_family("promotion vetoed"), any_family(REASON)],
            )),
            Shell(Replica, NO_CLIENT_ARRIVED),
            Measure,
            Shell(Replica, ALLOW),
            Expect(PrimaryOn(Replica)),
            CleanUp,
            UNSET,
        ],
    },
    Scenario {
        name: "pair-hook-veto-slow-transition",
        story: "the virtual IP stays on a vetoed replica while another resource starts there: no client reaches that replica",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 25,
        script: &[
            Shell(Primary, INSTALL),
            Shell(Primary, ALLOW),
            Shell(Replica, INSTALL),
            SET,
            ADD_SLOW_FOLLOWER,
            Shell(Replica, COUNT_CLIENTS),
            Shell(Primary, any_family("! baton switchover --yes")),
            Expect(PrimaryOn(Primary)),
            Shell(Replica, NO_CLIENT_ARRIVED),
            Expect(Prints(
                Replica,
                "nft list tables | grep -c baton_replica",
                &[any_family("exit status 1")],
            )),
            CleanUp,
            Shell(Replica, ALLOW),
            REMOVE_SLOW_FOLLOWER,
            UNSET,
        ],
    },
    Scenario {
        name: "hook-veto-other-node",
        story: "the hook is missing on one replica: doctor says so, a switchover to it fails, and a failover avoids it",
        runs: &[release(MARIADB, 3)],
        bound: 6,
        script: &[
            Shell(Primary, INSTALL),
            Shell(Sibling, INSTALL),
            Shell(Sibling, ALLOW),
            Shell(Replica, any_family("rm --force /etc/veto-hook")),
            SET,
            Expect(Prints(
                Replica,
                "baton doctor --here",
                &[any_family("/etc/veto-hook cannot run: the file does not exist")],
            )),
            Shell(Primary, any_family("baton switchover {replica} --yes; test $? = 1")),
            Expect(APrimary),
            Expect(Healthy),
            Shell(
                Primary,
                any_family("baton switchover {sibling} --yes; baton status | grep '^{sibling} is primary'"),
            ),
            Expect(PrimaryOn(Sibling)),
            Shell(Primary, any_family("rm /run/veto && touch /etc/veto-hook")),
            Expect(Verdict(&[
                r#""successors":["{primary}"]"#,
                "the last promotion was vetoed",
            ])),
            Hit(Sibling, Kill),
            Expect(PrimaryOn(Primary)),
            CleanUp,
            UNSET,
        ],
    },
];
