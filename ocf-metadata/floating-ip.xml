<?xml version="1.0"?>
<!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd" [
  <!ATTLIST parameter reloadable CDATA #IMPLIED>
  <!ATTLIST parameter unique-group CDATA #IMPLIED>
  <!ATTLIST action name CDATA #REQUIRED>
]>
<resource-agent name="floating-ip" version="1.2.0">
<version>1.1</version>

<longdesc lang="en">
Manages an IPv4 or IPv6 virtual IP (VIP): adds it to a node, announces it on the network, monitors it, and verifies its
removal.

Start adds the address through netlink and announces it before returning, with gratuitous ARP (both request and reply)
or an unsolicited neighbour advertisement. A few more announcements follow in the background while the address is
present. An address that is already present is announced again.

Stop removes the address from every interface, including loopback, and with every prefix length, even if the interface
was renamed or the parameters have changed. It succeeds only when the kernel no longer lists the address. Other
addresses in the same subnet are kept, regardless of promote_secondaries. TCP connections to the address are reset, so
that clients do not have to wait for a timeout.

Monitor reports "not running" if the interface has lost its carrier or is not ready, and an error if another host
answers for the address (IPv6). At check level 10 it also probes for an address conflict (IPv4, 0.2 seconds) and reports
a conflict on an active address as degraded (190).

The agent never brings up an interface that is administratively down: start fails and reports the reason.

Parameters have the same names and meanings as in ocf:heartbeat:IPaddr2. Addresses added by this agent carry protocol
number 98 (`ip -d address`, Linux 5.18 or later).
</longdesc>
<shortdesc lang="en">Virtual IP address for clients</shortdesc>

<parameters>
<parameter name="ip" required="1" unique-group="address">
<longdesc lang="en">
The IPv4 or IPv6 address, without a prefix length. Examples: 192.0.2.10, 2001:db8::10
</longdesc>
<shortdesc lang="en">Virtual IP address</shortdesc>
<content type="string" />
</parameter>

<parameter name="nic" required="0">
<longdesc lang="en">
Name or alternative name of the network interface. Default: the interface of the directly connected network that
contains the address, chosen by longest prefix and then by lowest metric. Required for link-local addresses. If the
address is on another interface and this agent did not add it, monitor reports an error and start moves it.
</longdesc>
<shortdesc lang="en">Network interface</shortdesc>
<content type="string" />
</parameter>

<parameter name="cidr_netmask" required="0">
<longdesc lang="en">
The prefix length: 1 to 32 for IPv4, 1 to 128 for IPv6. A netmask such as 255.255.255.0 is also accepted. Default: the
prefix length of the directly connected network.
</longdesc>
<shortdesc lang="en">Prefix length</shortdesc>
<content type="string" />
</parameter>

<parameter name="netmask" required="0">
<longdesc lang="en">
Older name of cidr_netmask.
</longdesc>
<shortdesc lang="en">Alias of cidr_netmask</shortdesc>
<content type="string" />
</parameter>

<parameter name="broadcast" required="0">
<longdesc lang="en">
The IPv4 broadcast address: `+` for the last address of the subnet, `-` for the first, or an explicit address. /31 and
/32 subnets have none.
</longdesc>
<shortdesc lang="en">Broadcast address</shortdesc>
<content type="string" default="+" />
</parameter>

<parameter name="iflabel" required="0">
<longdesc lang="en">
Label for an IPv4 address, shown by tools such as ifconfig. The interface name, a colon and the label may have at most
15 characters together. A label given in nic takes precedence.
</longdesc>
<shortdesc lang="en">Address label</shortdesc>
<content type="string" />
</parameter>

<parameter name="arp_count" required="0" reloadable="1">
<longdesc lang="en">
Number of announcements after a start, from 1 to 1000. Each consists of a gratuitous ARP request and reply (IPv4) or a
neighbour advertisement (IPv6). The first is sent before start returns.
</longdesc>
<shortdesc lang="en">Number of announcements</shortdesc>
<content type="integer" default="6" />
</parameter>

