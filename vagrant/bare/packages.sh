#!/usr/bin/env bash
# Installs a database server and ssh. What the cluster needs is only downloaded: a node of the lab has no network to do so.
# LAB_FLAVOUR: the Debian release, which decides what server that is.
set -Eeuo pipefail

# Most servers have Python, which takes longer to install than all that the cluster needs.
installed=(openssh-client openssh-server iproute2 procps tini busybox python3 sudo)
downloaded=(corosync pacemaker pacemaker-cli-utils crmsh nftables)
case ${LAB_FLAVOUR:?is not set} in
    # Accounts of packages are made by systemd-sysusers. Asked for by nobody else, that would bring all of systemd along.
    sid)
        command -v systemd-sysusers >/dev/null || installed+=(systemd-standalone-sysusers)
        installed+=(mysql-server)
        ;;
    *)
        installed+=(mariadb-server keepalived openssl)
        # The last two are for a cluster that `baton setup --adopt` takes over.
        downloaded+=(mariadb-backup resource-agents bc)
        ;;
esac

# Each node logs in to the others without a question.
allow_ssh() {
    install -d -m 700 /root/.ssh
    mkdir -p /etc/ssh/ssh_config.d
    ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
    cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
    printf 'StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel ERROR\n' >/etc/ssh/ssh_config.d/lab.conf
}

# Without one, MariaDB makes itself a long key at each start, which takes most of the time of a start.
make_certificate() {
    local certificate=/etc/mysql/lab.pem
    install -o mysql -m 400 /dev/null "$certificate"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 -subj /CN=lab \
        -keyout - 2>/dev/null >"$certificate"
    printf '[mariadbd]\nssl_cert = %s\nssl_key = %s\n' "$certificate" "$certificate" >/etc/mysql/mariadb.conf.d/60-lab.cnf
}

# Nothing can be started while an image is built.
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
export DEBIAN_FRONTEND=noninteractive
apt-get update
apt-get install --yes --no-install-recommends "${installed[@]}"
apt-get clean
apt-get install --yes --no-install-recommends --download-only "${downloaded[@]}"
rm /usr/sbin/policy-rc.d
allow_ssh
[[ $LAB_FLAVOUR == sid ]] || make_certificate
