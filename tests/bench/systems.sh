# shellcheck shell=bash disable=SC2154  # $work comes from run
# The systems that are compared. Each is a lab of its own, made from the nodes of `vagrant/lab bare`.

# The third byte of each lab's subnet.
declare -A subnets=([standalone]=1 [binlog]=2 [pair]=3 [galera]=4 [baton]=5 [previous]=6 [plain]=7 [dual]=8 [galera-equal]=9)

durable=('log_bin = binlog' 'sync_binlog = 1' 'innodb_flush_log_at_trx_commit = 1')

# SYSTEM NODE. The node `service` is where clients connect.
address() {
    case $1-$2 in
        baton-service | previous-service | dual-service) echo "10.97.${subnets[$1]}.100" ;;
        *-service) address "$1" n1 ;;
        *) echo "10.97.${subnets[$1]}.1${2#n}" ;;
    esac
}

# SYSTEM ARGUMENT...
lab() {
    LAB_NAME=baton-bench-$1 LAB_SUBNET=10.97.${subnets[$1]}.0/24 vagrant/lab "${@:2}"
}

# SYSTEM NODE COMMAND
on() {
    docker exec --interactive "baton-bench-$1-$2" bash -e -c "$3"
}

is_mysql() {
    [[ $LAB_FLAVOUR == sid || $LAB_FLAVOUR == mysql-* ]]
}

# Prints the first argument for MariaDB, the second for MySQL.
either() {
    if is_mysql; then echo "$2"; else echo "$1"; fi
}

# SYSTEM NODE STATEMENTS, as root.
administer() {
    on "$1" "$2" "$(either mariadb mysql) --batch --skip-column-names" <<<"$3"
}

# SYSTEM NODE SETTING...: writes the administrator's option file.
configure() {
    printf '%s\n' '[mysqld]' 'bind_address = *' skip_name_resolve "${@:3}" |
        on "$1" "$2" "cat >/etc/mysql/$(either mariadb mysql).conf.d/z-bench.cnf"
}

# SYSTEM NODE
restart() {
    on "$1" "$2" "systemctl stop $(either mariadb mysql); systemctl start $(either mariadb mysql)" </dev/null
}

# No package installs MySQL 8.
image() {
    if [[ $LAB_FLAVOUR == mysql-* ]]; then echo preinstalled; else echo bare; fi
}

# SYSTEM COUNT. Every program on the nodes loads the library that can slow down fsync.
start_nodes() {
    local node
    lab "$1" bare --nodes "$2" --image "$(image)"
    for node in $(seq --format 'n%g' "$2"); do
        on "$1" "$node" 'cat >/var/log/slow_fsync.so; echo /var/log/slow_fsync.so >/etc/ld.so.preload' <"$work/slow_fsync.so"
    done
}

create_tables() {
    administer "$1" n1 "CREATE DATABASE sbtest; CREATE USER bench IDENTIFIED BY 'bench'; GRANT ALL ON sbtest.* TO bench"
    load "$(address "$1" n1)" oltp_write_only prepare >/dev/null
}

start_standalone() {
    start_nodes standalone 1
    configure standalone n1 skip_log_bin
    restart standalone n1
    create_tables standalone
}

start_binlog() {
    start_nodes binlog 1
    configure binlog n1 "${durable[@]}" "$(either 'binlog_format = ROW' '')"
    restart binlog n1
    create_tables binlog
}

# SYSTEM TLS: what a DBA would set up. Lossless semi-sync, parallel apply in commit order, both servers durable.
set_up_pair() {
    local node own
    start_nodes "$1" 2
    if is_mysql; then
        own=('gtid_mode = ON' 'enforce_gtid_consistency = ON' 'replica_parallel_workers = 16'
            'plugin_load_add = semisync_source.so;semisync_replica.so' 'rpl_semi_sync_replica_enabled = ON')
        on "$1" n2 'rm /var/lib/mysql/auto.cnf' </dev/null
    else
        own=('binlog_format = ROW' 'log_slave_updates = ON' 'gtid_strict_mode = ON' 'slave_parallel_threads = 16'
            'rpl_semi_sync_master_wait_point = AFTER_SYNC' 'rpl_semi_sync_slave_enabled = ON')
    fi
    for node in n1 n2; do
        configure "$1" "$node" "server_id = ${node#n}" "${durable[@]}" "${own[@]}"
        restart "$1" "$node"
    done
    administer "$1" n1 "CREATE USER replica IDENTIFIED BY 'replica'; GRANT REPLICATION SLAVE ON *.* TO replica;
        SET GLOBAL rpl_semi_sync_$(either master source)_timeout = 3600000, GLOBAL rpl_semi_sync_$(either master source)_enabled = ON"
    administer "$1" n2 "$(either \
        "CHANGE MASTER TO MASTER_HOST = 'n1', MASTER_USER = 'replica', MASTER_PASSWORD = 'replica', MASTER_SSL = $2,
            MASTER_SSL_VERIFY_SERVER_CERT = 0, MASTER_USE_GTID = slave_pos" \
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST = 'n1', SOURCE_USER = 'replica', SOURCE_PASSWORD = 'replica', SOURCE_SSL = $2,
            GET_SOURCE_PUBLIC_KEY = 1, SOURCE_AUTO_POSITION = 1"); START REPLICA"
    create_tables "$1"
}