<parameter name="arp_interval" required="0" reloadable="1">
<longdesc lang="en">
Interval between announcements in milliseconds, from 10 to 3600000. Default: announcements are repeated 50, 200, 500,
1000 and 2000 milliseconds after the first one, and then every second.
</longdesc>
<shortdesc lang="en">Milliseconds between announcements</shortdesc>
<content type="integer" />
</parameter>

<parameter name="arp_bg" required="0" reloadable="1">
<longdesc lang="en">
If true, start returns after the first announcement and the others are sent in the background. If false, start returns
after the last one.
</longdesc>
<shortdesc lang="en">Repeat announcements in the background</shortdesc>
<content type="boolean" default="true" />
</parameter>

<parameter name="arp_count_refresh" required="0" reloadable="1">
<longdesc lang="en">
Number of announcements sent by each recurring monitor, from 0 to 10. Needed only on networks whose switches or routers
forget the address.
</longdesc>
<shortdesc lang="en">Announcements per monitor</shortdesc>
<content type="integer" default="0" />
</parameter>

<parameter name="announce_to" required="0" reloadable="1">
<longdesc lang="en">
Hosts that also get a unicast announcement, for routers and hosts that ignore gratuitous ARP and unsolicited neighbour
advertisements. A list of "gateway" (the next hops of the default routes on the interface), "neighbours" (up to 64 hosts
that this node recently communicated with) and IP addresses. Example: gateway, 192.0.2.7
</longdesc>
<shortdesc lang="en">Hosts that get unicast announcements</shortdesc>
<content type="string" />
</parameter>

<parameter name="run_arping" required="0" reloadable="1">
<longdesc lang="en">
IPv4 only. If true, start first sends ARP probes and refuses to add the address if another host has it. This takes 0.2
seconds, and is not needed if the previous node is fenced before the start. For IPv6, see nodad.
</longdesc>
<shortdesc lang="en">Check for an IPv4 address conflict first</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="nodad" required="0" reloadable="1">
<longdesc lang="en">
IPv6 only. If true, the address is used and announced without duplicate address detection (DAD). This gives the fastest
start, and is safe if the previous node is fenced before the start.

If false, the kernel runs DAD. The address is announced after 0.2 seconds without a conflict if the kernel supports
optimistic DAD, and otherwise when DAD has finished, after one or two seconds. After a conflict the agent retries twice,
each time giving the other host half a second to release the address; then start fails and removes the address.
</longdesc>
<shortdesc lang="en">Skip IPv6 duplicate address detection</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="noprefixroute" required="0">
<longdesc lang="en">
If true, the kernel does not add a route to the address's subnet when the address is added.
</longdesc>
<shortdesc lang="en">Do not add a prefix route</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="preferred_lft" required="0">
<longdesc lang="en">
Number of seconds during which the kernel may choose the address as the source of outgoing connections, or "forever".
With 0 it is never chosen.
</longdesc>
<shortdesc lang="en">Preferred lifetime</shortdesc>
<content type="string" default="forever" />
</parameter>

<parameter name="network_namespace" required="0">
<longdesc lang="en">
Name of the network namespace in which to manage the address, as listed by `ip netns`.
</longdesc>
<shortdesc lang="en">Network namespace</shortdesc>
<content type="string" />
</parameter>

<parameter name="check_link_status" required="0" reloadable="1">
<longdesc lang="en">
If true, an interface that has no carrier or is not ready counts as a failure: start refuses to use it, and monitor
reports the address as not running.
</longdesc>
<shortdesc lang="en">Check the link status</shortdesc>
<content type="boolean" default="true" />
</parameter>
<parameter name="reset_connections" required="0" reloadable="1">
<longdesc lang="en">
If true, stop resets the TCP connections to the address, so that clients fail immediately and can reconnect to the next
node. This requires a kernel with CONFIG_INET_DIAG_DESTROY. Listening sockets are not affected. The recurring monitor
also shares the list of connections with the other nodes, so that the next one can reset them with tickle ACKs if this
node dies. If false, clients wait for their own timeouts. The values "kernel" and "packets" are accepted and mean true.
</longdesc>
<shortdesc lang="en">Reset client connections when the address moves</shortdesc>
<content type="string" default="true" />
</parameter>

