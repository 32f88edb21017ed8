# shellcheck shell=bash
# Functions that turn a system with systemd and SSH into a lab node.

# These units need devices, or would change the kernel that the host shares with its containers.
adapt_systemd() {
    systemctl mask systemd-udevd{.service,-control.socket,-kernel.socket} systemd-udev-trigger.service \
        systemd-{sysctl,modules-load,binfmt,pstore}.service modprobe@.service {getty@,console-getty,getty-static}.service \
        proc-sys-fs-binfmt_misc.{auto,}mount sys-kernel-{config,debug,tracing}.mount sys-fs-fuse-connections.mount \
        dev-hugepages.mount {fstrim,apt-daily,apt-daily-upgrade,e2scrub_all,logrotate}.timer e2scrub_reap.service
}

# Each node creates its own at the first boot.
forget_identity() {
    : >/etc/machine-id
    rm -f /var/lib/dbus/machine-id /var/lib/mysql/auto.cnf
}

# Each node logs in to the others without a question.
allow_ssh() {
    install -d -m 700 /root/.ssh
    mkdir -p /etc/ssh/ssh_config.d
    ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
    cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
    printf 'StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel ERROR\n' >/etc/ssh/ssh_config.d/lab.conf
}
