//! Statements and commands of the scenarios, in the words of each server family.

use lab::family::{PerFamily, any_family};

/// On a replica, a row that its primary does not have, and that no other server gets.
pub(crate) const ROW_OF_ITS_OWN: PerFamily = PerFamily {
    mariadb: "SET sql_log_bin = 0; INSERT INTO app.writes VALUES (4000000000, 1)",
    mysql: "SET GLOBAL super_read_only = OFF; SET sql_log_bin = 0; INSERT INTO app.writes VALUES (4000000000, 1); \
            SET GLOBAL super_read_only = ON",
};
pub(crate) const NO_ROW_OF_ITS_OWN: PerFamily = PerFamily {
    mariadb: "SET sql_log_bin = 0; DELETE FROM app.writes WHERE writer = 4000000000",
    mysql: "SET GLOBAL super_read_only = OFF; SET sql_log_bin = 0; DELETE FROM app.writes WHERE writer = 4000000000; \
            SET GLOBAL super_read_only = ON",
};
/// On a replica, a transaction that its primary does not have and that does not stop replication.
pub(crate) const ERRANT_TRANSACTION: PerFamily = PerFamily {
    mariadb: "SET SESSION gtid_domain_id = 9; INSERT INTO app.writes VALUES (4000000000, 2)",
    mysql: "SET GLOBAL super_read_only = OFF; INSERT INTO app.writes VALUES (4000000000, 2); \
            SET GLOBAL super_read_only = ON",
};
/// Settings that would open a server at its next start.
pub(crate) const OPEN_AT_BOOT: PerFamily = PerFamily {
    mariadb: "printf '%s\n' '[mariadbd]' read_only=OFF event_scheduler=ON rpl_semi_sync_master_enabled=ON \
              >/etc/mysql/mariadb.conf.d/99-open.cnf",
    mysql: "mysql --execute 'SET PERSIST_ONLY super_read_only = OFF; SET PERSIST_ONLY read_only = OFF; \
            SET PERSIST_ONLY offline_mode = ON; SET PERSIST_ONLY event_scheduler = ON'",
};
pub(crate) const FORGET_OPEN_AT_BOOT: PerFamily = PerFamily {
    mariadb: "rm /etc/mysql/mariadb.conf.d/99-open.cnf",
    mysql: "mysql --execute 'RESET PERSIST IF EXISTS super_read_only; RESET PERSIST IF EXISTS read_only; \
            RESET PERSIST IF EXISTS offline_mode; RESET PERSIST IF EXISTS event_scheduler'",
};
/// The server is killed and started at once, as a supervisor of its own would do it: as its configuration says. Pacemaker
/// hears of it once it answers: on a busy machine another node would be primary before that.
pub(crate) const RESTART_OPEN: PerFamily = PerFamily {
    mariadb: "pkill -STOP pacemaker-execd; pkill -KILL --exact mariadbd; (setsid mariadbd --user=mysql \
              --log-error=/var/log/mysql/error.log >/dev/null 2>&1 &); \
              until mariadb --execute 'DO 1' 2>/dev/null; do sleep 0.1; done; pkill -CONT pacemaker-execd",
    mysql: "pkill -STOP pacemaker-execd; pkill -KILL --exact mysqld; (setsid mysqld --user=mysql >/dev/null 2>&1 &); \
            until mysql --execute 'DO 1' 2>/dev/null; do sleep 0.1; done; pkill -CONT pacemaker-execd",
};
/// A server that was killed is started again, as its configuration says.
pub(crate) const RESTART_WRITABLE: PerFamily = PerFamily {
    mariadb: "pidwait --exact mariadbd; setsid --fork mariadbd --user=mysql \
              --log-error=/var/log/mysql/error.log >/dev/null 2>&1; \
              until mariadb --execute 'DO 1' 2>/dev/null; do sleep 0.1; done",
    mysql: "pidwait --exact mysqld; setsid --fork mysqld --user=mysql >/dev/null 2>&1; \
            until mysql --execute 'DO 1' 2>/dev/null; do sleep 0.1; done",
};
/// Like `RESTART_OPEN`, closed; MariaDB's drops what no replica confirmed, and may drop the last thing that one did.
pub(crate) const RESTART_CLOSED: PerFamily = PerFamily {
    mariadb: "pkill -STOP pacemaker-execd; pkill -KILL --exact mariadbd; (setsid mariadbd --user=mysql \
              --log-error=/var/log/mysql/error.log --read-only \
              --init-rpl-role=SLAVE >/dev/null 2>&1 &); \
              until mariadb --execute 'DO 1' 2>/dev/null; do sleep 0.1; done; pkill -CONT pacemaker-execd",
    mysql: "pkill -STOP pacemaker-execd; pkill -KILL --exact mysqld; \
            (setsid mysqld --user=mysql --super-read-only=ON >/dev/null 2>&1 &); \
            until mysql --execute 'DO 1' 2>/dev/null; do sleep 0.1; done; pkill -CONT pacemaker-execd",
};

