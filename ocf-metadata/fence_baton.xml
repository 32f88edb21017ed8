<?xml version="1.0" ?>
<resource-agent name="fence_baton" shortdesc="Power off a node and verify that it is off">
<longdesc>fence_baton fences a node by powering it off, and verifies the result. A node counts as off only when the fence device reports all of its plugs as off at the same time, twice in a row. An error, an unknown plug, an unknown state or an accepted power command never counts as off.

A reboot succeeds as soon as power-off is verified. The agent then requests power-on, but the cluster does not wait for the node, and fencing does not fail if the node stays off.

Every wait is limited by power_timeout, login_timeout and shell_timeout, even when Pacemaker runs the agent. Keep the sum of delay, power_timeout and twice the longer of login_timeout and shell_timeout below pcmk_off_timeout and pcmk_reboot_timeout (60 seconds by default). A value of 0 means one hour for power_timeout, and the default for login_timeout and shell_timeout. No duration may exceed one hour.

A node with redundant power supplies has several plugs, as in pcmk_host_map="node1:1,2;node2:3,4". All of them are off at the same time before any is powered on again.

The exit status is 0 for success and 1 for any failure. For "status", it is 0 if any plug is on and 2 if all are off.

"fence_baton --action=diag" checks everything that fencing needs, without changing the power state, and reports what would fail.

Backends "digitalocean", "hetzner", "aws": cloud servers. A plug is a server ID or name. A plug that has the form of an ID is always an ID, and a name that several servers share is rejected. With aws, the name is the tag Name, and the stop is forced. To prevent a fence race, a node that is itself being powered off does not fence another node. Raise power_timeout above the default: cloud APIs are slow, and pending actions on the same server run first.

Backend "connectivity": no fence device, but a first fencing level for two nodes. It pings the address in ip, such as the gateway, and then fails, so that Pacemaker uses the next level. If there is no reply, it first waits for twice the priority-fencing-delay plus 5 s, so that a peer which still has its network fences first. A primary that has fallen back to asynchronous replication never waits, and its peer always does. If the fence devices report the primary as powered off, Pacemaker skips this level and the priority-fencing-delay. Set pcmk_host_check=status.

Backend "docker": containers, through the Docker Engine API on the host's Unix socket or over TLS (ip, ssl_cacert, ssl_cert, ssl_key). A plug is a container name. Access to that API gives full control of the host, so this backend is meant for labs and tests. Containers must have the restart policy "no"; otherwise a fenced node starts again when Docker restarts.

Backend "ipmi": BMCs that support IPMI 2.0, through ipmitool. A BMC (ip) controls only the node that it is built into and does not know that node's name, so pcmk_host_list must name exactly that node. IPMI authenticates the BMC only by the password: prefer redfish if the BMC supports it.

Backend "libvirt": virtual machines, through virsh on this host or over SSH (libvirt_uri). A plug is a domain name or UUID. A saved domain does not count as off until its managed save image is removed, which the off action does. A migrated domain never counts as off. However, after libvirt restarts it no longer knows why a domain is shut off, and the domain then counts as off: do not migrate domains that are cluster nodes.

Backend "manual": no fence device. Every request to power off a node fails, and the cluster waits until an administrator has verified that the node is off and has run: baton confirm-off NODE. Use another backend if you can.

Backend "redfish": BMCs that support Redfish, over HTTPS. A plug is a system ID, as printed by "--action=list", and the system must report the same ID. If systems_uri gives the path of the BMC's system, the plug or the node name must match that system's ID or name. The BMC's certificate is verified against a CA (ssl_cacert) or a pinned fingerprint (ssl_pin).

