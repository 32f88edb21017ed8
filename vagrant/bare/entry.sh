#!/usr/bin/env bash
# The life of a bare node: start what is enabled, until it is shut down.
set -Eeuo pipefail

mkdir -p /run/lock
install -d -o mysql -g mysql -m 755 /run/mysqld
# The cluster's packages may not be there yet.
if getent group haclient >/dev/null; then
    install -d -o hacluster -g haclient -m 750 /run/crm
fi
install -d -m 755 /run/resource-agents
rm -f /dev/log
(busybox syslogd -n -O - >>/var/log/syslog &)

mapfile -t units < <(find /etc/systemd/system/multi-user.target.wants -name '*.service' -printf '%f\n')
known=()
for unit in ssh baton-port mariadb mysql keepalived corosync pacemaker baton-handover; do
    [[ " ${units[*]} " != *" $unit.service "* ]] || known+=("$unit")
done
systemctl start "${known[@]}"
trap 'systemctl stop baton-handover pacemaker corosync keepalived mariadb mysql; exit 0' TERM
sleep infinity &
wait