/// The server is stopped and started as an upgrade of its package does it, by somebody who knows that it is a replica.
pub(crate) const RESTART_IN_ORDER: PerFamily = PerFamily {
    mariadb: "mariadb-admin shutdown; (setsid mariadbd --user=mysql \
              --log-error=/var/log/mysql/error.log --read-only >/dev/null 2>&1 &)",
    mysql: "mysqladmin shutdown; (setsid mysqld --user=mysql --super-read-only=ON >/dev/null 2>&1 &)",
};
/// For a moment a replica executes nothing of what it receives, and nothing about replication looks wrong.
pub(crate) const HOLD_APPLIER: PerFamily = PerFamily {
    mariadb: "(setsid mariadb --execute 'LOCK TABLES app.writes READ; SELECT SLEEP(5)' >/dev/null 2>&1 &)",
    mysql: "(setsid mysql --execute 'LOCK TABLES app.writes READ; SELECT SLEEP(5)' >/dev/null 2>&1 &)",
};
/// Statements, as somebody on the node gives them to the client.
macro_rules! typed {
    ($statements:literal) => {
        lab::family::PerFamily {
            mariadb: concat!("timeout 20 mariadb --execute \"", $statements, "\""),
            mysql: concat!("timeout 20 mysql --execute \"", $statements, "\""),
        }
    };
}
pub(crate) use typed;

/// Somebody restarts replication. It stops once the transaction is over that is being executed, and he does not wait for that.
pub(crate) const RESTART_REPLICATION: PerFamily = PerFamily {
    mariadb: "(setsid mariadb --execute 'STOP REPLICA; START REPLICA' >/dev/null 2>&1 &)",
    mysql: "(setsid mysql --execute 'STOP REPLICA; START REPLICA' >/dev/null 2>&1 &)",
};

/// All replicas lose their connection to this primary.
pub(crate) const END_REPLICATION: PerFamily = PerFamily {
    mariadb: "mariadb --skip-column-names --execute \"SELECT CONCAT('KILL ', ID, ';') FROM information_schema.PROCESSLIST \
              WHERE COMMAND LIKE 'Binlog Dump%'\" | mariadb",
    mysql: "mysql --skip-column-names --execute \"SELECT CONCAT('KILL ', ID, ';') FROM information_schema.PROCESSLIST \
            WHERE COMMAND LIKE 'Binlog Dump%'\" | mysql",
};

/// A table without a key, and a change of all its rows: the primary reads it once, a replica once for each row. MySQL's
/// does so for each event, and wide rows have one for each.
pub(crate) const LONG_TO_EXECUTE: [PerFamily; 2] = [
    PerFamily {
        mariadb: "CREATE TABLE app.long_to_execute AS SELECT ROW_NUMBER() OVER () AS number, 0 AS changed FROM \
                  (SELECT 1 FROM information_schema.COLUMNS a, information_schema.COLUMNS b LIMIT 4500) AS many",
        mysql: "CREATE TABLE app.long_to_execute AS SELECT ROW_NUMBER() OVER () AS number, 0 AS changed, \
                REPEAT('x', 4000) AS wide FROM \
                (SELECT 1 FROM information_schema.COLUMNS a, information_schema.COLUMNS b LIMIT 1300) AS many",
    },
    any_family("UPDATE app.long_to_execute SET changed = 1"),
];

/// The server's data are offered to another node.
pub(crate) const GIVE_COPY: PerFamily =
    any_family("(setsid sh -c 'bash /root/seed.sh | socat -u - TCP-LISTEN:4444,reuseaddr' >/dev/null 2>&1 &)");
/// They take the place of what is there. The file with their position is named as MariaDB's backups name it.
macro_rules! take_copy {
    ($then:literal) => {
        concat!(
            "find /var/lib/mysql -mindepth 1 -delete; \
             socat -u TCP:{primary}:4444,retry=100,interval=0.2 - | tar --extract --directory /var/lib/mysql && ",
            $then,
            "chown --recursive mysql:mysql /var/lib/mysql"
        )
    };
}
pub(crate) const COPY_WITH_POSITION: PerFamily = any_family(take_copy!(""));
/// Nothing shows that this is a backup, so it is confirmed in the way that the agent asks for.
pub(crate) const COPY_WITHOUT_POSITION: PerFamily = any_family(take_copy!(
    "rm --force /var/lib/mysql/mariadb_backup_* /var/lib/mysql/xtrabackup_* /var/lib/baton/db/stopped-files.json && "
));
