//! The families of database servers: how one is set up for a test, and what it calls things. One table for each.
//!
//! A test says what it means by the names of these fields. Only a test of what one family alone does, which is in a
//! program for that family, spells its words.

use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;

use super::{find, program, run};

pub struct Family {
    /// The server program, and the Debian package that has it.
    pub program: &'static str,
    pub package: &'static str,
    /// The group in its configuration file, and the settings of every test's server.
    pub group: &'static str,
    pub settings: &'static str,
    /// Settings that ask for the opposite of a closed server.
    pub open_settings: &'static str,
    /// What makes system tables: the program, its options, and the option that names a file with statements.
    pub installer: (&'static str, &'static [&'static str], &'static str),
    /// Statements in that file that only this family knows.
    pub grants: &'static str,
    /// Exactly what docs/manual-setup.md lists for an `admin_user`, and for the `replication_user`.
    pub administrator: &'static [&'static str],
    pub replication: &'static str,
    /// A part of the data directory without which no server starts.
    pub system_tables: &'static str,

    pub stop_receiver: &'static str,
    pub start_receiver: &'static str,
    pub stop_applier: &'static str,
    pub start_applier: &'static str,
    pub replica_status: &'static str,
    /// Columns of the replica's status.
    pub source: &'static str,
    pub receiver: &'static str,
    pub applier: &'static str,
    pub received: &'static str,

    /// What a server has in its binary log.
    pub position: &'static str,
    /// The function that waits for a position.
    pub wait: &'static str,
    /// What a server has beyond the position of another one, `{}`.
    pub beyond: &'static str,

    /// Whether crash recovery always commits what was written to the binary log and nobody confirmed.
    pub recovery_commits: bool,
    /// Whether clients that wait for an acknowledgement are told OK when the server is shut down.
    pub shutdown_confirms: bool,
    /// Whether a prepared transaction can be committed on a read-only server.
    pub commits_prepared_when_closed: bool,

    /// Lets an administrator write to a server that is read-only, and forbids it again.
    pub unbind_root: &'static [&'static str],
    pub bind_root: &'static [&'static str],
    pub arm_semi_sync: &'static [&'static str],
    pub semi_sync_enabled: &'static str,
    /// The variable that says after how many seconds a receiver gives up.
    pub net_timeout: &'static str,
    /// The variable by which a replica acknowledges, and the status variable that counts such replicas.
    pub acknowledge: &'static str,
    pub clients: &'static str,
    /// The status variable that shows whether a replica's current connection is semi-synchronous.
    pub sends_acks: &'static str,
    /// The status variable that counts commits which wait for an acknowledgement.
    pub waiting: &'static str,
    /// The command, as the process list names it, that sends the binary log to a replica.
    pub dump: &'static str,
    /// A table of the sessions that can be read whatever text their statements have.
    pub process_list: &'static str,
    /// The locks that a backup takes.
    pub backup_locks: &'static [&'static str],
    /// What the monitor of a primary without replicas says meanwhile.
    pub during_backup: &'static str,
    /// Makes an applier that is stopped leave out a table.
    pub leave_out: &'static str,
    /// The variable by which the applier replaces rows that are in its way, and ignores missing ones: IDEMPOTENT.
    pub exec_mode: &'static str,
    /// On a stopped replica: forgets what it has executed, all but the transactions up to `{}` of n1.
    pub position_by_hand: &'static [&'static str],
    /// Whether the applier can be told to leave out a transaction.
    pub skips: bool,
    /// The error with which a replica stops at a row that somebody inserted there before, in the binary log too.
    pub stops_after_logged_write: &'static str,
    /// A statement after which nothing can be proven of a server, and the setting that it changes.
    pub unprovable: (&'static str, &'static str),
}

const OWN_TABLES: &str = "GRANT CREATE, DROP, SELECT, INSERT, UPDATE, DELETE ON baton.* TO baton@localhost;";

