<?xml version="1.0"?>
<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd" [
  <!ATTLIST parameter reloadable CDATA #IMPLIED>
  <!ATTLIST parameter unique-group CDATA #IMPLIED>
  <!ATTLIST action name CDATA #REQUIRED>
]>
<resource-agent name="floating-ip" version="0.1.0">
<version>1.1</version>

<longdesc lang="en">
Brings an IPv4 or IPv6 address to a node, announces it to the neighbours, watches it, and takes it away for certain.

The address is added through the kernel's netlink interface and announced before the start action returns, with gratuitous
ARP, both as request and as reply, or with an unsolicited neighbour advertisement; a few repetitions follow in the
background, as long as the address is there. An address that is already there is announced again. Stop removes every copy of the address, on every interface (loopback included) and
with every prefix length, also when the interface was renamed or the parameters were changed in the meantime, and
succeeds only when the kernel no longer lists it. Other addresses of the same network stay, whatever the setting of
promote_secondaries. The TCP connections to the address are reset, so that clients need not wait for a timeout.

Monitor reports a lost carrier or an interface that is not ready as "not running", an address that another host answers
for (IPv6) as an error. With the check level 10 it asks the network for another owner (IPv4, 0.2 seconds): an address that
serves and has one is degraded (190).

An interface that is switched off is never switched on: a start there fails and says so.

Parameters have the names and meanings of ocf:heartbeat:IPaddr2. Addresses that this agent added carry the protocol
number 98 (`ip -d address`, Linux 5.18 or later).
</longdesc>
<shortdesc lang="en">The IP address that clients use</shortdesc>

<parameters>
<parameter name="ip" required="1" unique-group="address">
<longdesc lang="en">
The IPv4 or IPv6 address, without a prefix length. Examples: 192.0.2.10, 2001:db8::10
</longdesc>
<shortdesc lang="en">IPv4 or IPv6 address</shortdesc>
<content type="string" />
</parameter>

<parameter name="nic" required="0">
<longdesc lang="en">
The network interface, by its name or an alternative name. Without it, the interface of the directly connected network
that contains the address is used: the network with the longest prefix, then the lowest metric. Link-local addresses need
it. A copy on another interface that this agent did not put there is reported as an error, and start replaces it.
</longdesc>
<shortdesc lang="en">Network interface</shortdesc>
<content type="string" />
</parameter>

<parameter name="cidr_netmask" required="0">
<longdesc lang="en">
The prefix length, from 1 to 32, for IPv6 to 128; a netmask such as 255.255.255.0 is understood as well. Without it, that of the directly
connected network is used.
</longdesc>
<shortdesc lang="en">Prefix length</shortdesc>
<content type="string" />
</parameter>

<parameter name="netmask" required="0">
<longdesc lang="en">
An older name of cidr_netmask.
</longdesc>
<shortdesc lang="en">Older name of cidr_netmask</shortdesc>
<content type="string" />
</parameter>

<parameter name="broadcast" required="0">
<longdesc lang="en">
The broadcast address that belongs to the address: `+` for the last address of its network, `-` for the first, or an
address. Networks of one or two addresses have none.
</longdesc>
<shortdesc lang="en">Broadcast address</shortdesc>
<content type="string" default="+" />
</parameter>

<parameter name="iflabel" required="0">
<longdesc lang="en">
A label for an IPv4 address, shown by tools such as ifconfig. The interface's name, a colon and the label may have 15
characters together. One that is written in nic counts before this one.
</longdesc>
<shortdesc lang="en">Label of the address</shortdesc>
<content type="string" />
</parameter>

<parameter name="arp_count" required="0" reloadable="1">
<longdesc lang="en">
How often the address is announced after a start, from 1 to 1000. Each announcement is an ARP request and an ARP reply,
or a neighbour advertisement. The
first one is sent before start returns.
</longdesc>
<shortdesc lang="en">Number of announcements</shortdesc>
<content type="integer" default="6" />
</parameter>

<parameter name="arp_interval" required="0" reloadable="1">
<longdesc lang="en">
Milliseconds between two announcements, from 10 to 3600000. Without it, the announcements are repeated 50, 200, 500, 1000
and 2000 milliseconds after the first one, and then every second.
</longdesc>
<shortdesc lang="en">Milliseconds between announcements</shortdesc>
<content type="integer" />
</parameter>

<parameter name="arp_bg" required="0" reloadable="1">
<longdesc lang="en">
Whether start returns after the first announcement, while the others follow in the background. With false, start returns
after the last one.
</longdesc>
<shortdesc lang="en">Repeat announcements in the background</shortdesc>
<content type="boolean" default="true" />
</parameter>

