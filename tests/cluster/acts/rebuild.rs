//! A node gets its data anew from another one.

use super::Act;
use crate::family::{ERRANT_TRANSACTION, Family, Words, both};
use crate::script::Expect::{Prints, Whole};
use crate::script::Step::{self, Baton, Cluster, Expect, In, Shell, Sql};
use crate::script::Who::{Primary, Replica, Sibling};

/// As a server is that somebody else has started, with a configuration that does not name the plugin.
const WITHOUT_CLONE_PLUGIN: Words =
    both("SET GLOBAL super_read_only = OFF; UNINSTALL PLUGIN clone; SET GLOBAL super_read_only = ON");

/// What the rebuild of an earlier act has kept.
pub(super) const FORGET_OLD: Step = Shell(Replica, both("rm -rf /var/lib/mysql/.baton"));

pub(super) const ACTS: &[Act] = &[
    Act {
        name: "rebuild-interrupted",
        story: "a replica's data are replaced, that is killed half-way, and repeated",
        bound: 3,
        script: &[
            Shell(
                Replica,
                both(
                    "baton rebuild {replica} --yes & \
                     until test -d /var/lib/mysql/.baton/new; do sleep 0.02; done; kill -KILL $!; \
                     while pgrep --euid mysql; do sleep 0.1; done",
                ),
            ),
            Expect(Prints(
                Primary,
                "baton status",
                &[
                    both("{replica}: in standby: is being rebuilt"),
                    both("baton rebuild {replica}"),
                    both("exit status 1"),
                ],
            )),
            Baton(Replica, "rebuild {replica} --yes"),
            Shell(
                Replica,
                both("rm -r /var/lib/mysql/.baton/old && ! test -e /var/lib/mysql/.baton/new"),
            ),
        ],
    },
    Act {
        name: "data-gone",
        story: "the data of a paused replica are deleted, and one command brings them back",
        bound: 3,
        script: &[
            Baton(Replica, "pause {replica} --yes"),
            Shell(Replica, both("find /var/lib/mysql -mindepth 1 -delete")),
            Expect(Prints(
                Replica,
                "baton resume {replica}",
                &[both("has none: mount its file system"), both("exit status 2")],
            )),
            Expect(Prints(Primary, "baton status", &[both("baton rebuild {replica}")])),
            // Its clone plugin would leave this table empty.
            In(
                Family::MySql,
                &[
                    Sql(
                        Primary,
                        both("CREATE TABLE app.options (id INT PRIMARY KEY) ENGINE=MyISAM"),
                    ),
                    Expect(Prints(
                        Replica,
                        "baton rebuild {replica} --yes",
                        &[
                            both("not clone the rows of app.options (MyISAM)"),
                            both("exit status 2"),
                        ],
                    )),
                    Sql(Primary, both("ALTER TABLE app.options ENGINE=InnoDB")),
                    // Its clone plugin demands the same where the data go.
                    Sql(Primary, both("SET GLOBAL collation_server = 'utf8mb4_unicode_ci'")),
                    // The primary is the source, then.
                    Sql(Sibling, WITHOUT_CLONE_PLUGIN),
                    Expect(Prints(
                        Replica,
                        "baton rebuild {replica} --from {sibling} --yes",
                        &[both("baton restart {sibling}. Nothing was changed. exit status 1")],
                    )),
                ],
            ),
            Baton(Replica, "rebuild {replica} --yes"),
            In(Family::MySql, &[Baton(Replica, "restart {sibling} --yes")]),
        ],
    },
    Act {
        name: "rebuild-unasked",
        story: "somebody writes on a replica, and the cluster is told to mend that by itself",
        bound: 3,
        script: &[
            FORGET_OLD,
            super::errant::REPLICA_HAS_REJOINED,
            Cluster("crm_resource --resource db --set-parameter on_divergence --parameter-value rebuild"),
            Sql(Replica, ERRANT_TRANSACTION),
            Expect(Prints(
                Replica,
                "ls /var/lib/mysql/.baton/old",
                &[both("exit status 0")],
            )),
            Expect(Whole),
            // What only this node had is there until somebody has looked.
            Shell(
                Replica,
                both("test -d /var/lib/mysql/.baton/old/app && rm -r /var/lib/mysql/.baton"),
            ),
            Cluster("crm_resource --resource db --delete-parameter on_divergence"),
        ],
    },
];
