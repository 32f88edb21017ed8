# The .deb and the .rpm. packaging/build sets the variables.
name: baton
version: ${VERSION}
version_schema: none
arch: ${ARCH}
section: database
maintainer: baton maintainers <maintainers@baton.invalid>
license: Apache-2.0
description: |-
  high availability for MySQL and MariaDB under Pacemaker
  baton provides automatic failover for replicated MySQL and MariaDB servers.
  By default it promotes only a replica that has every committed transaction.
  The package contains the OCF resource agents for the database and its virtual
  IP, a fence agent, and the baton administration command.
contents:
  - src: ${TREE}
    dst: /
    type: tree
    expand: true
  - {src: packaging/copyright, dst: /usr/share/doc/baton/copyright, packager: deb, file_info: {mode: 0644}}
  - {src: packaging/lintian, dst: /usr/share/lintian/overrides/baton, packager: deb, file_info: {mode: 0644}}
  - {src: packaging/placeholder.conf, dst: /usr/share/baton/placeholder.conf, file_info: {mode: 0644}}
  - {src: packaging/pacemaker.conf, dst: /usr/lib/systemd/system/pacemaker.service.d/baton.conf, file_info: {mode: 0644}}
  - {src: packaging/needrestart.conf, dst: /etc/needrestart/conf.d/baton.conf, type: config, packager: deb, file_info: {mode: 0644}}
  - {src: packaging/dpkg.cfg, dst: /etc/dpkg/dpkg.cfg.d/baton, type: config, packager: deb, file_info: {mode: 0644}}
  - {src: packaging/dpkg-hook, dst: /usr/lib/baton/dpkg-hook, packager: deb, file_info: {mode: 0755}}
scripts:
  postinstall: packaging/installed
  preremove: packaging/removing
rpm:
  buildhost: localhost
overrides:
  deb:
    depends: [corosync, pacemaker (>= 2.1.2), pacemaker-cli-utils]
    recommends: [mariadb-server | virtual-mysql-server, openssh-client, nftables]
  rpm:
    depends: [corosync, pacemaker >= 2.1.2, pacemaker-cli]
    recommends: [mariadb-server, openssh-clients, nftables]
