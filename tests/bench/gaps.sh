# shellcheck shell=bash disable=SC2154  # $work comes from run
# Endurance and interruptions of the cluster that `baton setup` made.

other_node() {
    if [[ $1 == n1 ]]; then echo n2; else echo n1; fi
}

primary() {
    query "$(address baton service)" 'SELECT @@hostname'
}

# It ends by itself when it loses its connections.
begin_load() {
    sysbench oltp_write_only --mysql-host="$(address baton service)" "${workload[@]}" --threads=16 \
        --time="$((ENDURANCE + 60))" run >/dev/null 2>&1 &
    load_pid=$!
}

end_load() {
    [[ -z ${load_pid:-} ]] || kill "$load_pid" 2>/dev/null || true
    load_pid=
}

# Commits a row through the floating IP about 25 times a second until the other node has taken one. Prints the longest time
# between two commits. A client that waits longer than 0.2 s would measure TCP's retransmission timer.
longest_gap() {
    local node deadline=$((SECONDS + 120))
    while ((SECONDS < deadline)); do
        node=$(timeout 0.2 "${client[@]}" --host="$(address baton service)" \
            --execute 'INSERT INTO sbtest.gaps VALUES (); SELECT @@hostname' 2>/dev/null) || node=
        [[ -z $node ]] || echo "$EPOCHREALTIME $node"
        [[ -z $node || $node == "$1" ]] || break
        sleep 0.02
    done | awk -v old="$1" 'NR > 1 && $1 - last > gap { gap = $1 - last } { last = $1; node = $2 }
        END { if (NR < 2 || node == old) exit 1; printf "%.2f\n", gap }'
}

failover() {
    on baton "$1" "pkill -KILL --exact 'mariadbd|mysqld'" </dev/null
}

switchover() {
    local report
    report=$(on baton "$1" 'baton switchover --yes' </dev/null) || { echo "$report" >&2 && return 1; }
}

# NODE: waits until self-healing has made the former primary a replica, which may take a rebuild.
recover() {
    local report deadline=$((SECONDS + 180))
    until report=$(on baton "$1" 'baton status' </dev/null); do
        ((SECONDS < deadline)) || { echo "$report" >&2 && return 1; }
        sleep 1
    done
    on baton "$1" 'crm_resource --cleanup >/dev/null; crm_resource --wait' </dev/null
}

# failover|switchover: prints the gap. Load that is running ends with it.
interrupt() {
    local node watcher
    node=$(primary)
    longest_gap "$node" &
    watcher=$!
    sleep 1
    "$1" "$node"
    wait "$watcher"
    end_load
    recover "$node"
}

# SECONDS: full load, with the backlog every 10 s. The load goes on afterwards.
endure() {
    local began=$SECONDS replica
    replica=$(other_node "$(primary)")
    begin_load
    while ((SECONDS - began < $1)); do
        sleep 10
        record backlog "$((SECONDS - began))" "$(backlog baton "$replica")"
    done
}

measure_gaps() {
    local round fault gap
    query "$(address baton service)" 'CREATE TABLE sbtest.gaps (id SERIAL)'
    for round in $(seq "$ROUNDS"); do
        for fault in failover switchover; do
            sleep 3
            gap=$(interrupt "$fault")
            record gaps "$fault" idle "$gap"
            if [[ $round-$fault == 1-failover ]]; then endure "$ENDURANCE"; else begin_load && sleep "$SHORT_LOAD"; fi
            gap=$(interrupt "$fault")
            record gaps "$fault" loaded "$gap"
        done
    done
}
