//! The primary's disk is full, hangs, or takes no more writes.
//!
//! A disk that hangs or is read-only is what the server's system calls make of it: a real one that hangs would keep a
//! container from being switched off, and containers cannot have one that turns read-only under a running server.

use lab::family::{Family, PerFamily, any_family};

use super::{KEEP_REPLICA_AWAY, LET_REPLICA_COME, MARIADB, MYSQL_8_4, MYSQL_9, Scenario, release};
use crate::script::Expect::{Healthy, NewPrimary, PrimaryOn, Prints, Says};
use crate::script::Step::{
    self, Baton, CleanUp, Cluster, Expect, In, Measure, Move, Pause, Resume, Shell, Steps, Write,
};
use crate::script::Who::{Primary, Replica};

/// The data, on a disk in memory with little room left.
pub(super) const ONTO_SMALL_DISK: PerFamily = any_family(
    "size=$(($(du --summarize --block-size=1M /var/lib/mysql | cut --fields=1) + 40)) && \
     mount -t tmpfs -o size=${size}m,mode=755,uid=mysql,gid=mysql tmpfs /mnt && \
     cp --archive /var/lib/mysql/. /mnt/ && mount --bind /mnt /var/lib/mysql",
);
/// Room for what the clients write before the fault.
pub(super) const ENLARGE_DISK: PerFamily =
    any_family("mount -o remount,size=$(($(df --block-size=1M --output=size /mnt | tail -1) + 400))m /mnt");
const FILL_DISK: PerFamily = any_family("cat /dev/zero >/var/lib/mysql/filler || test -s /var/lib/mysql/filler");
/// The local disk begins to fill only after the login, which can take seconds. If one disk had room for that long, it would get the
/// primary role.
const FILL_BOTH_DISKS: PerFamily = any_family(
    "ssh {primary} 'echo connected; cat /dev/zero >/var/lib/mysql/filler' | \
     { read -r line; cat /dev/zero >/var/lib/mysql/filler; cat; }",
);
const MAKE_ROOM: PerFamily = any_family("rm /var/lib/mysql/filler");
/// What was there before comes back, and is behind.
pub(super) const BACK_TO_OLD_DISK: PerFamily = any_family("umount --lazy /var/lib/mysql && umount --lazy /mnt");

const DISK_HANGS: PerFamily = any_family(
    "(setsid strace -f -p $(pgrep --exact 'mariadbd|mysqld') -o /dev/null -e trace=fsync,fdatasync \
     -e inject=fsync,fdatasync:delay_enter=60s >/dev/null 2>&1 &)",
);
const DISK_READ_ONLY: PerFamily = any_family(
    "(setsid strace -f -p $(pgrep --exact 'mariadbd|mysqld') -o /dev/null \
     -e trace=fsync,fdatasync,pwrite64,write,ftruncate,fallocate \
     -e inject=fsync,fdatasync,pwrite64,write,ftruncate,fallocate:error=EROFS >/dev/null 2>&1 &)",
);

const NOTE_SERVER: PerFamily = any_family("pgrep --exact 'mariadbd|mysqld' >/tmp/server.pid");
const SERVES_READS: PerFamily = any_family(
    "kill -0 $(cat /tmp/server.pid) && timeout 10 $(command -v mariadb || command -v mysql) -e 'SHOW TABLES FROM app'",
);
const FEW_QUERIES_HANG: PerFamily = any_family(
    "$(command -v mariadb || command -v mysql) -e 'SHOW PROCESSLIST' >/tmp/sessions && test $(grep -c STATUS /tmp/sessions) -le 10",
);
/// Ends with the replica as primary.
const BOTH_ONTO_SMALL_DISKS: Step = Steps(&[
    Baton(Replica, "standby {replica} --yes"),
    Shell(Replica, ONTO_SMALL_DISK),
    Expect(Prints(
        Replica,
        "baton doctor",
        &[any_family("no room for an automatic rebuild")],
    )),
    Shell(Replica, ENLARGE_DISK),
    Baton(Replica, "unstandby {replica}"),
    Expect(Healthy),
    Baton(Primary, "standby {primary} --yes"),
    Expect(PrimaryOn(Replica)),
    Shell(Primary, ONTO_SMALL_DISK),
    Shell(Primary, ENLARGE_DISK),
    Baton(Primary, "unstandby {primary}"),
    Expect(Healthy),
]);
const KEEP_OLD_DATA: PerFamily =
    any_family("cd /var/lib/mysql && install -d -o mysql .baton .baton/automatic .baton/old");
