#!/usr/bin/env bash
# Installs systemd, SSH and a database server. A lab node has no network, so a local apt repository provides the rest.
# LAB_FLAVOUR: the Debian release, which decides whether the server is MariaDB or MySQL.
set -Eeuo pipefail

repository=/opt/baton-lab/repository
# Most servers have Python, which takes longer to install than all that the cluster needs.
installed=(systemd systemd-sysv dbus openssh-client openssh-server iproute2 procps python3 sudo logrotate needrestart tzdata
    apt-utils openssl)
offered=(corosync pacemaker pacemaker-cli-utils crmsh nftables sbd)
# For injecting faults.
offered+=(socat strace)
# For the tests of alerts, load balancing and hooks.
offered+=(exim4-daemon-light curl haproxy bind9 bind9-dnsutils)
case ${LAB_FLAVOUR:?is not set} in
    sid)
        server=(mysql-server mysql-server-core)
        ;;
    *)
        server=(mariadb-server mariadb-server-core)
        installed+=(keepalived)
        # The last two are for a cluster that `baton setup --adopt` takes over.
        offered+=(mariadb-backup mariadb-plugin-cracklib-password-check resource-agents bc)
        ;;
esac
# For the tests of the web site, of the tutorial and of a stock fence agent. Debian 12 has neither this theme nor a package for each agent.
if [[ $LAB_FLAVOUR == trixie ]]; then
    offered+=(wordpress wordpress-theme-twentytwentyfive apache2 libapache2-mod-php lsyncd rsync ipmitool fence-agents-docker)
    # For the tests of what a virtual machine comes with, and of the playbook.
    offered+=(cloud-init ufw apparmor ansible-core)
fi

make_repository() {
    mkdir -p "$repository"
    mv /var/cache/apt/archives/*.deb "$repository"
    (cd "$repository" && apt-ftparchive packages . >Packages)
    rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/*
    echo "deb [trusted=yes] file:$repository ./" >/etc/apt/sources.list
    apt-get update
}

# shellcheck source=vagrant/bare/node.sh
source "${BASH_SOURCE%/*}/node.sh"

# Nothing can be started while an image is built.
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
apt-get update
apt-get install --yes --no-install-recommends "${installed[@]}"
apt-get clean
apt-get install --yes --no-install-recommends --download-only "${server[@]}" "${offered[@]}"
make_repository
apt-get install --yes --no-install-recommends "${server[@]}"
rm /usr/sbin/policy-rc.d
# The emulated machines of the tests are made by this script too.
[[ -z ${container:-} ]] || adapt_systemd
forget_identity
allow_ssh
