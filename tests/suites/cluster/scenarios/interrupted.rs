//! Long commands are interrupted. A rebuild also loses its source, or has no room.

use lab::Fault::{Kill, PowerOff};
use lab::family::{PerFamily, any_family};

use super::disk::{BACK_TO_OLD_DISK, ONTO_SMALL_DISK};
use super::rebuild::FORGET_OLD;
use super::{MARIADB, MYSQL_9, Scenario, release};
use crate::script::Expect::{APrimary, Healthy, PrimaryOn, Prints};
use crate::script::Step::{self, Baton, CleanUp, Expect, Hit, Shell, Sql};
use crate::script::Who::{Primary, Replica, Sibling};

macro_rules! call {
    ($who:expr, $commands:literal) => {
        Shell($who, any_family(concat!(include_str!("interrupted.sh"), $commands)))
    };
}

/// Begins a rebuild, and waits until a condition holds. It is an error if the rebuild ends before.
macro_rules! rebuild_until {
    ($condition:literal $(, $then:literal)?) => {
        Shell(
            Replica,
            any_family(concat!(
                "cd /var/lib/mysql; : >/tmp/rebuild; while pgrep --full '=/var/lib/mysql/[.]baton|^mbstream'; do sleep 0.1; done; \
                 touch /tmp/begun; arrived() { find .baton/new -size +$1 -newer /tmp/begun 2>/dev/null | grep .; }; \
                 { env --default-signal=INT baton rebuild {replica} --yes --max-rate 40; echo ended with $?; } >/tmp/rebuild 2>&1 & \
                 until kill -0 $!; ended=$?; ",
                $condition,
                "; do [ $ended = 0 ] || { cat /tmp/rebuild; exit 1; }; sleep 0.02; done; ",
                $($then)?
            )
            ),
        )
    };
}

const fn rebuild_says(words: &'static [PerFamily]) -> Step {
    Expect(Prints(Replica, "cat /tmp/rebuild", words))
}

const HAS_FAILED: Step = rebuild_says(&[any_family("its previous data is unchanged"), any_family("ended with 2")]);
const IS_PAUSED: Step = Expect(Prints(Primary, "baton status", &[any_family("{replica}: in standby")]));
const REBUILD: Step = Baton(Replica, "rebuild {replica} --yes");

/// From the sibling, some megabytes come, and then nothing.
const STALL: PerFamily = any_family(
    "nft 'table inet stall { chain in { type filter hook input priority 0; \
     ip saddr {sibling} ip protocol tcp quota over 8 mbytes drop; }; }'",
);