const MARIADB: Family = Family {
    program: "mariadbd",
    package: "mariadb-server",
    group: "mariadbd",
    settings: "innodb_log_file_size=8M\nperformance_schema=0\nlog_slave_updates=1\ngtid_strict_mode=1\n\
        binlog_format=ROW\nslave_net_timeout=4\nslave_parallel_threads=16\n",
    open_settings: "read_only=0\nrpl_semi_sync_master_enabled=1\nskip_slave_start=0\n",
    installer: (
        "mariadb-install-db",
        &["--skip-test-db", "--skip-log-bin"],
        "--extra-file",
    ),
    grants: "",
    administrator: &[
        "GRANT SUPER, RELOAD, PROCESS, CONNECTION ADMIN, READ ONLY ADMIN, BINLOG ADMIN ON *.* TO baton@localhost;",
        "GRANT REPLICA MONITOR, REPLICATION MASTER ADMIN, REPLICATION SLAVE ADMIN ON *.* TO baton@localhost;",
        "GRANT SELECT ON mysql.global_priv TO baton@localhost;",
        "GRANT SELECT ON mysql.roles_mapping TO baton@localhost;",
        OWN_TABLES,
    ],
    replication: "GRANT SELECT, REPLICATION SLAVE, REPLICA MONITOR, PROCESS ON *.* TO replica@'%';",
    system_tables: "mysql",

    stop_receiver: "STOP SLAVE IO_THREAD",
    start_receiver: "START SLAVE IO_THREAD",
    stop_applier: "STOP SLAVE SQL_THREAD",
    start_applier: "START SLAVE SQL_THREAD",
    replica_status: "SHOW SLAVE STATUS",
    source: "Master_Host",
    receiver: "Slave_IO_Running",
    applier: "Slave_SQL_Running",
    received: "Gtid_IO_Pos",

    position: "SELECT @@gtid_binlog_pos",
    wait: "MASTER_GTID_WAIT",
    // A position is the last transaction of its domain.
    beyond: "SELECT @@gtid_binlog_pos",
    recovery_commits: false,
    shutdown_confirms: false,
    commits_prepared_when_closed: false,

    // Whoever has all privileges writes anyway.
    unbind_root: &[],
    bind_root: &[],
    arm_semi_sync: &[
        "SET GLOBAL rpl_semi_sync_master_wait_point=AFTER_SYNC",
        "SET GLOBAL rpl_semi_sync_master_timeout=4294967295",
        "SET GLOBAL rpl_semi_sync_master_enabled=ON",
    ],
    semi_sync_enabled: "SELECT @@rpl_semi_sync_master_enabled",
    net_timeout: "slave_net_timeout",
    acknowledge: "rpl_semi_sync_slave_enabled",
    clients: "Rpl_semi_sync_master_clients",
    sends_acks: "Rpl_semi_sync_slave_status",
    waiting: "Rpl_semi_sync_master_wait_sessions",
    dump: "Binlog Dump",
    process_list: "information_schema.PROCESSLIST",
    backup_locks: &["BACKUP STAGE START", "BACKUP STAGE BLOCK_COMMIT"],
    during_backup: "a lock blocks all writes",
    leave_out: "SET GLOBAL replicate_wild_ignore_table='app.scratch%'",
    exec_mode: "slave_exec_mode",
    position_by_hand: &[
        "STOP SLAVE",
        "RESET MASTER",
        "SET GLOBAL gtid_slave_pos='{}'",
        "START SLAVE",
    ],
    skips: true,
    stops_after_logged_write: "1950",
    unprovable: ("SET GLOBAL gtid_strict_mode=0", "gtid_strict_mode"),
};

