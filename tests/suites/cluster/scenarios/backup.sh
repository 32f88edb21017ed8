# shellcheck shell=sh
# shellcheck disable=SC2029 # The commands for other nodes are put together here.
# The steps of backup.rs, each a function that runs on a node.
set -eux
client=$(basename "$(command -v mariadb || command -v mysql)")
# /srv is a volume. A container's own file system may be slow enough to stall its server.
directory=/srv/backups/baton

sql() {
    "$client" --skip-column-names --execute "$1"
}

# FILE with the output of a restore; COMMAND for the node of its scratch server.
on_scratch_node() {
    ssh "$(sed -n 's/^On \(.*\), to look at it:$/\1/p' "$1")" "$2"
}

# FILE with the output of a restore; STATEMENT.
ask_scratch() {
    on_scratch_node "$1" "$(grep -A1 'to look at it:$' "$1" | tail -1) --skip-column-names --execute '$2'"
}

# TEXT COMMAND...: the command fails, and says this.
refused() {
    text=$1
    shift
    if "$@" >/tmp/refused 2>&1; then
        return 1
    fi
    tr -s ' \n' ' ' </tmp/refused | grep -F -- "$text" || { cat /tmp/refused >&2; return 1; }
}

# COMMAND: waits until it succeeds.
eventually() {
    timeout 90 sh -c "until $1; do sleep 0.5; done"
}

# PID COMMAND: the same, and fails if that process ends first. Under full load, a backup or a replay has no time limit.
before_end_of() {
    until sh -c "$2"; do
        kill -0 "$1"
        sleep 0.5
    done
}

# After a cleanup, a parameter change makes Pacemaker promote the primary again, and show none meanwhile. The lock makes that last.
change_parameter() {
    flock --no-fork /run/baton/db.role.lock sleep 45 >/dev/null 2>&1 &
    lock=$!
    crm_resource --resource db --set-parameter alone_after --parameter-value 1s
    crm_resource --wait --timeout 3s >/dev/null 2>&1 || true
}

# On the primary, while the clients pause.
drop_and_restore() {
    rows='SELECT COUNT(*), SUM(CRC32(CONCAT(writer, 0x2d, number))) FROM app.writes'
    before=$(sql "$rows")
    sql 'DROP TABLE app.writes'

    baton restore --list app.writes >/tmp/list
    baton restore --until "$(grep -B1 'DROP TABLE' /tmp/list | tail -2 | awk 'NR == 1 { print $4 }')" --table app.writes --yes
    test "$(sql "$rows")" = "$before"
}

restore_during_role_changes() {
    change_parameter
    baton restore --until latest >/tmp/restore
    kill $lock || true
    test "$(ask_scratch /tmp/restore 'SHOW TABLES FROM app')" = writes
    baton restore --remove
    drop_and_restore
}

# On the primary; REPLICA.
restore_from_replica() {
    sql 'CREATE DATABASE shop; CREATE TABLE shop.items (id INT PRIMARY KEY); INSERT INTO shop.items VALUES (1), (2);
        DELETE FROM shop.items WHERE id = 2'
    gtid=$(baton restore --list shop.items | awk '/^20/ { gtid = $4 } END { print gtid }')
    restore="baton restore --until $gtid --table shop.items --yes --json"
    ssh "$1" "$restore --dry-run" | grep '"changed": false'
    test "$(sql 'SELECT COUNT(*) FROM shop.items')" = 1
    ssh "$1" "$restore --table shop.itmes" | grep '"error": "there is no table shop.itmes'
    ssh "$1" "$restore" | grep '"changed": true'
    test "$(sql 'SELECT COUNT(*) FROM shop.items')" = 2
    ssh "$1" baton history | grep 'restored shop.items'
    for schema in $(sql "SHOW DATABASES LIKE 'shop%'"); do
        sql "DROP DATABASE $schema"
    done
}

# On the primary. The replica's directory is too small, and then has room.
survive_full_disk() {
    ssh "$1" 'mkdir /mnt/small && mount --types tmpfs --options size=8m,mode=755 tmpfs /mnt/small'
    refused 'too full' baton backup setup /mnt/small
    grep "The backup on $(crm_node --name) is complete" /tmp/refused
    baton status --json | grep backup-failed
    ssh "$1" 'mount --options remount,size=1g /mnt/small'
    baton backup now
}

# On the primary. From a clean-up to its probe, Pacemaker lists the server as stopped. The delay makes that last.
set_up_during_clean_up() {
    delay=$(crm_attribute --name transition-delay --quiet)
    crm_attribute --name transition-delay --update 2s
    crm_resource --refresh --resource db --node "$(crm_node --name)"
    timeout 2 sh -c 'while crm_mon --one-shot | grep Promoted; do :; done'
    baton backup setup $directory
    crm_attribute --name transition-delay --update "$delay"
}

# On the primary. The replica becomes healthy only after the command has started.
set_up_before_replica_is_healthy() {
    ssh "$1" "$client --execute 'STOP REPLICA SQL_THREAD'"
    score="crm_attribute --node $1 --name master-db --lifetime reboot --query --quiet"
    timeout 20 sh -c "until $score | grep -x 750; do sleep 0.2; done"
    baton backup setup $directory --yes &
    command=$!
    # Two rounds of the nodes' reports.
    sleep 4
    ssh "$1" "$client --execute 'START REPLICA SQL_THREAD'"
    wait $command
    baton backup --json | grep "taken_on.*$1"
}

