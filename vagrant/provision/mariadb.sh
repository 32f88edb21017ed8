# shellcheck shell=bash disable=SC2034,SC2154  # the names come from server.sh, and are used there
# Sourced by server.sh: what is MariaDB's own.

unit=mariadb.service
settings_file=/etc/mysql/mariadb.conf.d/zz-baton.cnf
group=mariadbd
certificate=/etc/mysql/baton-lab.pem

# Without one, newer versions make themselves a long key at each start, which takes most of the time of a start.
make_certificate() {
    install -o mysql -m 400 /dev/null "$certificate"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 -subj "/CN=$LAB_NODE" \
        -keyout - 2>/dev/null >"$certificate"
}

family_settings() {
    [[ -s $certificate ]] || make_certificate
    cat <<CONF
innodb_log_file_size = 32M
binlog_format = ROW
log_slave_updates = ON
gtid_strict_mode = ON
skip_slave_start = ON
ignore_db_dirs = .baton
slave_net_timeout = 4
slave_parallel_threads = 16
rpl_semi_sync_master_wait_point = AFTER_SYNC
ssl_cert = $certificate
ssl_key = $certificate
CONF
}

replica_grants() {
    echo "GRANT SELECT, REPLICATION SLAVE, REPLICA MONITOR, PROCESS ON *.* TO replica@'%';"
}

# Without a binary log there is no GTID: every node starts at the same, empty position.
make_system_tables() {
    mariadb-install-db --user=mysql --datadir="$datadir" --skip-test-db --skip-log-bin \
        --extra-file="$1" >"$logs/install.log"
}
