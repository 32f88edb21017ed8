//! Replicas with transactions that the primary does not have.

use lab::Fault::Kill;
use lab::family::{PerFamily, any_family};

use super::{MARIADB, MYSQL_8_4, RECORD, Scenario, release};
use crate::script::Expect::{Answers, CaughtUp, NewPrimary, NoFailover, PrimaryOn, Prints, Says};
use crate::script::Step::{Baton, CleanUp, Expect, Hit, Pause, Resume, Shell, Sql, Write};
use crate::script::Who::{Primary, Replica, Sibling, Successor};
use crate::statements::ERRANT_TRANSACTION;

const ERRANT_ROWS: PerFamily = any_family("SELECT COUNT(*) FROM app.writes WHERE writer = 4000000000");

/// Until its first monitor after catching up, a former primary takes a local write for one of its old transactions.
pub(super) const REPLICA_HAS_REJOINED: crate::script::Step =
    Expect(Prints(Replica, RECORD, &[any_family(r#""dropped_tail": false"#)]));

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "errant-transaction",
        story: "somebody writes on a replica, which nobody can promote then; and the primary's server is killed",
        runs: &[release(MARIADB, 3), release(MYSQL_8_4, 3)],
        bound: 5,
        script: &[
            REPLICA_HAS_REJOINED,
            Sql(Replica, ERRANT_TRANSACTION),
            Expect(Says(Replica, any_family("does not have"))),
            Expect(Prints(
                Primary,
                "baton switchover {replica} --yes",
                &[
                    any_family("{replica} cannot be promoted"),
                    any_family("Nothing was changed"),
                    any_family("exit status 1"),
                ],
            )),
            Expect(NoFailover(1)),
            Shell(
                Primary,
                any_family(
                    "for _ in $(seq 20); do baton status | grep 'loses nothing: {sibling} takes over' || exit; done",
                ),
            ),
            // Else the last commit may be on that replica alone, which is the next scenario.
            Pause,
            Expect(CaughtUp(Sibling)),
            Hit(Primary, Kill),
            Resume,
            Expect(PrimaryOn(Sibling)),
            Expect(Answers(Sibling, ERRANT_ROWS, "0")),
            CleanUp,
            Baton(Replica, "rebuild {replica} --yes"),
            // Nobody else has that transaction.
            Shell(Replica, any_family("test -d /var/lib/mysql/.baton/old/app")),
        ],
    },
    Scenario {
        // Replication has no way to fetch the one without the other, and what clients were told of counts more.
        name: "errant-replica-has-more",
        story: "the last commits are only on a replica on which somebody wrote, and the primary's server is killed",
        runs: &[release(MARIADB, 3)],
        bound: 8,
        script: &[
            Sql(Replica, ERRANT_TRANSACTION),
            Expect(Says(Replica, any_family("does not have"))),
            Sql(Sibling, any_family("STOP REPLICA IO_THREAD")),
            Write(1),
            Hit(Primary, Kill),
            Expect(NewPrimary),
            Expect(Answers(Successor, ERRANT_ROWS, "1")),
            super::applier::FORGET_CLASH,
        ],
    },
];