const MYSQL: Family = Family {
    program: "mysqld",
    package: "mysql-server",
    group: "mysqld",
    // Pages need no second copy where no machine loses its power.
    settings: concat!(
        include_str!("../../../../vagrant/provision/mysql-small.cnf"),
        "innodb_redo_log_capacity=8M\ninnodb_doublewrite=OFF\ngtid_mode=ON\nenforce_gtid_consistency=ON\n\
         log_replica_updates=1\nrelay_log_recovery=OFF\nreplica_preserve_commit_order=ON\nreplica_parallel_workers=16\n\
         loose_binlog_transaction_dependency_tracking=WRITESET\n\
         replica_net_timeout=4\nplugin_load_add=semisync_source.so\nplugin_load_add=semisync_replica.so\n"
    ),
    open_settings: "read_only=0\nsuper_read_only=0\nrpl_semi_sync_source_enabled=1\nskip_replica_start=0\n",
    installer: ("mysqld", &["--initialize-insecure", "--skip-log-bin"], "--init-file"),
    grants: "INSTALL PLUGIN auth_socket SONAME 'auth_socket.so';\n\
        ALTER USER root@localhost IDENTIFIED WITH auth_socket;\n\
        GRANT BACKUP_ADMIN ON *.* TO app@localhost;\n",
    administrator: &[
        "GRANT RELOAD, PROCESS, REPLICATION CLIENT, REPLICATION SLAVE, REPLICATION_SLAVE_ADMIN ON *.* TO baton@localhost;",
        "GRANT SYSTEM_VARIABLES_ADMIN, PERSIST_RO_VARIABLES_ADMIN, CONNECTION_ADMIN, XA_RECOVER_ADMIN, SYSTEM_USER \
         ON *.* TO baton@localhost;",
        "GRANT SELECT ON performance_schema.* TO baton@localhost;",
        OWN_TABLES,
    ],
    replication: "GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT, CONNECTION_ADMIN, BACKUP_ADMIN ON *.* TO replica@'%';",
    system_tables: "mysql.ibd",

    stop_receiver: "STOP REPLICA IO_THREAD",
    start_receiver: "START REPLICA IO_THREAD",
    stop_applier: "STOP REPLICA SQL_THREAD",
    start_applier: "START REPLICA SQL_THREAD",
    replica_status: "SHOW REPLICA STATUS",
    source: "Source_Host",
    receiver: "Replica_IO_Running",
    applier: "Replica_SQL_Running",
    received: "Retrieved_Gtid_Set",

    position: "SELECT @@gtid_executed",
    wait: "WAIT_FOR_EXECUTED_GTID_SET",
    beyond: "SELECT GTID_SUBTRACT(@@gtid_executed, '{}')",
    recovery_commits: true,
    shutdown_confirms: true,
    commits_prepared_when_closed: true,

    unbind_root: &["SET GLOBAL super_read_only=OFF"],
    bind_root: &["SET GLOBAL super_read_only=ON"],
    arm_semi_sync: &[
        "SET GLOBAL rpl_semi_sync_source_wait_point=AFTER_SYNC",
        "SET GLOBAL rpl_semi_sync_source_timeout=4294967295",
        "SET GLOBAL rpl_semi_sync_source_wait_no_replica=ON",
        "SET GLOBAL rpl_semi_sync_source_enabled=ON",
    ],
    semi_sync_enabled: "SELECT @@rpl_semi_sync_source_enabled",
    net_timeout: "replica_net_timeout",
    acknowledge: "rpl_semi_sync_replica_enabled",
    clients: "Rpl_semi_sync_source_clients",
    sends_acks: "Rpl_semi_sync_replica_status",
    waiting: "Rpl_semi_sync_source_wait_sessions",
    dump: "Binlog Dump GTID",
    process_list: "performance_schema.processlist",
    backup_locks: &["LOCK INSTANCE FOR BACKUP"],
    during_backup: "no semi-sync replica",
    leave_out: "CHANGE REPLICATION FILTER REPLICATE_WILD_IGNORE_TABLE=('app.scratch%')",
    exec_mode: "replica_exec_mode",
    position_by_hand: &[
        "STOP REPLICA",
        "RESET REPLICA",
        "RESET BINARY LOGS AND GTIDS",
        "SET GLOBAL gtid_purged='{}'",
        "START REPLICA",
    ],
    skips: false,
    stops_after_logged_write: "1062",
    unprovable: ("SET GLOBAL gtid_mode=ON_PERMISSIVE", "gtid_mode"),
};

const MYSQL_8_0: Family = Family {
    position_by_hand: &[
        "STOP REPLICA",
        "RESET REPLICA",
        "RESET MASTER",
        "SET GLOBAL gtid_purged='{}'",
        "START REPLICA",
    ],
    ..MYSQL
};

pub const ALL: [&Family; 2] = [&MARIADB, &MYSQL];

static DEFAULT_MYSQL: OnceLock<PathBuf> = OnceLock::new();

/// The directory with the programs of the MySQL release that `tests/tools/on` or [`prefer_mysql`] selected.
pub fn selected_mysql() -> Option<PathBuf> {
    let selected = std::env::var_os("BATON_TEST_MYSQL_BIN").map(PathBuf::from);
    selected.or_else(|| DEFAULT_MYSQL.get().cloned())
}

/// Selects this MySQL release for the process, unless `tests/tools/on` selected one. Call it before the first use of a server.
pub fn prefer_mysql(release: &str) {
    if selected_mysql().is_none() {
        DEFAULT_MYSQL.get_or_init(|| crate::provide("install", &["mysql", release]));
    }
}

/// Whether the server under test is MySQL. MariaDB's packages may have a link `mysqld`.
pub fn is_mysql() -> bool {
    selected_mysql().is_some() || find(MARIADB.program).is_none() && find(MYSQL.program).is_some()
}

/// The version of the server under test, such as `8.4.2` or `10.11.19-MariaDB-0+deb12u1`.
pub fn version() -> &'static str {
    static VERSION: OnceLock<String> = OnceLock::new();
    VERSION.get_or_init(|| {
        let family = if is_mysql() { &MYSQL } else { &MARIADB };
        let mut command = Command::new(program(family.program, family.package));
        command.args(["--no-defaults", "--version"]);
        let output = run(command).expect(0).stdout;
        output.split_whitespace().nth(2).expect("a version").to_owned()
    })
}

/// The family of the server under test.
pub fn family() -> &'static Family {
    if version().contains("MariaDB") {
        &MARIADB
    } else if version().starts_with("8.0.") {
        &MYSQL_8_0
    } else {
        &MYSQL
    }
}
