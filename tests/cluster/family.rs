//! What differs between the families of servers: programs, statements, columns. The lab's flavour decides which one runs.
//!
//! No other file of these tests spells a word that only one family knows.

use mysql::Row;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Family {
    MariaDb,
    MySql,
}

/// Statements, separated by semicolons, or a command, in the words of each family.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Words {
    pub(crate) mariadb: &'static str,
    pub(crate) mysql: &'static str,
}

impl Words {
    pub(crate) fn of(self, family: Family) -> &'static str {
        match family {
            Family::MariaDb => self.mariadb,
            Family::MySql => self.mysql,
        }
    }
}

/// Words that both families understand.
pub(crate) const fn both(words: &'static str) -> Words {
    Words {
        mariadb: words,
        mysql: words,
    }
}

/// 1 on a server that is as closed as its family can be, for some administrators too.
pub(crate) const CLOSED: Words = Words {
    mariadb: "SELECT @@GLOBAL.read_only",
    mysql: "SELECT @@GLOBAL.super_read_only",
};
/// Everything executed: equal text, but for the order of its parts, means equal contents.
pub(crate) const POSITION: Words = Words {
    mariadb: "SELECT @@GLOBAL.gtid_current_pos",
    mysql: "SELECT @@GLOBAL.gtid_executed",
};
/// 1 on a primary whose commits wait for a replica.
pub(crate) const WAITS: Words = Words {
    mariadb: "SELECT @@GLOBAL.rpl_semi_sync_master_enabled",
    mysql: "SELECT @@GLOBAL.rpl_semi_sync_source_enabled",
};
/// How many replicas acknowledge.
pub(crate) const ACKNOWLEDGING: Words = Words {
    mariadb: "SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS \
              WHERE VARIABLE_NAME = 'Rpl_semi_sync_master_clients'",
    mysql: "SELECT VARIABLE_VALUE FROM performance_schema.global_status \
            WHERE VARIABLE_NAME = 'Rpl_semi_sync_source_clients'",
};

