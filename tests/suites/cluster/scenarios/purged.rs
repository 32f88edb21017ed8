//! What a replica needs is gone everywhere else.

use lab::Fault::PowerOff;
use lab::family::{PerFamily, any_family};

use super::healing::LAST_REPAIR;
use super::{KEEP_REPLICA_AWAY, LET_REPLICA_COME, MARIADB, MYSQL_8_4, Scenario, release};
use crate::script::Expect::{Healthy, Prints};
use crate::script::Step::{self, CleanUp, Expect, Hit, Shell, Sql, Write};
use crate::script::Who::{self, Primary, Replica, Sibling};

/// A log that is being sent to somebody cannot be purged: with a new one, and something in it, nobody needs the old.
const fn new_log(who: Who) -> Step {
    Sql(who, any_family("FLUSH NO_WRITE_TO_BINLOG BINARY LOGS"))
}

const fn purge(who: Who) -> Step {
    Sql(who, any_family("PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY"))
}

const AWAIT_COPY: PerFamily = any_family(
    "touch /tmp/begun && timeout {timeout} sh -c 'until find /var/lib/mysql/.baton/new -newer /tmp/begun | grep .; do sleep 0.02; done' 2>/dev/null",
);

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "binary-logs-purged",
    story: "a replica comes back after the others have purged what it needs, and rebuilds itself despite two interruptions",
    runs: &[release(MARIADB, 3), release(MYSQL_8_4, 3)],
    bound: 3,
    script: &[
        KEEP_REPLICA_AWAY,
        Write(1),
        new_log(Primary),
        new_log(Sibling),
        Write(1),
        purge(Primary),
        purge(Sibling),
        LET_REPLICA_COME,
        CleanUp,
        Shell(Replica, AWAIT_COPY),
        Shell(Replica, any_family("systemctl kill --signal KILL baton-maintenance")),
        Shell(Replica, AWAIT_COPY),
        Hit(Replica, PowerOff),
        Expect(Healthy),
        Expect(Prints(
            Replica,
            LAST_REPAIR,
            &[any_family("{replica} rebuilt"), any_family("purged binary logs")],
        )),
    ],
}];