const DELETE_OLD_DATA: PerFamily = any_family("rm -rf /var/lib/mysql/.baton /var/lib/mysql/*.kept-*");

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "disk-full",
        story: "the primary's disk is full",
        runs: &[release(MARIADB, 3), release(MYSQL_8_4, 3)],
        bound: 12,
        script: &[
            // baton would make room by deleting what an earlier scenario's rebuild has kept.
            Shell(Replica, DELETE_OLD_DATA),
            KEEP_REPLICA_AWAY,
            Shell(Replica, ONTO_SMALL_DISK),
            Shell(Replica, ENLARGE_DISK),
            LET_REPLICA_COME,
            Expect(Healthy),
            Move(Replica),
            Expect(PrimaryOn(Replica)),
            Cluster("crm_resource --clear --resource db-clone"),
            Write(1),
            Measure,
            Shell(Replica, FILL_DISK),
            Expect(NewPrimary),
            CleanUp,
            Shell(Replica, MAKE_ROOM),
            KEEP_REPLICA_AWAY,
            Shell(Replica, BACK_TO_OLD_DISK),
            LET_REPLICA_COME,
            // The old disk is like a restored backup, and MySQL would skip the transactions that it wrote since.
            In(
                Family::MySql,
                &[
                    Expect(Says(Replica, any_family("lacks transactions that originated on it"))),
                    Baton(Replica, "rebuild {replica} --yes"),
                ],
            ),
        ],
    },
    Scenario {
        name: "both-disks-full",
        story: "both disks fill together: the servers keep serving reads, and commits continue once there is space",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 3,
        script: &[
            CleanUp,
            Shell(Primary, DELETE_OLD_DATA),
            Shell(Replica, DELETE_OLD_DATA),
            BOTH_ONTO_SMALL_DISKS,
            Shell(Replica, KEEP_OLD_DATA),
            Shell(Primary, NOTE_SERVER),
            Shell(Replica, NOTE_SERVER),
            Shell(Replica, FILL_BOTH_DISKS),
            // Each write that times out leaves a blocked session. Like a pool, the clients stop short of max_connections.
            Write(4),
            Pause,
            Write(26),
            Shell(Primary, SERVES_READS),
            Shell(Replica, SERVES_READS),
            Expect(Prints(
                Primary,
                "baton status",
                &[
                    any_family("commits are blocked"),
                    any_family("kept in /var/lib/mysql/.baton/old"),
                    any_family("exit status 2"),
                ],
            )),
            Shell(Replica, FEW_QUERIES_HANG),
            Shell(Replica, any_family("! test -e /var/lib/mysql/.baton/automatic")),
            Shell(Replica, MAKE_ROOM),
            Shell(Primary, MAKE_ROOM),
            Resume,
            Expect(PrimaryOn(Replica)),
            Expect(Healthy),
            Baton(Primary, "standby {primary} --yes"),
            Shell(Primary, BACK_TO_OLD_DISK),
            Baton(Primary, "rebuild {primary} --yes --discard-old"),
            Expect(Healthy),
            Baton(Replica, "standby {replica} --yes"),
            Expect(PrimaryOn(Primary)),
            Shell(Replica, BACK_TO_OLD_DISK),
            Baton(Replica, "rebuild {replica} --yes --discard-old"),
        ],
    },
    Scenario {
        // Nothing can end a server that waits for its disk: its node is fenced.
        name: "disk-hangs",
        story: "the primary's disk does not answer any more",
        runs: &[release(MARIADB, 3)],
        bound: 40,
        script: &[Shell(Primary, DISK_HANGS), Expect(NewPrimary)],
    },
    Scenario {
        name: "disk-read-only",
        story: "the primary's disk takes no writes any more",
        runs: &[release(MARIADB, 3)],
        bound: 10,
        script: &[Shell(Primary, DISK_READ_ONLY), Expect(NewPrimary)],
    },
];