/// On a replica, a row that its primary does not have, and that no other server gets.
pub(crate) const ROW_OF_ITS_OWN: Words = Words {
    mariadb: "SET sql_log_bin = 0; INSERT INTO app.writes VALUES (4000000000, 1)",
    mysql: "SET GLOBAL super_read_only = OFF; SET sql_log_bin = 0; INSERT INTO app.writes VALUES (4000000000, 1); \
            SET GLOBAL super_read_only = ON",
};
pub(crate) const NO_ROW_OF_ITS_OWN: Words = Words {
    mariadb: "SET sql_log_bin = 0; DELETE FROM app.writes WHERE writer = 4000000000",
    mysql: "SET GLOBAL super_read_only = OFF; SET sql_log_bin = 0; DELETE FROM app.writes WHERE writer = 4000000000; \
            SET GLOBAL super_read_only = ON",
};
/// On a replica, a transaction that its primary does not have and that does not stop replication.
pub(crate) const ERRANT_TRANSACTION: Words = Words {
    mariadb: "SET SESSION gtid_domain_id = 9; INSERT INTO app.writes VALUES (4000000000, 2)",
    mysql: "SET GLOBAL super_read_only = OFF; INSERT INTO app.writes VALUES (4000000000, 2); \
            SET GLOBAL super_read_only = ON",
};
/// What the cluster says of a replica on which a transaction without data was made by hand. MariaDB numbers it like
/// the primary's next one, which then cannot be executed; in MySQL it is one more that the primary does not have.
pub(crate) const SAID_OF_FLUSHED: Words = Words {
    mariadb: "the replica cannot apply a transaction: error 1950",
    mysql: "does not have",
};
/// Settings that would open a server at its next start.
pub(crate) const OPEN_AT_BOOT: Words = Words {
    mariadb: "printf '%s\n' '[mariadbd]' read_only=OFF event_scheduler=ON rpl_semi_sync_master_enabled=ON \
              >/etc/mysql/mariadb.conf.d/99-open.cnf",
    mysql: "mysql --execute 'SET PERSIST_ONLY super_read_only = OFF; SET PERSIST_ONLY read_only = OFF; \
            SET PERSIST_ONLY offline_mode = ON; SET PERSIST_ONLY event_scheduler = ON'",
};
pub(crate) const FORGET_OPEN_AT_BOOT: Words = Words {
    mariadb: "rm /etc/mysql/mariadb.conf.d/99-open.cnf",
    mysql: "mysql --execute 'RESET PERSIST IF EXISTS super_read_only; RESET PERSIST IF EXISTS read_only; \
            RESET PERSIST IF EXISTS offline_mode; RESET PERSIST IF EXISTS event_scheduler'",
};
/// The server is killed and started at once, as a supervisor of its own would do it: as its configuration says. Pacemaker
/// hears of it once it answers: on a busy machine another node would be primary before that.
pub(crate) const RESTART_OPEN: Words = Words {
    mariadb: "pkill -STOP pacemaker-execd; pkill -KILL --exact mariadbd; (setsid mariadbd --user=mysql >/dev/null 2>&1 &); \
              until mariadb --execute 'DO 1' 2>/dev/null; do sleep 0.1; done; pkill -CONT pacemaker-execd",
    mysql: "pkill -STOP pacemaker-execd; pkill -KILL --exact mysqld; (setsid mysqld --user=mysql >/dev/null 2>&1 &); \
            until mysql --execute 'DO 1' 2>/dev/null; do sleep 0.1; done; pkill -CONT pacemaker-execd",
};
/// A server that was killed is started again, as its configuration says.
pub(crate) const RESTART_WRITABLE: Words = Words {
    mariadb: "pidwait --exact mariadbd; setsid --fork mariadbd --user=mysql >/dev/null 2>&1; \
              until mariadb --execute 'DO 1' 2>/dev/null; do sleep 0.1; done",
    mysql: "pidwait --exact mysqld; setsid --fork mysqld --user=mysql >/dev/null 2>&1; \
            until mysql --execute 'DO 1' 2>/dev/null; do sleep 0.1; done",
};
/// Like `RESTART_OPEN`, closed; MariaDB's drops what no replica confirmed, and may drop the last thing that one did.
pub(crate) const RESTART_CLOSED: Words = Words {
    mariadb: "pkill -STOP pacemaker-execd; pkill -KILL --exact mariadbd; (setsid mariadbd --user=mysql --read-only \
              --init-rpl-role=SLAVE >/dev/null 2>&1 &); \
              until mariadb --execute 'DO 1' 2>/dev/null; do sleep 0.1; done; pkill -CONT pacemaker-execd",
    mysql: "pkill -STOP pacemaker-execd; pkill -KILL --exact mysqld; \
            (setsid mysqld --user=mysql --super-read-only=ON >/dev/null 2>&1 &); \
            until mysql --execute 'DO 1' 2>/dev/null; do sleep 0.1; done; pkill -CONT pacemaker-execd",
};

/// The server is stopped and started as an upgrade of its package does it, by somebody who knows that it is a replica.
pub(crate) const RESTART_IN_ORDER: Words = Words {
    mariadb: "mariadb-admin shutdown; (setsid mariadbd --user=mysql --read-only >/dev/null 2>&1 &)",
    mysql: "mysqladmin shutdown; (setsid mysqld --user=mysql --super-read-only=ON >/dev/null 2>&1 &)",
};
/// For a moment a replica executes nothing of what it receives, and nothing about replication looks wrong.
pub(crate) const HOLD_APPLIER: Words = Words {
    mariadb: "(setsid mariadb --execute 'LOCK TABLES app.writes READ; SELECT SLEEP(5)' >/dev/null 2>&1 &)",
    mysql: "(setsid mysql --execute 'LOCK TABLES app.writes READ; SELECT SLEEP(5)' >/dev/null 2>&1 &)",
};
/// Statements, as somebody on the node gives them to the client.
macro_rules! typed {
    ($statements:literal) => {
        $crate::family::Words {
            mariadb: concat!("timeout 20 mariadb --execute \"", $statements, "\""),
            mysql: concat!("timeout 20 mysql --execute \"", $statements, "\""),
        }
    };
}
pub(crate) use typed;