/// A TLS key in the data directory, under a name that only the configuration identifies as a key.
const KEY_IN_DATADIR: PerFamily = any_family(
    "cd /var/lib/mysql && \
     openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=lab -keyout - >identity && chown mysql identity && \
     printf '[mysqld]\\nssl_cert=%s\\nssl_key=%s\\n' $PWD/identity $PWD/identity >$(echo /etc/mysql/m*.conf.d)/zzz-key.cnf",
);
/// Without this privilege, the donor refuses to send a copy.
const REVOKE: PerFamily = PerFamily {
    mariadb: "REVOKE RELOAD ON *.* FROM mysql@localhost",
    mysql: "REVOKE BACKUP_ADMIN ON *.* FROM baton_replica@'%'",
};
const GRANT: PerFamily = PerFamily {
    mariadb: "GRANT RELOAD ON *.* TO mysql@localhost",
    mysql: "GRANT BACKUP_ADMIN ON *.* TO baton_replica@'%'",
};
const DISCARD: Step = Baton(Replica, "rebuild {replica} --from {primary} --yes --discard-old");
const ONLY_KEY_IS_LEFT: Step = Shell(
    Replica,
    any_family(
        "cd /var/lib/mysql && test -s identity && ! find . /var/tmp -name old -o -name 'baton-clone-*' | grep .",
    ),
);

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "restart-interrupted",
        story: "a rolling restart is killed with the replica in standby, and its continuation loses its terminal",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 3,
        script: &[call!(Primary, "finish_restart {replica}"), Expect(PrimaryOn(Replica))],
    },
    Scenario {
        name: "commands-killed-at-each-step",
        story: "a rebuild loses power, and each long command is killed after each of its changes; status leads to their end",
        runs: &[release(MARIADB, 2)],
        bound: 10,
        script: &[
            call!(Replica, "begin_rebuild"),
            Hit(Replica, PowerOff),
            call!(Primary, "finish_rebuild {replica}"),
            CleanUp,
            call!(Replica, "abandon_rebuild"),
            call!(Primary, "dismiss_restart {replica}"),
            call!(Replica, "kill_every_command"),
            call!(Replica, "kill_stop_and_start"),
            Expect(APrimary),
        ],
    },
    Scenario {
        name: "rebuild-source-lost",
        story: "during a rebuild the primary's server is killed, and then the source of the copy loses power",
        runs: &[release(MARIADB, 3)],
        bound: 8,
        script: &[
            Shell(Replica, STALL),
            rebuild_until!("nft list table inet stall | grep 'used 8 mbytes'"),
            Hit(Primary, Kill),
            Expect(PrimaryOn(Sibling)),
            CleanUp,
            Hit(Sibling, PowerOff),
            Shell(Replica, any_family("nft delete table inet stall")),
            HAS_FAILED,
            Expect(APrimary),
            REBUILD,
        ],
    },
    Scenario {
        name: "rebuild-without-room",
        story: "a replica has no room to keep its data, which is deleted only with --discard-old and a working donor",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 3,
        script: &[
            Baton(Replica, "pause {replica} --yes"),
            FORGET_OLD,
            Shell(Replica, any_family("fallocate --length 300M /var/lib/mysql/app/old")),
            Shell(Replica, KEY_IN_DATADIR),
            Shell(Replica, ONTO_SMALL_DISK),
            rebuild_until!("grep ended /tmp/rebuild"),
            rebuild_says(&[any_family("--discard-old"), any_family("ended with 1")]),
            Sql(Primary, REVOKE),
            Expect(Prints(
                Replica,
                "baton rebuild {replica} --from {primary} --yes --discard-old",
                &[
                    PerFamily {
                        mariadb: "missing required privilege RELOAD",
                        mysql: "BACKUP_ADMIN",
                    },
                    any_family("exit status 2"),
                ],
            )),
            Shell(Replica, any_family("test -e /var/lib/mysql/app/old")),
            Sql(Primary, GRANT),
            DISCARD,
            ONLY_KEY_IS_LEFT,
            CleanUp,
            Baton(Replica, "pause {replica} --yes"),
            Shell(Replica, BACK_TO_OLD_DISK),
            DISCARD,
            ONLY_KEY_IS_LEFT,
            Shell(Replica, any_family("rm /etc/mysql/m*.conf.d/zzz-key.cnf")),
            Baton(Replica, "restart {replica} --yes"),
        ],
    },
    Scenario {
        name: "rebuild-interrupted-at-each-stage",
        story: "a throttled rebuild is interrupted at each of its stages, and repeated",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 10,
        script: &[
            // In no binary log: only a copy brings it to the replica.
            Shell(Primary, any_family("bash /root/fill.sh 300")),
            rebuild_until!("crm_standby --query | grep =on", "pkill -INT --exact baton"),
            IS_PAUSED,
            rebuild_until!("arrived 40M", "pkill -INT --exact baton"),
            IS_PAUSED,
            // MySQL connects again, and goes on.
            rebuild_until!("arrived 40M", "ss --kill --tcp '( sport = 4444 or dport = 3306 )'"),
            rebuild_says(&[PerFamily {
                mariadb: "was interrupted after",
                mysql: "ended with 0",
            }]),
            // All has arrived: MariaDB makes it consistent, MySQL starts on it once.
            rebuild_until!(
                "pgrep --exact mariadb-backup --euid mysql || test -e .baton/arriving",
                "pkill -KILL --exact baton"
            ),
            IS_PAUSED,
            rebuild_until!("grep 'Starting the server' /tmp/rebuild", "pkill -KILL --exact baton"),
            Expect(Healthy),
            rebuild_until!("arrived 40M"),
            Hit(Replica, PowerOff),
            Expect(Prints(Replica, "baton status", &[any_family("{replica}: in standby")])),
            CleanUp,
            rebuild_until!("arrived 40M"),
            Hit(Primary, Kill),
            HAS_FAILED,
            Expect(PrimaryOn(Primary)),
            REBUILD,
            Sql(Primary, any_family("DROP TABLE app.large")),
            FORGET_OLD,
        ],
    },
];
