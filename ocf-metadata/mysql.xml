<?xml version="1.0"?>
<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd" [
  <!-- The DTD describes version 1.0; these lines add what version 1.1 allows. -->
  <!ATTLIST parameter reloadable (0|1) #IMPLIED>
  <!ATTLIST action name CDATA #REQUIRED>
]>
<resource-agent name="mysql" version="1.2.0">
<version>1.1</version>
<longdesc lang="en">
Manages a MySQL or MariaDB server with GTID replication as a promotable clone. One instance is the primary and accepts
writes; the others are replicas. The agent starts every server read-only. Before a promotion it compares the candidate
with every surviving node and fetches any transactions that the candidate lacks. A former primary rejoins automatically
unless it has errant transactions.

The clone needs the meta attributes promotable=true, promoted-max=1 and notify=true. As a plain primitive, the agent
runs one standalone server, for example on shared storage.
</longdesc>
<shortdesc lang="en">MySQL or MariaDB replication with automatic failover</shortdesc>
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
Database user with which replicas connect to the primary and nodes compare their transaction histories. The manual in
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
Whether replicas connect to the primary over TLS.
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
Absolute path, on every node, of a PEM file with the client certificate that a replica presents to the primary.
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
Whether replicas that connect over TLS verify the primary's certificate chain and host name. If false, they still
verify the chain when replication_ssl_ca is set.
</longdesc>
<shortdesc lang="en">Verify the primary's certificate</shortdesc>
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
<parameter name="replication" required="0" reloadable="1">
<longdesc lang="en">
semi-sync: semi-synchronous replication. A commit returns only after a replica has received the transaction, and the
server never falls back to asynchronous replication silently. When a replica is lost, commits wait until it is back or
the cluster knows that it is down; see also alone_after.

async: asynchronous replication. A commit does not wait for a replica, and a failover may lose the most recent
transactions.
</longdesc>
<shortdesc lang="en">Replication mode: semi-sync or async</shortdesc>
<content type="string" default="semi-sync"/>
</parameter>
<parameter name="loss" required="0" reloadable="1">
<longdesc lang="en">
What to do when the agent cannot prove that a promotion candidate has every transaction whose commit was confirmed to a
client.

never: refuse the promotion and report which nodes are needed. With replication=async no such proof is possible, so the
promotion waits only for a surviving node that has not reported its position.

bounded: promote the best reachable node, and record what could not be proven.
</longdesc>
<shortdesc lang="en">Data loss policy: never or bounded</shortdesc>
<content type="string" default="never"/>
</parameter>
<parameter name="on_divergence" required="0" reloadable="1">
<longdesc lang="en">
What to do when a node has data that the primary does not have (errant transactions).

quarantine: the node serves no clients and is not promoted until an administrator has resolved the problem.

rebuild: the node is quarantined and then reseeded automatically from another node, as by `baton rebuild`, one node at a
time. Its old data is kept in .baton/old in the data directory. If old data is already there, or the disk has no room
for both copies, the node waits for an administrator.
</longdesc>
<shortdesc lang="en">Errant transaction policy: quarantine or rebuild</shortdesc>
<content type="string" default="quarantine"/>
</parameter>
<parameter name="event_scheduler" required="0" reloadable="1">
<longdesc lang="en">
Whether the event scheduler runs on the primary. It is always off on the other nodes, because an event writes with its
definer's privileges even on a read-only server. With this set, a new primary enables the events that were enabled on
the previous one.
</longdesc>
<shortdesc lang="en">Run scheduled events on the primary</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="max_lag" required="0" reloadable="1">
<longdesc lang="en">
A replica that lags by more than this is reported by `baton status`, loses its reader attribute, and is promoted only if
no replica within the limit is left. It still acknowledges transactions as a semi-synchronous replica, because that
depends on what it has received, not on what it has applied. A duration such as 500ms, 5s or 2min; a plain number means
seconds.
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
<parameter name="trusted_accounts" required="0" reloadable="1">
<longdesc lang="en">
Database users, as user or user@host and separated by spaces, that have the privilege to write to a read-only MariaDB
server but are trusted not to. The validate-all action does not report them.
</longdesc>
<shortdesc lang="en">Users that may bypass read_only</shortdesc>
<content type="string" default=""/>
</parameter>
<parameter name="reader_attribute" required="0" reloadable="1">
<longdesc lang="en">
Name of a node attribute for the location rules of a reader virtual IP. It is 1 on the primary and on healthy replicas
within max_lag, and 0 on other nodes. A replica that loses the connection to its primary keeps its value for max_lag.

