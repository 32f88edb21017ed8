#!/bin/sh
# Process 1 of a node, until it becomes systemd.
set -e

# Some engines serve a container's own files through FUSE, which makes starting a program and installing a package several times
# slower. /usr is therefore a kernel overlay of two volumes: the image's /usr, which all nodes share, and this node's changes.
changes=/mnt/usr-changes
mkdir -p $changes/upper $changes/work
mount -t overlay -o lowerdir=/mnt/usr-image,upperdir=$changes/upper,workdir=$changes/work overlay /usr ||
    echo 'boot: continuing without an overlay on /usr'

# sid's systemd needs cgroup v2, also on a host that mounts v1 there. The container sees only its own cgroup.
if [ "$LAB_FLAVOUR" = sid ] && [ ! -e /sys/fs/cgroup/cgroup.procs ]; then
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
fi
exec /sbin/init
