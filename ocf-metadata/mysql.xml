<?xml version="1.0"?>
<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd" [
  <!-- The DTD describes version 1.0; these lines add what version 1.1 allows. -->
  <!ATTLIST parameter reloadable (0|1) #IMPLIED>
  <!ATTLIST action name CDATA #REQUIRED>
]>
<resource-agent name="mysql" version="0.1.0">
<version>1.1</version>
<longdesc lang="en">
A MySQL or MariaDB server with GTID replication as a promotable clone. One instance is the primary and takes writes, the others
are replicas. The agent starts every server closed for writes, promotes only after it has compared the candidate with
every survivor, fetches what only a survivor has, and lets a former primary rejoin by itself if it has not diverged.

The clone needs the meta attributes promotable=true, promoted-max=1 and notify=true. As a plain primitive it runs one
server on its own, for example on shared storage.
</longdesc>
<shortdesc lang="en">Promotable MySQL or MariaDB server with provable failover</shortdesc>
<parameters>
<parameter name="binary" required="0" reloadable="1">
<longdesc lang="en">
Absolute path of the server program itself, not of mysqld_safe. By default the first of /usr/sbin/mariadbd, /usr/libexec/mariadbd, /usr/sbin/mysqld, /usr/libexec/mysqld.
</longdesc>
<shortdesc lang="en">Server program</shortdesc>
<content type="string"/>
</parameter>
<parameter name="config" required="0" reloadable="1">
<longdesc lang="en">
Passed to the server as --defaults-file. By default the server reads its usual files.
</longdesc>
<shortdesc lang="en">Configuration file</shortdesc>
<content type="string"/>
</parameter>
<parameter name="datadir" required="0">
<longdesc lang="en">
Must be initialised and belong to the server's user. Every resource needs one of its own. When this changes, Pacemaker restarts
the database on all nodes.
</longdesc>
<shortdesc lang="en">Data directory</shortdesc>
<content type="string" default="/var/lib/mysql"/>
</parameter>
<parameter name="user" required="0" reloadable="1">
<longdesc lang="en">
The server runs under this account.
</longdesc>
<shortdesc lang="en">User of the server</shortdesc>
<content type="string" default="mysql"/>
</parameter>
<parameter name="group" required="0">
<longdesc lang="en">
The server runs with this group too, and its directories under /run and /var/log are created with it.
</longdesc>
<shortdesc lang="en">Group of the server</shortdesc>
<content type="string" default="mysql"/>
</parameter>
<parameter name="pid" required="0" reloadable="1">
<longdesc lang="en">
Written by the server for others; the agent never reads it.
</longdesc>
<shortdesc lang="en">Pid file</shortdesc>
<content type="string" default="/run/mysqld/mysqld.pid"/>
</parameter>
<parameter name="socket" required="0">
<longdesc lang="en">
Where the server listens for the agent and for local clients. When this changes, Pacemaker restarts the database on all nodes.
</longdesc>
<shortdesc lang="en">Unix socket</shortdesc>
<content type="string" default="/run/mysqld/mysqld.sock"/>
</parameter>
<parameter name="log" required="0" reloadable="1">
<longdesc lang="en">
The server's error log. Created if it is missing; an existing file keeps its owner and mode.
</longdesc>
<shortdesc lang="en">Error log</shortdesc>
<content type="string" default="/var/log/mysql/error.log"/>
</parameter>
<parameter name="additional_parameters" required="0" reloadable="1">
<longdesc lang="en">
Options added to the server's command line, separated by blanks. They cannot undo the options with which the agent starts the server closed for writes.
</longdesc>
<shortdesc lang="en">More server options</shortdesc>
<content type="string"/>
</parameter>
<parameter name="admin_user" required="0" reloadable="1">
<longdesc lang="en">
Account on the local socket, by default authenticated by the socket itself, without a password. It needs the privileges listed in /usr/share/doc/baton/docs/operations.md.
</longdesc>
<shortdesc lang="en">Account of the agent</shortdesc>
<content type="string" default="root"/>
</parameter>
<parameter name="admin_password_file" required="0" reloadable="1">
<longdesc lang="en">
File with the password, owned by root and mode 0600. Not needed with socket authentication.
</longdesc>
<shortdesc lang="en">Password of admin_user</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_user" required="0" reloadable="1">
<longdesc lang="en">
Account with which replicas connect to the primary, and nodes compare their histories. It needs the privileges listed in /usr/share/doc/baton/docs/operations.md.
</longdesc>
<shortdesc lang="en">Replication account</shortdesc>
<content type="string" default="replica"/>
</parameter>
<parameter name="replication_password_file" required="0" reloadable="1">
<longdesc lang="en">
File with the password, owned by root and mode 0600, on every node.
</longdesc>
<shortdesc lang="en">Password of replication_user</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_password" required="0" reloadable="1">
<longdesc lang="en">
Only for a value that Pacemaker's secrets resolve (crm resource secret, pcs resource ... lrm://). Prefer replication_password_file,
which counts where both are given.
</longdesc>
<shortdesc lang="en">Password of replication_user, as a parameter</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_passwd" required="0" reloadable="1">
<longdesc lang="en">
Understood for configurations written for ocf:heartbeat:mysql.
</longdesc>
<shortdesc lang="en">Older name of replication_password</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_port" required="0" reloadable="1">
<longdesc lang="en">
The port on which every node's server accepts replicas.
</longdesc>
<shortdesc lang="en">Port of the servers</shortdesc>
<content type="integer" default="3306"/>
</parameter>
<parameter name="replication_ssl" required="0" reloadable="1">
<longdesc lang="en">
Replicas connect with TLS.
</longdesc>
<shortdesc lang="en">Encrypt replication</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="replication_ssl_ca" required="0" reloadable="1">
<longdesc lang="en">
Absolute path, on every node. By default the system's certificate authorities.
</longdesc>
<shortdesc lang="en">CA of the servers' certificates</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_ssl_cert" required="0" reloadable="1">
<longdesc lang="en">
Absolute path, on every node.
</longdesc>
<shortdesc lang="en">Certificate of the replica</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_ssl_key" required="0" reloadable="1">
<longdesc lang="en">
Absolute path, on every node.
</longdesc>
<shortdesc lang="en">Key of the replica's certificate</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication_ssl_verify" required="0" reloadable="1">
<longdesc lang="en">
Whether its chain and its name are verified.
</longdesc>
<shortdesc lang="en">Verify the primary's certificate</shortdesc>
<content type="boolean" default="true"/>
</parameter>
<parameter name="node_addresses" required="0" reloadable="1">
<longdesc lang="en">
A list of node=address, separated by blanks. A node that is not listed is reached by its name.
</longdesc>
<shortdesc lang="en">Addresses of the nodes for replication</shortdesc>
<content type="string"/>
</parameter>
<parameter name="replication" required="0" reloadable="1">
<longdesc lang="en">
semi-sync: a commit returns only after a replica has received it, without a silent fallback; when a replica is lost,
commits wait until it is back or the cluster knows that it is off. async: a commit does not wait, and a failover may lose
the last ones.
</longdesc>
<shortdesc lang="en">Kind of replication</shortdesc>
<content type="string" default="semi-sync"/>
</parameter>
<parameter name="loss" required="0" reloadable="1">
<longdesc lang="en">
What to do when nothing proves that a candidate has every transaction that was acknowledged to a client. never: refuse the
promotion and name the nodes that are needed; with replication=async there is no such proof, and only a survivor that
does not say what it has is waited for. bounded: promote the best node that can be reached, and record what is not proven.
</longdesc>
<shortdesc lang="en">never or bounded</shortdesc>
<content type="string" default="never"/>
</parameter>
<parameter name="on_divergence" required="0" reloadable="1">
<longdesc lang="en">
What follows when a node has data that the primary does not have. quarantine: it serves nobody and is not promoted until an
administrator has looked. rebuild: it also gets a copy of another node's data, as by baton rebuild, one node at a time. Its own
data are kept in .baton/old in the data directory; while they are there, and where there is no room for both, it waits for an
administrator.
</longdesc>
<shortdesc lang="en">quarantine or rebuild</shortdesc>
<content type="string" default="quarantine"/>
</parameter>
<parameter name="event_scheduler" required="0" reloadable="1">
<longdesc lang="en">
Whether the primary runs events. The scheduler is off on every other node, because an event writes with the privileges
of its definer, read-only or not. An event that was created on another primary is disabled on this one until somebody
enables it with ALTER EVENT.
</longdesc>
<shortdesc lang="en">Run events on the primary</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="max_lag" required="0" reloadable="1">
<longdesc lang="en">
A replica further behind is named by `baton status`, is promoted only if none within the limit is left, and loses its reader
attribute. It goes on acknowledging: what it has received counts.
</longdesc>
<shortdesc lang="en">Greatest lag of a replica</shortdesc>
<content type="string" default="60s"/>
</parameter>
<parameter name="max_slave_lag" required="0" reloadable="1">
<longdesc lang="en">
Understood for configurations written for ocf:heartbeat:mysql.
</longdesc>
<shortdesc lang="en">Older name of max_lag</shortdesc>
<content type="string"/>
</parameter>
<parameter name="trusted_accounts" required="0" reloadable="1">
<longdesc lang="en">
Users, or accounts as user@host, that may write to a read-only MariaDB and are known not to: validate-all does not name them.
</longdesc>
<shortdesc lang="en">Accounts that may bypass read_only</shortdesc>
<content type="string" default=""/>
</parameter>
<parameter name="reader_attribute" required="0" reloadable="1">
<longdesc lang="en">
Name of a node attribute for the rules of an address that readers use: set to 1 where reads are served by the primary or by a
healthy replica within max_lag, to 0 elsewhere. Empty: the attribute "readable" is set if a constraint uses it, at most a
minute after the constraint was added. Otherwise none is set, and failovers are a little quicker.
</longdesc>
<shortdesc lang="en">Node attribute for readers</shortdesc>
<content type="string" default=""/>
</parameter>
<parameter name="alone_after" required="0" reloadable="1">
<longdesc lang="en">
How long commits wait for an acknowledgement that does not come, while the replicas cannot be reached but are not known to be
off. After that the primary runs alone and its monitor says so, until a replica acknowledges again. No confirmed transaction is
lost by that, but meanwhile no other node can be promoted unless it has everything.
</longdesc>
<shortdesc lang="en">Longest wait for an acknowledgement</shortdesc>
<content type="string" default="20s"/>
</parameter>
<parameter name="apply_stall_timeout" required="0" reloadable="1">
<longdesc lang="en">
A promotion first applies the relay log. If no transaction is committed for this long, the promotion is refused and tried again
later. Empty: it waits up to the timeout of the promote operation, which suits large transactions.
</longdesc>
<shortdesc lang="en">Longest time without progress in a promotion</shortdesc>
<content type="string" default=""/>
</parameter>
<parameter name="hang_timeout" required="0" reloadable="1">
<longdesc lang="en">
A server that does not answer within this time is reported as failed.
</longdesc>
<shortdesc lang="en">Longest silence of a server</shortdesc>
<content type="string" default="3s"/>
</parameter>
<parameter name="write_timeout" required="0" reloadable="1">
<longdesc lang="en">
Each monitor of a primary writes one row that is not replicated. If that is not done within this time, or within half of what the monitor may take, the disk hangs, and the primary is reported as failed. A demotion kills a server that has not finished its writes, and rolled back those of the sessions that were ended, after this time.
</longdesc>
<shortdesc lang="en">Longest time that a primary may take to write</shortdesc>
<content type="string" default="5s"/>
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