If this parameter is empty, the attribute "readable" is set only if a constraint uses it, at most one minute after the
constraint was added. Otherwise no attribute is set, which makes failover slightly faster.
</longdesc>
<shortdesc lang="en">Node attribute for read traffic</shortdesc>
<content type="string" default=""/>
</parameter>
<parameter name="alone_after" required="0" reloadable="1">
<longdesc lang="en">
How long commits wait while no semi-synchronous acknowledgement arrives and the replicas are not known to be down;
baton setup sets 1s. After that the primary falls back to asynchronous replication, and its monitor reports this until a replica
acknowledges again. The fallback itself loses no committed transaction, but while it lasts another node can be promoted
only if it has every transaction. A duration such as 500ms, 5s or 2min; a plain number means seconds.
</longdesc>
<shortdesc lang="en">Wait before falling back to asynchronous replication</shortdesc>
<content type="string" default="20s"/>
</parameter>
<parameter name="apply_stall_timeout" required="0" reloadable="1">
<longdesc lang="en">
A promotion first applies the relay log. If no transaction is committed for this long, the promotion is refused and
retried later. Rarely needed: with on-fail=demote, a promotion that waits for more than 10 s is postponed anyway.
A duration such as 500ms, 5s or 2min; a plain number means seconds.
</longdesc>
<shortdesc lang="en">Timeout for a stalled relay log during promotion</shortdesc>
<content type="string" default=""/>
</parameter>
<parameter name="max_ack_latency" required="0" reloadable="1">
<longdesc lang="en">
If semi-sync acknowledgements keep taking longer than this, the primary falls back to asynchronous replication until its
replica is fast again. 0 turns this off; baton setup sets 75ms.
A duration such as 500ms, 5s or 2min; a plain number means seconds.
</longdesc>
<shortdesc lang="en">Latency from which commits stop waiting for a replica</shortdesc>
<content type="string" default="0"/>
</parameter>
<parameter name="max_probe_latency" required="0" reloadable="1">
<longdesc lang="en">
If the primary's own probes keep taking longer than this, and its clients' commit rate has fallen far, a fast semi-sync
replica takes over in a switchover, at most once a day. 0 turns this off; baton setup sets 50ms.
A duration such as 500ms, 5s or 2min; a plain number means seconds.
</longdesc>
<shortdesc lang="en">Latency from which a slow primary is replaced</shortdesc>
<content type="string" default="0"/>
</parameter>
<parameter name="warmup_timeout" required="0" reloadable="1">
<longdesc lang="en">
How long a replica may load the pages of the primary's InnoDB buffer pool: before a switchover, and every ten minutes.
0 turns both off. A duration such as 500ms, 5s or 2min; a plain number means seconds.
</longdesc>
<shortdesc lang="en">Time limit for a buffer pool warm-up</shortdesc>
<content type="string" default="60s"/>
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
A semi-synchronous primary that has had no reply for 5 s is replaced by a replica that has had every reply for 10 s. If no
node gets a reply, nothing moves. The interval of the replicas' monitor must be at most 2 s.
</longdesc>
<shortdesc lang="en">Host that a serving node must reach</shortdesc>
<content type="string" default=""/>
</parameter>
<parameter name="write_timeout" required="0" reloadable="1">
<longdesc lang="en">
Each monitor of the primary writes one row that is not replicated. If the write does not finish within this time, or
within half of the monitor's timeout if that is shorter, the disk is considered hung and the primary is reported as
failed. A demotion also waits this long for the server to finish its writes and to roll back those of terminated
sessions, and then kills the server. A duration such as 500ms, 5s or 2min; a plain number means seconds.
</longdesc>
<shortdesc lang="en">Timeout for the primary's write check</shortdesc>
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
Whether baton-maintenance.service clears failures that the cluster has recovered from, retries failed starts, and
repairs or rebuilds a replica that has no committed data of its own. `baton setup` and `baton doctor --fix` turn it on.
</longdesc>
<shortdesc lang="en">Repair automatically what can be repaired safely</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="pre_promote_hook" required="0" reloadable="1">
<longdesc lang="en">
Absolute path, on every node, of a program that runs as root on a node before it is promoted. If it fails, times out or
cannot be run, the promotion is vetoed and another node is tried. Only root may be able to write to the file. The manual
in /usr/share/doc/baton/docs lists the environment variables of hooks.
</longdesc>
<shortdesc lang="en">Hook before a promotion, with a veto</shortdesc>
<content type="string"/>
</parameter>
<parameter name="post_promote_hook" required="0" reloadable="1">
<longdesc lang="en">
Absolute path, on every node, of a program that runs as root on the new primary once it is writable. The virtual IP
starts after it. A failure is reported by `baton status` and has no other effect.
</longdesc>
<shortdesc lang="en">Hook after a promotion</shortdesc>
<content type="string"/>
</parameter>
<parameter name="pre_demote_hook" required="0" reloadable="1">
<longdesc lang="en">
Absolute path, on every node, of a program that runs as root on the primary before it is demoted, also if its server has
crashed. A failure is reported by `baton status` and has no other effect.
</longdesc>
<shortdesc lang="en">Hook before a demotion</shortdesc>
<content type="string"/>
</parameter>
<parameter name="post_demote_hook" required="0" reloadable="1">
<longdesc lang="en">
Absolute path, on every node, of a program that runs as root on the former primary once its server is read-only or down.
The next promotion starts after it. A failure is reported by `baton status` and has no other effect.
</longdesc>
<shortdesc lang="en">Hook after a demotion</shortdesc>
<content type="string"/>
</parameter>
<parameter name="hook_timeout" required="0" reloadable="1">
<longdesc lang="en">
Time after which a hook is killed together with its process group. A hook never gets more than half of the time that is
left of its operation, and pre_demote_hook a quarter. A duration such as 500ms, 5s or 2min; a plain number means
seconds.
</longdesc>
<shortdesc lang="en">Time limit for each hook</shortdesc>
<content type="string" default="10s"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="300s"/>
<action name="stop" timeout="120s"/>
<action name="monitor" depth="0" timeout="10s" interval="2s" role="Unpromoted"/>
<action name="monitor" depth="0" timeout="10s" interval="1s" role="Promoted"/>
<action name="promote" timeout="180s"/>
<action name="demote" timeout="30s"/>
<action name="notify" timeout="30s"/>
<action name="validate-all" timeout="20s"/>
<action name="reload-agent" timeout="20s"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