<parameter name="arp_count_refresh" required="0" reloadable="1">
<longdesc lang="en">
How often the address is announced at each recurring monitor, from 0 to 10. Only for networks whose switches or routers
forget it.
</longdesc>
<shortdesc lang="en">Announcements at each monitor</shortdesc>
<content type="integer" default="0" />
</parameter>

<parameter name="announce_to" required="0" reloadable="1">
<longdesc lang="en">
Hosts that get an announcement of their own (unicast): for routers and hosts that ignore gratuitous ARP and unsolicited
neighbour advertisements. A list of: "gateway" (the next hops of the default routes over the interface),
"neighbours" (at most 64 that this node talked to lately), and addresses of hosts. Example: gateway, 192.0.2.7
</longdesc>
<shortdesc lang="en">Hosts to announce to by unicast</shortdesc>
<content type="string" />
</parameter>

<parameter name="run_arping" required="0" reloadable="1">
<longdesc lang="en">
IPv4: whether start first asks the network if another host has the address, and refuses to add it then. Takes 0.2
seconds. Not needed where the last owner is fenced before this start. IPv6 addresses are asked for by the kernel, see
nodad.
</longdesc>
<shortdesc lang="en">Ask for another owner first</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="nodad" required="0" reloadable="1">
<longdesc lang="en">
IPv6: whether the address is used and announced without asking the network for another owner (duplicate address
detection). Right where the last owner is fenced before this start: the fastest start. With false the kernel asks; the
address is announced when nobody answered within 0.2 seconds, where the kernel knows optimistic detection, or when the
kernel has finished, after one or two seconds. An owner that answers is given half a second to leave, twice; then start
fails and leaves nothing behind.
</longdesc>
<shortdesc lang="en">IPv6: without duplicate address detection</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="noprefixroute" required="0">
<longdesc lang="en">
Whether the kernel adds no route to the network of the address along with it.
</longdesc>
<shortdesc lang="en">No route to the prefix</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="preferred_lft" required="0">
<longdesc lang="en">
Seconds for which the address may become the source of new connections of this node, or forever. With 0 it never does.
</longdesc>
<shortdesc lang="en">Preferred lifetime</shortdesc>
<content type="string" default="forever" />
</parameter>

<parameter name="network_namespace" required="0">
<longdesc lang="en">
The network namespace that the address lives in, by the name that `ip netns` lists.
</longdesc>
<shortdesc lang="en">Network namespace</shortdesc>
<content type="string" />
</parameter>

<parameter name="check_link_status" required="0" reloadable="1">
<longdesc lang="en">
Whether an interface without carrier, or one that is not ready, counts as a failure: start refuses to use it, and monitor reports the address as not
running.
</longdesc>
<shortdesc lang="en">Watch the interface's carrier</shortdesc>
<content type="boolean" default="true" />
</parameter>
<parameter name="reset_connections" required="0" reloadable="1">
<longdesc lang="en">
Whether stop resets the TCP connections to the address, so that clients fail at once and can connect to its next node, or leaves
them to their own timeouts. The kernel needs CONFIG_INET_DIAG_DESTROY for that. Listening sockets are never touched.
The value is true or false; "kernel" and "packets" mean true.
</longdesc>
<shortdesc lang="en">Reset clients' connections at stop</shortdesc>
<content type="string" default="true" />
</parameter>

<parameter name="provider" required="0">
<longdesc lang="en">
Who brings packets for the address to this node: "local" for the local network, "digitalocean" for a reserved IPv4 or
IPv6 address of DigitalOcean, "hetzner" for a floating IP of Hetzner Cloud. A cloud is asked whose the address is, and
ordered to route it here; start succeeds when the cloud says that it does, not when it accepts the order. Stop does not
take it back: the next start moves it. The actions start and monitor need longer timeouts then, such as 90s and 20s.

digitalocean: packets for an IPv4 address arrive at the droplet's anchor address, and nothing is configured there; an IPv6
address is added to the interface lo; routes for connections that begin there are the administrator's. Recurring monitors ask
the metadata service; only those with check level 10 ask the API. The token needs the scopes reserved_ip:read,
reserved_ip:update, droplet:read and actions:read.

hetzner: the address is added to the interface of the default route, or to nic. The metadata service does not know where
an address is routed; only a monitor with check level 10 asks the API, so configure one besides the other, every five
minutes for example.
</longdesc>
<shortdesc lang="en">Who routes the address</shortdesc>
<content type="string" default="local" />
</parameter>

<parameter name="token_file" required="0" reloadable="1">
<longdesc lang="en">
The file with the token for the cloud's API. It must belong to root and be closed to everybody else (mode 0600). The
token is never logged, and only sent over TLS.
</longdesc>
<shortdesc lang="en">File with the API token</shortdesc>
<content type="string" />
</parameter>