<parameter name="provider" required="0">
<longdesc lang="en">
How traffic for the address reaches this node: "local" for the local network, "digitalocean" for a DigitalOcean reserved
IPv4 or IPv6 address, "hetzner" for a Hetzner Cloud floating IP, or "aws" for an IPv4 address in Amazon EC2. With a cloud
provider, start looks up the current assignment and assigns the address to this server. It succeeds when the API reports the new assignment, not when it
accepts the request. Stop does not unassign the address; the next start moves it. Give start and monitor longer
timeouts, such as 90s and 20s.

digitalocean: IPv4 traffic arrives at the droplet's anchor IP, so nothing is configured on the node. An IPv6 address is
added to the interface lo. Routes for outgoing connections from the address are left to the administrator. Recurring
monitors query the metadata service; only those with check level 10 query the API. The manual in
/usr/share/doc/baton/docs lists the scopes that the token needs.

hetzner: the address is added to nic, or by default to the interface of the default route. The metadata service does not
report where an address is routed, and only a monitor with check level 10 queries the API. Configure such a monitor in
addition to the normal one, for example every five minutes.

aws: with route_table, the address is an entry in those tables. Otherwise a private address is a secondary address of
the primary network interface, and a public one is an Elastic IP. The first two are added to nic, or by default to the
interface of the default route. Recurring monitors query the metadata service, which does not report routes: with
route_table, configure a monitor with check level 10 as for hetzner.
</longdesc>
<shortdesc lang="en">Network provider: local, digitalocean, hetzner or aws</shortdesc>
<content type="string" default="local" />
</parameter>

<parameter name="token_file" required="0" reloadable="1">
<longdesc lang="en">
File that contains the token for the cloud provider's API. It must be owned by root and have mode 0600. The token is
never logged, and is sent only over TLS. With aws, the file is optional and contains an access key; the default is the
instance role.
</longdesc>
<shortdesc lang="en">API token file</shortdesc>
<content type="string" />
</parameter>

<parameter name="route_table" required="0">
<longdesc lang="en">
With provider aws: the IDs of the VPC route tables that lead the address to this instance, separated by commas. This
works across availability zones. The address must be outside the VPC's networks, and the source/destination check of the
instances must be off. A missing route is created.
</longdesc>
<shortdesc lang="en">EC2 route tables</shortdesc>
<content type="string" />
</parameter>

<parameter name="server_id" required="0" reloadable="1">
<longdesc lang="en">
This node's numeric server ID at the cloud provider. Default: read from the metadata service. The value differs between
nodes, so set it with one rule per node. Not supported with aws.
</longdesc>
<shortdesc lang="en">Cloud server ID</shortdesc>
<content type="integer" />
</parameter>

<parameter name="api_url" required="0" reloadable="1">
<longdesc lang="en">
Base URL of the cloud provider's API, including its version. Default: the provider's public endpoint. Example:
https://api.example/v2
</longdesc>
<shortdesc lang="en">API URL</shortdesc>
<content type="string" />
</parameter>

<parameter name="api_proxy" required="0" reloadable="1">
<longdesc lang="en">
HTTP proxy for the cloud provider's API. It is not used for the metadata service. For a proxy that requires a password,
use api_proxy_file. Example: http://proxy.example:3128
</longdesc>
<shortdesc lang="en">HTTP proxy for the API</shortdesc>
<content type="string" />
</parameter>

<parameter name="api_proxy_file" required="0" reloadable="1">
<longdesc lang="en">
File that contains the proxy's URL in the form http://USER:PASSWORD@HOST:PORT. It must be owned by root, with mode 0600.
Overrides api_proxy. Example: /etc/baton/cloud.proxy
</longdesc>
<shortdesc lang="en">File with the proxy's URL and password</shortdesc>
<content type="string" />
</parameter>

