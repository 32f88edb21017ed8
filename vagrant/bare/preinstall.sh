#!/usr/bin/env bash
# Installs the packages that `baton setup` would install, and the tools with which tests inject faults. Starts no cluster.
set -Eeuo pipefail

packages=(corosync pacemaker pacemaker-cli-utils crmsh nftables socat strace)
if command -v mariadbd >/dev/null; then
    packages+=(mariadb-backup)
fi

printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get install --yes --no-install-recommends "${packages[@]}"
rm /usr/sbin/policy-rc.d
systemctl disable corosync pacemaker
