#!/usr/bin/env bash
# Moves the cluster's programs into a disabled dnf repository, installs MySQL from an rpm, and removes Debian's package tools.
# usage: convert.sh CONDA_PREFIX
set -Eeuo pipefail

conda=${1:?usage: convert.sh CONDA_PREFIX}
here=${BASH_SOURCE%/*}
repositories=/opt/baton-lab/repositories
work=$(mktemp --directory)

# REPOSITORY NAME VERSION [HEADER]: packages the tree $work/NAME. HEADER has further lines for the spec file.
build_rpm() {
    local repository=$repositories/$1 name=$2 version=$3 tree=$work/$2
    mkdir -p "$repository" "$tree"
    {
        printf 'Name: %s\nVersion: %s\nRelease: 1.el9\nSummary: lab\nLicense: various\nAutoReqProv: no\n' "$name" "$version"
        printf '%b\n%%description\nlab\n%%files\n' "${4:-}"
        find "$tree" ! -type d -printf '"/%P"\n'
        find "$tree" -mindepth 1 -type d -empty -printf '%%dir %%attr(%m,%u,%g) "/%P"\n'
    } >"$work/$name.spec"
    rpmbuild --quiet -bb --buildroot "$tree" --define "_rpmdir $repository" --define '_binary_payload w1.gzdio' \
        --define '_build_id_links none' "$work/$name.spec"
}

# DEBIAN_NAME RHEL_NAME [HEADER]: takes a package's files off the system. RHEL has neither init scripts nor a default cluster.
convert_package() {
    local file
    mkdir -p "$work/$2"
    while read -r file; do
        [[ -f $file || -L $file && ! -d $file ]] || continue
        [[ $file == /etc/init.d/* || $file == /etc/corosync/corosync.conf ]] ||
            cp --archive --parents "$(realpath "${file%/*}")/${file##*/}" "$work/$2"
        rm "$file"
    done < <(dpkg-query --listfiles "$1")
    build_rpm highavailability "$2" "$(dpkg-query --show --showformat '${source:Upstream-Version}' "$1")" "${3:-}"
}

convert_cluster() {
    systemctl disable corosync pacemaker pcsd
    rm -rf /var/log/corosync /etc/corosync/authkey
    mkdir -p "$work/corosync/var/log/cluster"
    convert_package corosync corosync
    convert_package pacemaker-cli-utils pacemaker-cli
    convert_package pacemaker pacemaker 'Requires: corosync, pacemaker-cli'
}

build_mysql() {
    local tree=$work/mysql-server program
    mkdir -p "$tree"/usr/{bin,sbin,lib,libexec,lib64/mysql,share/mysql} "$tree/etc/my.cnf.d"
    cp --archive "$conda"/lib/. "$tree/usr/lib64/mysql"
    cp --archive "$conda"/share/mysql/. "$tree/usr/share/mysql"
    find "$tree" -type d -empty -path '*/mysql/*' -delete
    for program in "$conda"/bin/*; do
        patchelf --force-rpath --set-rpath /usr/lib64/mysql --output "$tree/usr/bin/${program##*/}" "$program"
    done
    chmod 755 "$tree"/usr/bin/*
    mv "$tree/usr/bin/mysqld" "$tree/usr/libexec"
    ln --symbolic ../libexec/mysqld "$tree/usr/sbin/mysqld"
    # This build looks for plugins in BASEDIR/lib/plugin.
    ln --symbolic ../lib64/mysql/plugin "$tree/usr/lib/plugin"
    install -D --mode 644 "$here/mysqld.service" "$tree/usr/lib/systemd/system/mysqld.service"
    install -D --mode 644 /dev/stdin "$tree/usr/lib/tmpfiles.d/mysql.conf" <<<'d /run/mysqld 0755 mysql mysql -'
    install -d -o mysql -g mysql -m 755 "$tree"/{var/lib/mysql,run/mysqld}
    install -d -o mysql -g mysql -m 750 "$tree"/var/{lib/mysql-files,log/mysql}
    printf '[client-server]\n[mysqld]\n!includedir /etc/my.cnf.d\n' >"$tree/etc/my.cnf"
    printf '%s\n' '[mysqld]' datadir=/var/lib/mysql socket=/var/lib/mysql/mysql.sock log-error=/var/log/mysql/mysqld.log \
        pid-file=/run/mysqld/mysqld.pid >"$tree/etc/my.cnf.d/mysql-server.cnf"
    # RHEL's build has these as defaults.
    printf '%s\n' '[mysqld]' mysqlx-socket=/var/lib/mysql/mysqlx.sock secure-file-priv=/var/lib/mysql-files \
        '[client]' socket=/var/lib/mysql/mysql.sock >"$tree/etc/my.cnf.d/build.cnf"
    build_rpm appstream mysql-server "$("$conda/bin/mysqld" --version | awk '{ print $3 }')"
}

# ID ENABLED
add_repository() {
    createrepo_c --quiet "$repositories/$1"
    printf '[%s]\nname=%s\nbaseurl=file://%s\ngpgcheck=0\nenabled=%s\n' "$1" "$1" "$repositories/$1" "$2" >"/etc/yum.repos.d/$1.repo"
}

become_rhel() {
    printf '%s\n' 'NAME="baton lab"' 'ID="lab"' 'ID_LIKE="rhel centos fedora"' 'VERSION_ID="9"' \
        'PRETTY_NAME="Debian 12 in the layout of RHEL 9"' >/usr/lib/os-release
    rm -rf /usr/bin/{apt,dpkg}* /etc/{apt,dpkg,mysql,debian_version}
}

mkdir -p /etc/rpm /etc/dnf/vars /etc/yum.repos.d /etc/sysconfig
# Debian's rpm would keep its database in root's home directory.
echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros
# RHEL has this plugin in a package of its own.
printf '[main]\nenabled=false\n' >/etc/dnf/plugins/local.conf
echo 9 >/etc/dnf/vars/releasever
useradd --system --user-group --home-dir /var/lib/mysql --shell /usr/sbin/nologin mysql

convert_cluster
build_mysql
# These stay Debian's files, so the rpm database only has to know of them.
build_rpm appstream nftables 1.0.6 'Provides: /bin/sh'
add_repository appstream 1
add_repository highavailability 0
dnf install --assumeyes nftables mysql-server
systemctl enable mysqld firewalld
systemctl disable nftables

# shellcheck source=vagrant/bare/node.sh
source "$here/../bare/node.sh"
adapt_systemd
forget_identity
allow_ssh
become_rhel
rm -r "$work"