/// Somebody restarts replication. It stops once the transaction is over that is being executed, and he does not wait for that.
pub(crate) const RESTART_REPLICATION: Words = Words {
    mariadb: "(setsid mariadb --execute 'STOP REPLICA; START REPLICA' >/dev/null 2>&1 &)",
    mysql: "(setsid mysql --execute 'STOP REPLICA; START REPLICA' >/dev/null 2>&1 &)",
};

/// All replicas lose their connection to this primary.
pub(crate) const END_REPLICATION: Words = Words {
    mariadb: "mariadb --skip-column-names --execute \"SELECT CONCAT('KILL ', ID, ';') FROM information_schema.PROCESSLIST \
              WHERE COMMAND LIKE 'Binlog Dump%'\" | mariadb",
    mysql: "mysql --skip-column-names --execute \"SELECT CONCAT('KILL ', ID, ';') FROM information_schema.PROCESSLIST \
            WHERE COMMAND LIKE 'Binlog Dump%'\" | mysql",
};

/// A table without a key, and a change of all its rows: the primary reads it once, a replica once for each row. MySQL's
/// does so for each event, and wide rows have one for each.
pub(crate) const LONG_TO_EXECUTE: [Words; 2] = [
    Words {
        mariadb: "CREATE TABLE app.long_to_execute AS SELECT ROW_NUMBER() OVER () AS number, 0 AS changed FROM \
                  (SELECT 1 FROM information_schema.COLUMNS a, information_schema.COLUMNS b LIMIT 4500) AS many",
        mysql: "CREATE TABLE app.long_to_execute AS SELECT ROW_NUMBER() OVER () AS number, 0 AS changed, \
                REPEAT('x', 4000) AS wide FROM \
                (SELECT 1 FROM information_schema.COLUMNS a, information_schema.COLUMNS b LIMIT 1300) AS many",
    },
    both("UPDATE app.long_to_execute SET changed = 1"),
];

/// The server's data are offered to another node.
pub(crate) const GIVE_COPY: Words =
    both("(setsid sh -c '/opt/baton-lab/provision/seed.sh | socat -u - TCP-LISTEN:4444,reuseaddr' >/dev/null 2>&1 &)");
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
pub(crate) const COPY_WITH_POSITION: Words = both(take_copy!(""));
pub(crate) const COPY_WITHOUT_POSITION: Words = both(take_copy!(
    "rm --force /var/lib/mysql/mariadb_backup_* /var/lib/mysql/xtrabackup_* && "
));

/// What a replica says of its replication.
pub(crate) struct Replication {
    pub(crate) source: String,
    pub(crate) receiver: String,
    pub(crate) applier: String,
}

impl Family {
    /// The command line client, as an administrator's, through the local socket.
    pub(crate) fn client(self) -> &'static str {
        match self {
            Family::MariaDb => "mariadb",
            Family::MySql => "mysql",
        }
    }

    /// Waits for a moment until all of that is executed; 0 when it is.
    pub(crate) fn wait_for(self, position: &str) -> String {
        match self {
            Family::MariaDb => format!("SELECT MASTER_GTID_WAIT('{position}', 1)"),
            Family::MySql => format!("SELECT WAIT_FOR_EXECUTED_GTID_SET('{position}', 1)"),
        }
    }

    /// Reads a row of `SHOW REPLICA STATUS`.
    pub(crate) fn replication(self, row: &Row) -> Replication {
        let [source, receiver, applier] = match self {
            Family::MariaDb => ["Master_Host", "Slave_IO_Running", "Slave_SQL_Running"],
            Family::MySql => ["Source_Host", "Replica_IO_Running", "Replica_SQL_Running"],
        };
        let text = |column: &str| row.get::<String, _>(column).unwrap_or_default();
        Replication {
            source: text(source),
            receiver: text(receiver),
            applier: text(applier),
        }
    }
}
