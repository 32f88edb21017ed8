//! A node gets its data anew from another one.

use lab::family::{Family, Words, both};

use super::{DEBIAN_12, MARIADB, MYSQL_8_0, MYSQL_8_4, MYSQL_9, Scenario, release, soak, test};
use crate::script::Expect::{Prints, Whole};
use crate::script::Step::{self, Baton, Cluster, Expect, In, Shell, Sql};
use crate::script::Who::{Primary, Replica, Sibling};
use crate::statements::ERRANT_TRANSACTION;

/// As a server is that somebody else has started, with a configuration that does not name the plugin.
const WITHOUT_CLONE_PLUGIN: Words =
    both("SET GLOBAL super_read_only = OFF; UNINSTALL PLUGIN clone; SET GLOBAL super_read_only = ON");

/// The copy has the donor's system tables, which are up to date.
const STARTED_WITHOUT_UPGRADE: Words =
    both("! tac /var/log/pacemaker/pacemaker.log | sed '/info: launching/q' | grep 'running mariadb-upgrade'");

/// What the rebuild of an earlier scenario has kept.
pub(super) const FORGET_OLD: Step = Shell(Replica, both("rm -rf /var/lib/mysql/.baton"));

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "rebuild-interrupted",
        story: "a replica's data are replaced, that is killed half-way, and repeated",
        runs: &[
            test(MARIADB, 2),
            release(MYSQL_8_4, 3),
            release(MYSQL_8_0, 2),
            release(DEBIAN_12, 2),
        ],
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
            Shell(Replica, STARTED_WITHOUT_UPGRADE),
            Shell(
                Replica,
                both("rm -r /var/lib/mysql/.baton/old && ! test -e /var/lib/mysql/.baton/new"),
            ),
        ],
    },
    Scenario {
        name: "data-gone",
        story: "the data of a paused replica are deleted, and one command brings them back",
        runs: &[release(MARIADB, 3), release(MYSQL_8_4, 3)],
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
            In(
                Family::MySql,
                &[
                    Baton(Replica, "restart {sibling} --yes"),
                    Sql(
                        Primary,
                        both("SET GLOBAL collation_server = DEFAULT; DROP TABLE app.options"),
                    ),
                ],
            ),
        ],
    },
    Scenario {
        name: "rebuild-unasked",
        story: "somebody writes on a replica, and the cluster is told to mend that by itself",
        runs: &[test(MARIADB, 2), soak(MYSQL_9, 2)],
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