start_pair() {
    set_up_pair pair 1
}

start_plain() {
    set_up_pair plain 0
}

# SYSTEM NODE SETTING...: starts the cluster on n1, or joins it.
start_galera_node() {
    local members=
    [[ $2 == n1 ]] || members=$(address "$1" n1)
    configure "$1" "$2" 'wsrep_on = ON' 'wsrep_provider = /usr/lib/galera/libgalera_smm.so' 'wsrep_slave_threads = 8' \
        'wsrep_sst_method = rsync' 'binlog_format = ROW' 'innodb_flush_log_at_trx_commit = 1' "${@:3}" \
        "wsrep_cluster_address = gcomm://$members" "wsrep_node_address = $(address "$1" "$2")" '[sst]' 'ssl-mode = DISABLED'
    restart "$1" "$2"
}

# [COUNT]
start_galera() {
    local node
    start_nodes galera "${1:-2}"
    for node in $(seq --format 'n%g' "${1:-2}"); do
        start_galera_node galera "$node"
    done
    create_tables galera
}

# What point-in-time recovery and encrypted replication need, both of which baton has by default.
start_galera-equal() {
    local node pem=/etc/mysql/galera.pem
    start_nodes galera-equal 2
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=galera -keyout "$work/galera.key" -out "$work/galera.crt" 2>/dev/null
    for node in n1 n2; do
        cat "$work"/galera.{key,crt} | on galera-equal "$node" "install --owner mysql --mode 600 /dev/stdin $pem"
        start_galera_node galera-equal "$node" "${durable[@]}" 'log_slave_updates = ON' \
            "wsrep_provider_options = socket.ssl=yes;socket.ssl_key=$pem;socket.ssl_cert=$pem;socket.ssl_ca=$pem"
    done
    create_tables galera-equal
}

# SYSTEM SETTING...: `baton setup` on two servers that have these settings.
set_up_cluster() {
    local node name=baton-bench-$1 topology=
    [[ $1 != dual ]] || topology=--dual-primary
    start_nodes "$1" 2
    for node in n1 n2; do
        configure "$1" "$node" "${@:2}"
    done
    restart "$1" n1
    create_tables "$1"
    on "$1" n1 'install /dev/stdin /usr/sbin/baton' <stage/usr/sbin/baton
    on "$1" n1 "baton setup n1 n2 $topology --address $(address "$1" service)/24 --client 10.97.${subnets[$1]}.1 --without-drill --yes \
        --fence 'fence_baton backend=docker pcmk_host_map=n1:$name-n1;n2:$name-n2'" </dev/null >/dev/null
    # A fallback to asynchronous replication under load would flatter the throughput.
    on "$1" n1 'crm_resource --resource db --set-parameter alone_after --parameter-value 20s' </dev/null >/dev/null
}

start_baton() {
    set_up_cluster baton
}

# The settings of baton 1.1.0, which leaves the log writer threads of MySQL 8 on.
start_previous() {
    set_up_cluster previous 'innodb_log_writer_threads = ON'
}

# SYSTEM true|false. The monitors of a waiting cluster must not take CPU time from the system that is measured.
set_maintenance() {
    [[ $1 == baton || $1 == previous || $1 == dual ]] || return 0
    on "$1" n1 "crm_attribute --name maintenance-mode --update $2; crm_resource --wait" </dev/null
}

remove_systems() {
    local system
    for system in "${!subnets[@]}"; do
        lab "$system" down
    done
}