Backend "snmp_pdu": switched outlets of APC (rPDU, rPDU2), Tripp Lite and CyberPower rack PDUs, through net-snmp (package snmp). The model is detected automatically, and other models are rejected. A plug is an outlet number. For credentials, set community; or snmp_version=3 with username, password and snmp_priv_passwd; or a net-snmp snmp.conf (snmp_conf). Only version 3 with authPriv encrypts the traffic; protect the credentials, because they control every outlet.</longdesc>
<vendor-url></vendor-url>
<parameters>
	<parameter name="action" unique="0" required="0">
		<getopt mixed="-o, --action=[action]" />
		<content type="string" default="reboot" />
		<shortdesc lang="en">Fencing action to perform</shortdesc>
	</parameter>
	<parameter name="plug" unique="0" required="1" obsoletes="port">
		<getopt mixed="-n, --plug=[name]" />
		<content type="string" />
		<shortdesc lang="en">Name of the node on the fence device; separate several plugs of one node with plug_separator</shortdesc>
	</parameter>
	<parameter name="port" unique="0" required="1" deprecated="1">
		<getopt mixed="-n, --plug=[name]" />
		<content type="string" />
		<shortdesc lang="en">Name of the node on the fence device; separate several plugs of one node with plug_separator</shortdesc>
	</parameter>
	<parameter name="backend" unique="0" required="1">
		<getopt mixed="--backend=[name]" />
		<content type="select">
			<option value="digitalocean" />
			<option value="hetzner" />
			<option value="aws" />
			<option value="connectivity" />
			<option value="docker" />
			<option value="ipmi" />
			<option value="libvirt" />
			<option value="manual" />
			<option value="redfish" />
			<option value="snmp_pdu" />
		</content>
		<shortdesc lang="en">Type of fence device</shortdesc>
	</parameter>
	<parameter name="power_timeout" unique="0" required="0">
		<getopt mixed="--power-timeout=[seconds]" />
		<content type="second" default="20" />
		<shortdesc lang="en">Seconds allowed for changing and verifying the power state of all plugs; at most 3600, and 0 means 3600</shortdesc>
	</parameter>
	<parameter name="power_wait" unique="0" required="0">
		<getopt mixed="--power-wait=[seconds]" />
		<content type="second" default="0" />
		<shortdesc lang="en">Seconds to wait after a power command before the first status check; must be less than power_timeout</shortdesc>
	</parameter>
	<parameter name="login_timeout" unique="0" required="0">
		<getopt mixed="--login-timeout=[seconds]" />
		<content type="second" default="5" />
		<shortdesc lang="en">Seconds allowed for connecting to the device and for its first response; shell_timeout applies if it is longer; at most 3600</shortdesc>
	</parameter>
	<parameter name="shell_timeout" unique="0" required="0">
		<getopt mixed="--shell-timeout=[seconds]" />
		<content type="second" />
		<shortdesc lang="en">Seconds allowed for one request to the device; at most 3600; default: login_timeout</shortdesc>
	</parameter>
	<parameter name="retry_on" unique="0" required="0">
		<getopt mixed="--retry-on=[attempts]" />
		<content type="integer" default="1" />
		<shortdesc lang="en">Number of attempts to power on</shortdesc>
	</parameter>
	<parameter name="delay" unique="0" required="0">
		<getopt mixed="--delay=[seconds]" />
		<content type="second" default="0" />
		<shortdesc lang="en">Seconds to wait before the off and reboot actions; at most 3600</shortdesc>
	</parameter>
	<parameter name="quiet" unique="0" required="0">
		<getopt mixed="-q, --quiet" />
		<content type="boolean" />
		<shortdesc lang="en">Do not print success messages on stdout</shortdesc>
	</parameter>
	<parameter name="verbose" unique="0" required="0">
		<getopt mixed="-v, --verbose" />
		<content type="boolean" />
		<shortdesc lang="en">Log every request to the device on stderr</shortdesc>
	</parameter>
	<parameter name="debug_file" unique="0" required="0" obsoletes="debug">
		<getopt mixed="-D, --debug-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">Append every request to the device and its result to this file</shortdesc>
	</parameter>
	<parameter name="debug" unique="0" required="0" deprecated="1">
		<getopt mixed="-D, --debug-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">Append every request to the device and its result to this file</shortdesc>
	</parameter>
	<parameter name="plug_separator" unique="0" required="0">
		<getopt mixed="--plug-separator=[char]" />
		<content type="string" default="," />
		<shortdesc lang="en">Separator between several plugs</shortdesc>
	</parameter>
	<parameter name="separator" unique="0" required="0">
		<getopt mixed="-C, --separator=[char]" />
		<content type="string" default="," />
		<shortdesc lang="en">Field separator in the output of list and list-status</shortdesc>
	</parameter>
	<parameter name="ip" unique="0" required="0" obsoletes="ipaddr">
		<getopt mixed="-a, --ip=[address]" />
		<content type="string" />
		<shortdesc lang="en">IP address or host name of the device; with an IP address, fencing does not depend on DNS</shortdesc>
	</parameter>
	<parameter name="ipaddr" unique="0" required="0" deprecated="1">
		<getopt mixed="-a, --ip=[address]" />
		<content type="string" />
		<shortdesc lang="en">IP address or host name of the device; with an IP address, fencing does not depend on DNS</shortdesc>
	</parameter>
	<parameter name="ipport" unique="0" required="0">
		<getopt mixed="-u, --ipport=[port]" />
		<content type="integer" />
		<shortdesc lang="en">Port of the device; default: the protocol's standard port</shortdesc>
	</parameter>
	<parameter name="port_as_ip" unique="0" required="0">
		<getopt mixed="--port-as-ip" />
		<content type="boolean" />
		<shortdesc lang="en">Use the plug as the device's address, unless ip is set</shortdesc>
	</parameter>
	<parameter name="inet4_only" unique="0" required="0">
		<getopt mixed="-4, --inet4-only" />
		<content type="boolean" />
		<shortdesc lang="en">Connect to the device over IPv4 only</shortdesc>
	</parameter>
	<parameter name="inet6_only" unique="0" required="0">
		<getopt mixed="-6, --inet6-only" />
		<content type="boolean" />
		<shortdesc lang="en">Connect to the device over IPv6 only</shortdesc>
	</parameter>
	<parameter name="username" unique="0" required="0" obsoletes="login">
		<getopt mixed="-l, --username=[name]" />
		<content type="string" />
		<shortdesc lang="en">User name on the device</shortdesc>
	</parameter>
	<parameter name="login" unique="0" required="0" deprecated="1">
		<getopt mixed="-l, --username=[name]" />
		<content type="string" />
		<shortdesc lang="en">User name on the device</shortdesc>
	</parameter>
	<parameter name="password" unique="0" required="0" obsoletes="passwd">
		<getopt mixed="-p, --password=[password]" />
		<content type="string" />
		<shortdesc lang="en">Password of the user, or the cloud API token; password_file is safer</shortdesc>
	</parameter>
	<parameter name="passwd" unique="0" required="0" deprecated="1">
		<getopt mixed="-p, --password=[password]" />
		<content type="string" />
		<shortdesc lang="en">Password of the user, or the cloud API token; password_file is safer</shortdesc>
	</parameter>
	<parameter name="password_file" unique="0" required="0">
		<getopt mixed="--password-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">File that contains the password or token, mode 0600, owned by root</shortdesc>
	</parameter>
	<parameter name="password_script" unique="0" required="0" obsoletes="passwd_script">
		<getopt mixed="-S, --password-script=[path]" />
		<content type="string" />
		<shortdesc lang="en">Executable that prints the password or token</shortdesc>
	</parameter>
	<parameter name="passwd_script" unique="0" required="0" deprecated="1">
		<getopt mixed="-S, --password-script=[path]" />
		<content type="string" />
		<shortdesc lang="en">Executable that prints the password or token</shortdesc>
	</parameter>
	<parameter name="ssl" unique="0" required="0">
		<getopt mixed="-z, --ssl" />
		<content type="boolean" />
		<shortdesc lang="en">Use TLS; enabled unless set to 0</shortdesc>
	</parameter>
	<parameter name="ssl_secure" unique="0" required="0">
		<getopt mixed="--ssl-secure" />
		<content type="boolean" />
		<shortdesc lang="en">Verify the device's certificate, even if ssl_insecure is set</shortdesc>
	</parameter>
	<parameter name="ssl_insecure" unique="0" required="0">
		<getopt mixed="--ssl-insecure" />
		<content type="boolean" />
		<shortdesc lang="en">Do not verify the device's certificate; for a self-signed certificate, use ssl_pin instead</shortdesc>
	</parameter>
	<parameter name="ssl_cacert" unique="0" required="0" obsoletes="tlscacert">
		<getopt mixed="--ssl-cacert=[path]" />
		<content type="string" />
		<shortdesc lang="en">PEM file with the CA certificates used to verify the device; default: the system's CA bundle</shortdesc>
	</parameter>
	<parameter name="tlscacert" unique="0" required="0" deprecated="1">
		<getopt mixed="--ssl-cacert=[path]" />
		<content type="string" />
		<shortdesc lang="en">PEM file with the CA certificates used to verify the device; default: the system's CA bundle</shortdesc>
	</parameter>
	<parameter name="ssl_pin" unique="0" required="0">
		<getopt mixed="--ssl-pin=[sha256]" />
		<content type="string" />
		<shortdesc lang="en">SHA-256 fingerprint of the device's certificate; replaces verification against ssl_cacert</shortdesc>
	</parameter>
	<parameter name="ssl_cert" unique="0" required="0" obsoletes="tlscert">
		<getopt mixed="--ssl-cert=[path]" />
		<content type="string" />
		<shortdesc lang="en">PEM file with the client certificate, for a device that requires one</shortdesc>
	</parameter>
	<parameter name="tlscert" unique="0" required="0" deprecated="1">
		<getopt mixed="--ssl-cert=[path]" />
		<content type="string" />
		<shortdesc lang="en">PEM file with the client certificate, for a device that requires one</shortdesc>
	</parameter>
	<parameter name="ssl_key" unique="0" required="0" obsoletes="tlskey">
		<getopt mixed="--ssl-key=[path]" />
		<content type="string" />
		<shortdesc lang="en">PEM file with the private key of ssl_cert</shortdesc>
	</parameter>
	<parameter name="tlskey" unique="0" required="0" deprecated="1">
		<getopt mixed="--ssl-key=[path]" />
		<content type="string" />
		<shortdesc lang="en">PEM file with the private key of ssl_cert</shortdesc>
	</parameter>
	<parameter name="token_file" unique="0" required="0">
		<getopt mixed="--token-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">File that contains the API token, mode 0600, owned by root; default: password, password_file or password_script. For aws, a file with an access key; default: the instance role (clouds)</shortdesc>
	</parameter>
	<parameter name="region" unique="0" required="0">
		<getopt mixed="--region=[name]" />
		<content type="string" />
		<shortdesc lang="en">Region of the instances; default: this node's region (aws)</shortdesc>
	</parameter>
	<parameter name="api_url" unique="0" required="0">
		<getopt mixed="--api-url=[url]" />
		<content type="string" />
		<shortdesc lang="en">Base URL of the API; default: the provider's public endpoint (clouds)</shortdesc>
	</parameter>
	<parameter name="api_proxy" unique="0" required="0">
		<getopt mixed="--api-proxy=[url]" />
		<content type="string" />
		<shortdesc lang="en">HTTP proxy for the API, such as http://proxy.example:3128; not used for the metadata service (clouds)</shortdesc>
	</parameter>
	<parameter name="api_proxy_file" unique="0" required="0">
		<getopt mixed="--api-proxy-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">File that contains the proxy's URL with a user name and password, mode 0600, owned by root; overrides api_proxy (clouds)</shortdesc>
	</parameter>
	<parameter name="metadata_url" unique="0" required="0">
		<getopt mixed="--metadata-url=[url]" />
		<content type="string" default="http://169.254.169.254" />
		<shortdesc lang="en">URL of the instance metadata service (clouds)</shortdesc>
	</parameter>
	<parameter name="state_dir" unique="0" required="0">
		<getopt mixed="--state-dir=[path]" />
		<content type="string" default="/var/lib/baton/fence" />
		<shortdesc lang="en">Directory that caches the API's IP addresses, so that fencing works while DNS is down (clouds)</shortdesc>
	</parameter>
	<parameter name="docker_socket" unique="0" required="0">
		<getopt mixed="--docker-socket=[path]" />
		<content type="string" default="/run/docker.sock" />
		<shortdesc lang="en">Unix socket of the Docker Engine; used if ip is not set (docker)</shortdesc>
	</parameter>
	<parameter name="cipher" unique="0" required="0">
		<getopt mixed="--cipher=[suite]" />
		<content type="integer" />
		<shortdesc lang="en">Cipher suite, such as 17 or 3; default: 17, or 3 if the BMC rejects 17 (ipmi)</shortdesc>
	</parameter>
	<parameter name="privlvl" unique="0" required="0">
		<getopt mixed="--privlvl=[level]" />
		<content type="select" default="administrator">
			<option value="user" />
			<option value="operator" />
			<option value="administrator" />
		</content>
		<shortdesc lang="en">Privilege level to request; set it to operator if the BMC user is not an administrator (ipmi)</shortdesc>
	</parameter>
	<parameter name="libvirt_uri" unique="0" required="0">
		<getopt mixed="--libvirt-uri=[uri]" />
		<content type="string" default="qemu:///system" />
		<shortdesc lang="en">Connection URI for virsh, such as qemu+ssh://root@host/system (libvirt)</shortdesc>
	</parameter>
	<parameter name="redfish_uri" unique="0" required="0">
		<getopt mixed="--redfish-uri=[path]" />
		<content type="string" default="/redfish/v1" />
		<shortdesc lang="en">Path of the Redfish service root (redfish)</shortdesc>
	</parameter>
	<parameter name="systems_uri" unique="0" required="0">
		<getopt mixed="--systems-uri=[path]" />
		<content type="string" />
		<shortdesc lang="en">Path of the node's system resource, if it cannot be found by its ID; only with a single plug (redfish)</shortdesc>
	</parameter>
	<parameter name="redfish_auth" unique="0" required="0">
		<getopt mixed="--redfish-auth=[kind]" />
		<content type="select" default="basic">
			<option value="basic" />
			<option value="session" />
		</content>
		<shortdesc lang="en">Authentication method: basic sends the password with each request, session logs in once (redfish)</shortdesc>
	</parameter>
	<parameter name="snmp_conf" unique="0" required="0">
		<getopt mixed="--snmp-conf=[path]" />
		<content type="string" />
		<shortdesc lang="en">Directory that contains an snmp.conf, mode 0600, owned by root; overrides all other credentials (snmp_pdu)</shortdesc>
	</parameter>
	<parameter name="snmp_version" unique="0" required="0">
		<getopt mixed="-d, --snmp-version=[version]" />
		<content type="select" default="1">
			<option value="1" />
			<option value="2c" />
			<option value="3" />
		</content>
		<shortdesc lang="en">SNMP version; 1 and 2c send the community in clear text (snmp_pdu)</shortdesc>
	</parameter>
	<parameter name="community" unique="0" required="0">
		<getopt mixed="-c, --community=[community]" />
		<content type="string" />
		<shortdesc lang="en">Community with write access, for SNMP versions 1 and 2c; default: the password (snmp_pdu)</shortdesc>
	</parameter>
	<parameter name="snmp_sec_level" unique="0" required="0">
		<getopt mixed="-E, --snmp-sec-level=[level]" />
		<content type="select" default="authPriv">
			<option value="noAuthNoPriv" />
			<option value="authNoPriv" />
			<option value="authPriv" />
		</content>
		<shortdesc lang="en">SNMPv3 security level (snmp_pdu)</shortdesc>
	</parameter>
	<parameter name="snmp_auth_prot" unique="0" required="0">
		<getopt mixed="-b, --snmp-auth-prot=[protocol]" />
		<content type="select" default="SHA">
			<option value="MD5" />
			<option value="SHA" />
			<option value="SHA256" />
			<option value="SHA512" />
		</content>
		<shortdesc lang="en">SNMPv3 authentication protocol (snmp_pdu)</shortdesc>
	</parameter>
	<parameter name="snmp_priv_prot" unique="0" required="0">
		<getopt mixed="-B, --snmp-priv-prot=[protocol]" />
		<content type="select" default="AES">
			<option value="DES" />
			<option value="AES" />
		</content>
		<shortdesc lang="en">SNMPv3 privacy protocol (snmp_pdu)</shortdesc>
	</parameter>
	<parameter name="snmp_priv_passwd" unique="0" required="0">
		<getopt mixed="-P, --snmp-priv-passwd=[password]" />
		<content type="string" />
		<shortdesc lang="en">SNMPv3 privacy password; default: the user's password (snmp_pdu)</shortdesc>
	</parameter>
	<parameter name="snmp_priv_passwd_file" unique="0" required="0">
		<getopt mixed="--snmp-priv-passwd-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">File that contains the SNMPv3 privacy password, mode 0600, owned by root (snmp_pdu)</shortdesc>
	</parameter>
	<parameter name="snmp_priv_passwd_script" unique="0" required="0">
		<getopt mixed="-R, --snmp-priv-passwd-script=[path]" />
		<content type="string" />
		<shortdesc lang="en">Executable that prints the SNMPv3 privacy password (snmp_pdu)</shortdesc>
	</parameter>
	<parameter name="method" unique="0" required="0">
		<getopt mixed="-m, --method=[method]" />
		<content type="select" default="onoff">
			<option value="onoff" />
			<option value="cycle" />
		</content>
		<shortdesc lang="en">Ignored: a reboot always verifies power-off before it powers on</shortdesc>
	</parameter>
	<parameter name="missing_as_off" unique="0" required="0">
		<getopt mixed="--missing-as-off" />
		<content type="boolean" />
		<shortdesc lang="en">Ignored: a plug that the device does not know never counts as off</shortdesc>
	</parameter>
	<parameter name="disable_timeout" unique="0" required="0">
		<getopt mixed="--disable-timeout=[true/false]" />
		<content type="string" />
		<shortdesc lang="en">Ignored: every wait has a time limit</shortdesc>
	</parameter>
	<parameter name="sql_fence" unique="0" required="0">
		<getopt mixed="--sql-fence" />
		<content type="boolean" />
		<shortdesc lang="en">Ignored: the SQL fence was removed, and nodes are fenced only by powering them off</shortdesc>
	</parameter>
	<parameter name="sql_fence_user" unique="0" required="0">
		<getopt mixed="--sql-fence-user=[name]" />
		<content type="string" />
		<shortdesc lang="en">Ignored: the SQL fence was removed, and nodes are fenced only by powering them off</shortdesc>
	</parameter>
	<parameter name="sql_fence_password_file" unique="0" required="0">
		<getopt mixed="--sql-fence-password-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">Ignored: the SQL fence was removed, and nodes are fenced only by powering them off</shortdesc>
	</parameter>
	<parameter name="sql_fence_addresses" unique="0" required="0">
		<getopt mixed="--sql-fence-addresses=[map]" />
		<content type="string" />
		<shortdesc lang="en">Ignored: the SQL fence was removed, and nodes are fenced only by powering them off</shortdesc>
	</parameter>
	<parameter name="sql_fence_port" unique="0" required="0">
		<getopt mixed="--sql-fence-port=[port]" />
		<content type="integer" />
		<shortdesc lang="en">Ignored: the SQL fence was removed, and nodes are fenced only by powering them off</shortdesc>
	</parameter>
	<parameter name="sql_fence_timeout" unique="0" required="0">
		<getopt mixed="--sql-fence-timeout=[seconds]" />
		<content type="second" />
		<shortdesc lang="en">Ignored: the SQL fence was removed, and nodes are fenced only by powering them off</shortdesc>
	</parameter>
</parameters>
<actions>
	<action name="on" automatic="0" />
	<action name="off" />
	<action name="reboot" />
	<action name="status" />
	<action name="list" />
	<action name="list-status" />
	<action name="monitor" />
	<action name="validate-all" />
	<action name="diag" />
	<action name="metadata" />
	<action name="manpage" />
</actions>
</resource-agent>