# On the primary; REPLICA. Both nodes get a row that no backup has, and then a transaction needs it.
skip_from_other_node() {
    sql 'CREATE DATABASE shop; CREATE TABLE shop.items (id INT PRIMARY KEY)'
    eventually "ssh $1 \"$client --execute 'SELECT 1 FROM shop.items'\""
    unlogged='SET sql_log_bin = 0; INSERT INTO shop.items VALUES (100)'
    sql "$unlogged"
    ssh "$1" "$client --execute '/*!80000 SET GLOBAL super_read_only = OFF */; $unlogged; /*!80000 SET GLOBAL super_read_only = ON */'"
    sql 'INSERT INTO shop.items VALUES (50); DELETE FROM shop.items WHERE id = 100; INSERT INTO shop.items VALUES (51)'
    refused --skip baton restore --until latest
    test "$(ask_scratch /tmp/refused 'SELECT MAX(id) FROM shop.items')" = 50
    scratch=$(on_scratch_node /tmp/refused 'crm_node --name')
    other=$(crm_node --partition | xargs -n 1 | grep -vx "$scratch")
    ssh "$other" "$(grep -- --skip /tmp/refused)"
    test "$(ask_scratch /tmp/refused 'SELECT MAX(id) FROM shop.items')" = 51
    ssh "$other" baton restore --remove
    sql 'DROP DATABASE shop'
}

stop_backups() {
    baton backup stop --yes
    while attrd_updater --name baton-db-backup --query --all --private 2>&1 | grep request; do sleep 0.5; done
    for node in $(crm_node --partition); do
        ssh "$node" 'if mountpoint -q /mnt/small; then umount /mnt/small; fi; rm -rf /mnt/small /srv/backups/baton'
    done
}

# MEGABYTES of rows that do not compress, in bulk.large.
load_random_rows() {
    sql 'CREATE DATABASE bulk; CREATE TABLE bulk.small (id INT PRIMARY KEY); INSERT INTO bulk.small VALUES (1);
        CREATE TABLE bulk.digits (d INT PRIMARY KEY); INSERT INTO bulk.digits VALUES (0),(1),(2),(3),(4),(5),(6),(7),(8),(9);
        CREATE TABLE bulk.large (id INT AUTO_INCREMENT PRIMARY KEY, contents BLOB)'
    yes 'INSERT INTO large (contents) SELECT RANDOM_BYTES(1000) FROM digits a, digits b, digits c;' | head -"$1" | "$client" bulk
}

# NODE KIND: prints a command that succeeds while status shows this work.
work_check() {
    printf '%s' "baton status --json | tr -d ' \n' | grep -qF '{\"node\":\"$1\",\"kind\":\"$2\"'"
}

# NODE KIND...: waits until this node's status shows all these kinds of work there, one after the other.
await_work() {
    node=$1
    shift
    for kind; do
        eventually "$(work_check "$node" "$kind")"
    done
}

await_no_work() {
    eventually "baton status --json | tr -d ' \n' | grep -qF '\"work\":[]'"
}

# On the primary; REPLICA. The shipping command waits for a file.
watch_backup_and_copy() {
    baton backup setup $directory --verify-hours 0 --ship 'until test -e /run/shipped; do sleep 0.2; done' &
    setup=$!
    await_work "$1" backup
    before_end_of $setup "$(work_check "$(crm_node --name)" receive-backup)"
    wait $setup
    await_work "$1" shipping
    baton status | grep "^Running on $1 since .*: the shipping command.$"
    for node in $(crm_node --partition); do
        ssh "$node" touch /run/shipped
    done
    await_no_work
}

# On the primary; REPLICA, from which the restore is watched.
watch_restore() {
    baton restore --until latest --table bulk.small --yes &
    restore=$!
    before_end_of $restore "ssh $1 baton status | grep -q ': a restore into the primary.$'"
    kill -KILL $restore
    eventually "ssh $1 baton status --json | tr -d ' \n' | grep -qF '\"work\":[]'"
    baton restore --until latest --table bulk.small --yes
    await_no_work
}

# On the primary; REPLICA.
watch_rebuild() {
    baton rebuild "$1" --yes --max-rate 20 &
    rebuild=$!
    await_work "$1" rebuild
    await_work "$(crm_node --name)" donor
    wait $rebuild
    await_no_work
}

drop_random_rows() {
    for schema in $(sql "SHOW DATABASES LIKE 'bulk%'"); do
        sql "DROP DATABASE $schema"
    done
    for node in $(crm_node --partition); do
        ssh "$node" rm -f /run/shipped
    done
}

# NODE DONOR. MariaDB only. The table has no key, so a transaction that is applied twice stops nothing.
rebuild_from_busy_replica() {
    sql 'CREATE TABLE app.keyless (n INT)'
    writers=
    for rows in 1 1 1 1 1 1 1 1000; do
        yes "INSERT INTO keyless SELECT seq FROM seq_1_to_$rows; DO SLEEP(0.02 + $rows / 5000);" | timeout 200 "$client" app &
        writers="$writers $!"
    done
    baton rebuild "$1" --from "$2" --discard-old --yes
    # shellcheck disable=SC2086 # A list of process IDs.
    kill $writers
    count="$client --execute 'CHECKSUM TABLE app.keyless'"
    eventually "test \"\$($count)\" = \"\$(ssh $1 \"$count\")\""
    sql 'DROP TABLE app.keyless'
}