<parameter name="metadata_url" required="0" reloadable="1">
<longdesc lang="en">
URL of the cloud provider's instance metadata service. Default: its standard link-local address.
</longdesc>
<shortdesc lang="en">Metadata service URL</shortdesc>
<content type="string" />
</parameter>

<parameter name="ssl_cacert" required="0" reloadable="1">
<longdesc lang="en">
PEM file with the CA certificates used to verify the API's certificate. Default: the system's CA bundle.
</longdesc>
<shortdesc lang="en">CA certificates for the API</shortdesc>
<content type="string" />
</parameter>

<parameter name="arp_sender" required="0" reloadable="1">
<longdesc lang="en">
Accepted for compatibility with ocf:heartbeat:IPaddr2, and ignored: the agent sends announcements itself, in every
format, without an external tool.
</longdesc>
<shortdesc lang="en">Ignored</shortdesc>
<content type="string" />
</parameter>

<parameter name="send_arp_opts" required="0" reloadable="1">
<longdesc lang="en">
Accepted for compatibility with ocf:heartbeat:IPaddr2, and ignored: the agent sends announcements itself, in every
format, without an external tool.
</longdesc>
<shortdesc lang="en">Ignored</shortdesc>
<content type="string" />
</parameter>

<parameter name="flush_routes" required="0" reloadable="1">
<longdesc lang="en">
Accepted for compatibility with ocf:heartbeat:IPaddr2, and ignored: Linux has had no route cache since version 3.6.
</longdesc>
<shortdesc lang="en">Ignored</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="proto" required="0" reloadable="1">
<longdesc lang="en">
Accepted for compatibility with ocf:heartbeat:IPaddr2, and ignored: all directly connected networks are considered.
</longdesc>
<shortdesc lang="en">Ignored</shortdesc>
<content type="string" />
</parameter>

<parameter name="lvs_support" required="0">
<longdesc lang="en">
An ocf:heartbeat:IPaddr2 parameter for Linux Virtual Server (LVS), which keeps an address on the loopback interface
permanently. Setting it is an error. To keep the virtual IP from being a source address, set preferred_lft=0.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="lvs_ipv6_addrlabel" required="0">
<longdesc lang="en">
An ocf:heartbeat:IPaddr2 parameter for Linux Virtual Server (LVS), which keeps an address on the loopback interface
permanently. Setting it is an error. To keep the virtual IP from being a source address, set preferred_lft=0.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="lvs_ipv6_addrlabel_value" required="0">
<longdesc lang="en">
An ocf:heartbeat:IPaddr2 parameter for Linux Virtual Server (LVS), which keeps an address on the loopback interface
permanently. Setting it is an error. To keep the virtual IP from being a source address, set preferred_lft=0.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="string" />
</parameter>

<parameter name="clusterip_hash" required="0">
<longdesc lang="en">
An ocf:heartbeat:IPaddr2 parameter for sharing one IP address between several nodes (load sharing). Setting it is an
error: routers ignore the multicast MAC address that it needs, and its iptables target was removed from the kernel.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="string" />
</parameter>

<parameter name="clusterip_firewall" required="0">
<longdesc lang="en">
An ocf:heartbeat:IPaddr2 parameter for sharing one IP address between several nodes (load sharing). Setting it is an
error: routers ignore the multicast MAC address that it needs, and its iptables target was removed from the kernel.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="string" />
</parameter>

<parameter name="unique_clone_address" required="0">
<longdesc lang="en">
An ocf:heartbeat:IPaddr2 parameter for sharing one IP address between several nodes (load sharing). Setting it is an
error: routers ignore the multicast MAC address that it needs, and its iptables target was removed from the kernel.
</longdesc>
<shortdesc lang="en">Not supported</shortdesc>
<content type="boolean" default="false" />
</parameter>

<parameter name="mac" required="0">
<longdesc lang="en">
An ocf:heartbeat:IPaddr2 parameter for sharing one IP address between several nodes (load sharing). Setting it is an
error: routers ignore the multicast MAC address that it needs, and its iptables target was removed from the kernel.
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
