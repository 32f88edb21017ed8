# shellcheck shell=bash
# Measurements on a system that is running.

workload=(--mysql-user=bench --mysql-password=bench --tables=4 --table-size=20000 --rand-type=uniform --percentile=99)
client=(mariadb --no-defaults --skip-ssl --user=bench --password=bench --batch --skip-column-names)

# ADDRESS WORKLOAD ARGUMENT...
load() {
    sysbench "$2" --mysql-host="$1" "${workload[@]}" "${@:3}"
}

# ADDRESS STATEMENTS
query() {
    "${client[@]}" --host="$1" --execute "$2"
}

# SYSTEM REPLICA: waits until the replica has applied what is committed now, and prints how many seconds that took.
backlog() {
    local position wait
    case $1 in
        standalone | binlog) echo 0 && return ;;
        galera*) wait='SET wsrep_sync_wait = 1; SELECT 1 FROM sbtest.sbtest1 LIMIT 1' ;;
        *)
            position=$(query "$(address "$1" service)" "SELECT $(either @@gtid_binlog_pos @@gtid_executed)")
            wait="SELECT $(either MASTER_GTID_WAIT WAIT_FOR_EXECUTED_GTID_SET)('$position')"
            ;;
    esac
    query "$(address "$1" "$2")" "SET @began = NOW(6); $wait; SELECT ROUND(TIMESTAMPDIFF(MICROSECOND, @began, NOW(6)) / 1e6, 2)" |
        tail -n 1
}

# Reads sysbench's report; prints transactions per second and the 99th percentile in milliseconds.
rate_and_latency() {
    awk '/transactions:/ { rate = substr($3, 2) } /99th percentile:/ { printf "%.0f\t%s\n", rate, $3 }'
}

# SYSTEM WORKLOAD THREADS SECONDS: prints transactions per second, p99 and the backlog at the end.
measure() {
    local result
    result=$(load "$(address "$1" service)" "oltp_$2" --threads="$3" --time="$4" run | rate_and_latency)
    printf '%s\t%s\n' "$result" "$(backlog "$1" n2)"
}