<parameter name="server_id" required="0" reloadable="1">
<longdesc lang="en">
This machine's id at the cloud provider. By default it is read from the metadata service. The value differs on each node, so
set it with a rule for each.
</longdesc>
<shortdesc lang="en">Cloud id of this machine</shortdesc>
<content type="integer" />
</parameter>

<parameter name="api_url" required="0" reloadable="1">
<longdesc lang="en">
Where the cloud's API is, with its version, if not at its usual place. Example: https://api.example/v2
</longdesc>
<shortdesc lang="en">URL of the API</shortdesc>
<content type="string" />
</parameter>

<parameter name="metadata_url" required="0" reloadable="1">
<longdesc lang="en">
Where the cloud's metadata service is, if not at its usual link-local address.
</longdesc>
<shortdesc lang="en">URL of the metadata service</shortdesc>
<content type="string" />
</parameter>

<parameter name="ssl_cacert" required="0" reloadable="1">
<longdesc lang="en">
A file in PEM form with the certificates of the authorities that the API's certificate must come from, instead of the
system's.
</longdesc>
<shortdesc lang="en">Authorities of the API</shortdesc>
<content type="string" />
</parameter>

<parameter name="arp_sender" required="0" reloadable="1">
<longdesc lang="en">
Accepted for configurations of ocf:heartbeat:IPaddr2, without effect: no program is needed to send announcements, and
each is sent in every form.
</longdesc>
<shortdesc lang="en">Accepted, without effect</shortdesc>
<content type="string" />
</parameter>

<parameter name="send_arp_opts" required="0" reloadable="1">
<longdesc lang="en">
Accepted for configurations of ocf:heartbeat:IPaddr2, without effect: no program is needed to send announcements, and
each is sent in every form.
</longdesc>
<shortdesc lang="en">Accepted, without effect</shortdesc>
<content type="string" />
</parameter>

<parameter name="flush_routes" required="0" reloadable="1">
<longdesc lang="en">
Accepted for configurations of ocf:heartbeat:IPaddr2, without effect: Linux has had no route cache since version 3.6.
</longdesc>
<shortdesc lang="en">Accepted, without effect</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="proto" required="0" reloadable="1">
<longdesc lang="en">
Accepted for configurations of ocf:heartbeat:IPaddr2, without effect: all directly connected networks are considered.
</longdesc>
<shortdesc lang="en">Accepted, without effect</shortdesc>
<content type="string" />
</parameter>

<parameter name="lvs_support" required="0">
<longdesc lang="en">
Part of ocf:heartbeat:IPaddr2 for virtual servers (LVS), which keep an address on loopback interfaces for good. Refused
when set. To keep the address from being a source address, set preferred_lft=0.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="lvs_ipv6_addrlabel" required="0">
<longdesc lang="en">
Part of ocf:heartbeat:IPaddr2 for virtual servers (LVS), which keep an address on loopback interfaces for good. Refused
when set. To keep the address from being a source address, set preferred_lft=0.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="lvs_ipv6_addrlabel_value" required="0">
<longdesc lang="en">
Part of ocf:heartbeat:IPaddr2 for virtual servers (LVS), which keep an address on loopback interfaces for good. Refused
when set. To keep the address from being a source address, set preferred_lft=0.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="string" />
</parameter>

<parameter name="clusterip_hash" required="0">
<longdesc lang="en">
Part of ocf:heartbeat:IPaddr2 for one address shared by several nodes (load sharing). Refused when set: routers ignore
the multicast hardware address that it needs, and its iptables target is gone from the kernel.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="string" />
</parameter>

<parameter name="clusterip_firewall" required="0">
<longdesc lang="en">
Part of ocf:heartbeat:IPaddr2 for one address shared by several nodes (load sharing). Refused when set: routers ignore
the multicast hardware address that it needs, and its iptables target is gone from the kernel.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="string" />
</parameter>

<parameter name="unique_clone_address" required="0">
<longdesc lang="en">
Part of ocf:heartbeat:IPaddr2 for one address shared by several nodes (load sharing). Refused when set: routers ignore
the multicast hardware address that it needs, and its iptables target is gone from the kernel.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="mac" required="0">
<longdesc lang="en">
Part of ocf:heartbeat:IPaddr2 for one address shared by several nodes (load sharing). Refused when set: routers ignore
the multicast hardware address that it needs, and its iptables target is gone from the kernel.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="string" />
</parameter>
</parameters>

<actions>
<action name="start" timeout="20s" />
<action name="stop" timeout="20s" />
<action name="monitor" depth="0" timeout="10s" interval="2s" />
<action name="monitor" depth="10" timeout="30s" interval="300s" />
<action name="validate-all" timeout="20s" />
<action name="reload-agent" timeout="20s" />
<action name="meta-data" timeout="5s" />
</actions>
</resource-agent>
