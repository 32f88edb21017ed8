#!/usr/bin/env bash
# Installs Debian's builds of the programs that a RHEL node has, or can install.
set -Eeuo pipefail

# Nothing can be started while an image is built.
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
export DEBIAN_FRONTEND=noninteractive
apt-get update
apt-get install --yes --no-install-recommends systemd systemd-sysv dbus openssh-client openssh-server iproute2 procps sudo tzdata \
    openssl netbase dnf dnf-plugins-core rpm createrepo-c patchelf firewalld nftables corosync pacemaker pacemaker-cli-utils pcs
apt-get clean
rm /usr/sbin/policy-rc.d
