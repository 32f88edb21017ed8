<?xml version="1.0"?>
<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd" [
  <!-- The DTD describes version 1.0; these lines add what version 1.1 allows. -->
  <!ATTLIST parameter reloadable (0|1) #IMPLIED>
  <!ATTLIST action name CDATA #REQUIRED>
]>
<resource-agent name="dual-primary" version="1.2.0">
<version>1.1</version>
<longdesc lang="en">
Manages two writable MySQL or MariaDB servers that replicate from each other semi-synchronously (master-master). A node
continues alone only after its peer is stopped or fenced, and a returning node stays read-only until it has caught up.
Concurrent updates of one row on both nodes are not detected: prefer ocf:baton:mysql, which has a single primary.

The resource must be a plain clone on exactly two nodes, with the meta attribute notify=true and a recurring monitor.
The node attribute RESOURCE-writable is 1 where clients can write.
</longdesc>
<shortdesc lang="en">Two writable MySQL or MariaDB servers</shortdesc>
<parameters>
<parameter name="binary" required="0" reloadable="1">
<longdesc lang="en">
Absolute path of the server binary, not of mysqld_safe. Default: the first that exists of /usr/sbin/mariadbd,
/usr/libexec/mariadbd, /usr/sbin/mysqld and /usr/libexec/mysqld.
</longdesc>
<shortdesc lang="en">Server binary</shortdesc>
<content type="string"/>
</parameter>
<parameter name="config" required="0" reloadable="1">
<longdesc lang="en">
Absolute path of the option file that is passed to the server as --defaults-file. Default: the server reads its standard
option files.
</longdesc>
<shortdesc lang="en">Server configuration file</shortdesc>
<content type="string"/>
</parameter>
<parameter name="datadir" required="0">
<longdesc lang="en">
Absolute path of the data directory. It must be initialised and owned by the server's user, and resources must not share
it. Changing this parameter restarts the database on all nodes.
</longdesc>
<shortdesc lang="en">Data directory</shortdesc>
<content type="string" default="/var/lib/mysql"/>
</parameter>
<parameter name="user" required="0" reloadable="1">
<longdesc lang="en">
Operating system user that the server runs as.
</longdesc>
<shortdesc lang="en">System user of the server</shortdesc>
<content type="string" default="mysql"/>
</parameter>
<parameter name="group" required="0">
<longdesc lang="en">
Operating system group that the server runs with. The server's directories under /run and /var/log are created with this
group. Changing this parameter restarts the database on all nodes.
</longdesc>
<shortdesc lang="en">System group of the server</shortdesc>
<content type="string" default="mysql"/>
</parameter>
<parameter name="pid" required="0" reloadable="1">
<longdesc lang="en">
Absolute path of the PID file. The server writes it for other tools; the agent never reads it.
</longdesc>
<shortdesc lang="en">PID file</shortdesc>
<content type="string" default="/run/mysqld/mysqld.pid"/>
</parameter>
<parameter name="socket" required="0">
<longdesc lang="en">
Absolute path of the Unix socket on which the server accepts the agent and local clients. Changing this parameter
restarts the database on all nodes.
</longdesc>
<shortdesc lang="en">Unix socket</shortdesc>
<content type="string" default="/run/mysqld/mysqld.sock"/>
</parameter>
<parameter name="log" required="0" reloadable="1">
<longdesc lang="en">
Absolute path of the server's error log. It is created if it is missing; an existing file keeps its owner and mode.
</longdesc>
<shortdesc lang="en">Error log</shortdesc>
<content type="string" default="/var/log/mysql/error.log"/>
</parameter>
<parameter name="additional_parameters" required="0" reloadable="1">
<longdesc lang="en">
Options to add to the server's command line, separated by spaces. They cannot override the options with which the agent
starts the server read-only.
</longdesc>
<shortdesc lang="en">Additional server options</shortdesc>
<content type="string"/>
</parameter>
<parameter name="admin_user" required="0" reloadable="1">
<longdesc lang="en">
Database user with which the agent connects to the local socket. By default it uses socket authentication, without a
password. The manual in /usr/share/doc/baton/docs lists the privileges that it needs.
</longdesc>
<shortdesc lang="en">Database user of the agent</shortdesc>
<content type="string" default="root"/>
</parameter>
<parameter name="admin_password_file" required="0" reloadable="1">
<longdesc lang="en">
Absolute path of a file that contains the password of admin_user. It must be owned by root and have mode 0600. Not
needed with socket authentication.
</longdesc>
<shortdesc lang="en">Password file of admin_user</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_user" required="0" reloadable="1">
<longdesc lang="en">
Database user with which the nodes replicate from each other and compare their transaction histories. The manual in
/usr/share/doc/baton/docs lists the privileges that it needs.
</longdesc>
<shortdesc lang="en">Replication user</shortdesc>
<content type="string" default="replica"/>
</parameter>
<parameter name="replication_password_file" required="0" reloadable="1">
<longdesc lang="en">
Absolute path of a file that contains the password of replication_user. It must exist on every node, be owned by root
and have mode 0600.
</longdesc>
<shortdesc lang="en">Password file of replication_user</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_password" required="0" reloadable="1">
<longdesc lang="en">
Password of replication_user. Use it only with Pacemaker's CIB secrets (crm resource secret, pcs resource ... lrm://).
Prefer replication_password_file, which takes precedence if both are set.
</longdesc>
<shortdesc lang="en">Password of replication_user</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_passwd" required="0" reloadable="1">
<longdesc lang="en">
Alias of replication_password, accepted for compatibility with ocf:heartbeat:mysql.
</longdesc>
<shortdesc lang="en">Alias of replication_password</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_port" required="0" reloadable="1">
<longdesc lang="en">
TCP port on which the server of every node accepts replicas, from 1 to 65535.
</longdesc>
<shortdesc lang="en">Replication port</shortdesc>
<content type="integer" default="3306"/>
</parameter>
<parameter name="replication_ssl" required="0" reloadable="1">
<longdesc lang="en">
Whether the nodes connect to each other over TLS.
</longdesc>
<shortdesc lang="en">Use TLS for replication</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="replication_ssl_ca" required="0" reloadable="1">
<longdesc lang="en">
Absolute path, on every node, of a PEM file with the CA certificates that are trusted to sign the servers' certificates.
Default: the system's CA bundle.
</longdesc>
<shortdesc lang="en">CA certificate for replication</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_ssl_cert" required="0" reloadable="1">
<longdesc lang="en">
Absolute path, on every node, of a PEM file with the client certificate that a node presents to its peer.
</longdesc>
<shortdesc lang="en">Client certificate for replication</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_ssl_key" required="0" reloadable="1">
<longdesc lang="en">
Absolute path, on every node, of a PEM file with the private key of replication_ssl_cert.
</longdesc>
<shortdesc lang="en">Client key for replication</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_ssl_verify" required="0" reloadable="1">
<longdesc lang="en">
Whether nodes that connect over TLS verify the peer's certificate chain and host name. If false, they still
verify the chain when replication_ssl_ca is set.
</longdesc>
<shortdesc lang="en">Verify the peer's certificate</shortdesc>
<content type="boolean" default="true"/>
</parameter>
<parameter name="node_addresses" required="0" reloadable="1">
<longdesc lang="en">
Host name or IP address at which the server of each node is reached, as node=address pairs separated by spaces. A node
that is not listed is reached by its node name. Example: n1=192.0.2.11 n2=192.0.2.12
</longdesc>
<shortdesc lang="en">Replication addresses of the nodes</shortdesc>
<content type="string"/>
</parameter>
<parameter name="event_scheduler" required="0" reloadable="1">
<longdesc lang="en">
Whether the event scheduler runs. It runs only on the node with auto_increment_offset=1, while that node is writable.
</longdesc>
<shortdesc lang="en">Run scheduled events on the first node</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="max_lag" required="0" reloadable="1">
<longdesc lang="en">
A node that lags behind its peer by more than this is reported by `baton status`.
A duration such as 500ms, 5s or 2min; a plain number means seconds.
</longdesc>
<shortdesc lang="en">Maximum replication lag</shortdesc>
<content type="string" default="60s"/>
</parameter>
<parameter name="max_slave_lag" required="0" reloadable="1">
<longdesc lang="en">
Alias of max_lag, accepted for compatibility with ocf:heartbeat:mysql.
</longdesc>
<shortdesc lang="en">Alias of max_lag</shortdesc>
<content type="string"/>
</parameter>
<parameter name="alone_after" required="0" reloadable="1">
<longdesc lang="en">
How long a node may fail to receive from a running peer, whose commits wait meanwhile. After that its monitor fails, so
that Pacemaker stops it and the peer continues alone. The node whose name sorts first waits twice as long.
A duration such as 500ms, 5s or 2min; a plain number means seconds.
</longdesc>
<shortdesc lang="en">Wait before a disconnected node is stopped</shortdesc>
<content type="string" default="20s"/>
</parameter>
<parameter name="hang_timeout" required="0" reloadable="1">
<longdesc lang="en">
A server that does not respond within this time is reported as failed. A duration such as 500ms, 5s or 2min; a plain
number means seconds.
</longdesc>
<shortdesc lang="en">Timeout for an unresponsive server</shortdesc>
<content type="string" default="3s"/>
</parameter>
<parameter name="connectivity_check" required="0" reloadable="1">
<longdesc lang="en">
IP address of a host in the clients' network that answers ping; baton setup sets the default gateway. Each monitor pings it.
A node that has had no reply for 5 s is stopped if its peer is writable and has had every reply for 10 s. It then stays
read-only until it has had replies for 10 s. If neither node gets a reply, both continue. The monitor's interval must be at
most 2 s.
</longdesc>
<shortdesc lang="en">Host that a serving node must reach</shortdesc>
<content type="string" default=""/>
</parameter>
<parameter name="write_timeout" required="0" reloadable="1">
<longdesc lang="en">
Each monitor of a writable node writes one row that is not replicated. If the write does not finish within this time, the
disk is considered hung and the node is reported as failed. A stop also waits this long for running writes, and then
kills the server. A duration such as 500ms, 5s or 2min; a plain number means seconds.
</longdesc>
<shortdesc lang="en">Timeout for the write check</shortdesc>
<content type="string" default="5s"/>
</parameter>
<parameter name="rebuild_max_rate" required="0" reloadable="1">
<longdesc lang="en">
The highest rate at which a rebuild copies data from its donor, in MiB per second, or 0 for no limit. It must be well above
the rate at which clients change data.
</longdesc>
<shortdesc lang="en">Rate limit of a rebuild, in MiB/s</shortdesc>
<content type="integer" default="0"/>
</parameter>
<parameter name="self_heal" required="0" reloadable="1">
<longdesc lang="en">
Whether baton-maintenance.service clears failures that the cluster has recovered from, and retries failed starts.
`baton setup` and `baton doctor --fix` turn it on.
</longdesc>
<shortdesc lang="en">Repair automatically what can be repaired safely</shortdesc>
<content type="boolean" default="false"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="300s"/>
<action name="stop" timeout="120s"/>
<action name="monitor" depth="0" timeout="30s" interval="1s"/>
<action name="notify" timeout="30s"/>
<action name="validate-all" timeout="20s"/>
<action name="reload-agent" timeout="20s"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
