<?xml version="1.0" ?>
<resource-agent name="fence_baton" shortdesc="Switches a node off and proves it">
<longdesc>fence_baton switches nodes off through the device that powers them, and proves it: "off" is a state that the device itself reports, twice in a row, for all plugs of the node at the same time. An error, an unknown plug, an unknown word or an accepted order is never taken for off.

A reboot has succeeded as soon as off is proven. Switching on again is ordered then, but the cluster does not wait for the node, and the fencing does not fail if it stays off.

Every wait is bounded by power_timeout, login_timeout and shell_timeout, also when Pacemaker runs the agent. Keep delay, plus power_timeout, plus twice the longer of login_timeout and shell_timeout, below pcmk_off_timeout and pcmk_reboot_timeout (60 seconds unless set). A power_timeout of 0 is an hour, one of login_timeout or shell_timeout the default; no time may be longer than an hour.

A node with several power supplies has several plugs, as in pcmk_host_map="node1:1,2;node2:3,4": all are off at the same time before any is switched on.

The exit status is 0 for success and 1 for every failure; of "status", it is 0 if a plug is on, and 2 if all are off.

"fence_baton --action=diag" goes through everything that a fencing would need, switches nothing, and says what would fail.

Backends "digitalocean", "hetzner": machines of these clouds. A plug is a machine's id or name: one of digits is always an id, and a name that several machines have is refused. A node that is being switched off itself does not shoot back. Give power_timeout more than the default: a cloud takes its time, and other orders to the same machine come first.

Backend "docker": nodes that are containers, through the Docker Engine API on the host's Unix socket, or over TLS (ip, ssl_cacert, ssl_cert, ssl_key). A plug is a container's name. Whoever reaches that socket controls the host: meant for labs and tests. Containers must have the restart policy "no", or a fenced node comes back with the next restart of Docker.

Backend "ipmi": management boards that speak IPMI 2.0, through ipmitool. A board (ip) switches the node that it is built into and does not know its name: pcmk_host_list must name that one node. Who answers there is proven by the password alone: prefer redfish where the board speaks it.

Backend "libvirt": virtual machines, through virsh on this host or over ssh (libvirt_uri). A plug is a domain's name or UUID. A domain that was saved is not off until its managed save is removed, which off does; one that was migrated is never off. After a restart of libvirt it does not know any more why a domain is shut off, and that counts as off: do not migrate domains that are nodes.

Backend "manual": no device. Every order to switch a node off fails, and the cluster waits until somebody has made sure that the node is off, and says so: baton confirm-off NODE. Use any other backend if you can.

Backend "redfish": management boards over HTTPS. A plug is a system's id, as "--action=list" prints it, and the system must say that id itself. With systems_uri, the path of the one system of a board, the plug or the node's name is its id or its name. The board is believed by its certificate: of an authority (ssl_cacert), or that very one (ssl_pin).

Backend "snmp_pdu": switched outlets of APC rack PDUs (rPDU, rPDU2), Tripp Lite and CyberPower, through net-snmp (package snmp). The device says itself what it is; any other is refused. A plug is an outlet's number. The credentials are community, or snmp_version=3 with username, password and snmp_priv_passwd, or an snmp.conf of net-snmp (snmp_conf). Only version 3 with authPriv hides what is needed to switch every outlet.</longdesc>
<vendor-url></vendor-url>
<parameters>
	<parameter name="action" unique="0" required="0">
		<getopt mixed="-o, --action=[action]" />
		<content type="string" default="reboot" />
		<shortdesc lang="en">What to do</shortdesc>
	</parameter>
	<parameter name="plug" unique="0" required="1" obsoletes="port">
		<getopt mixed="-n, --plug=[name]" />
		<content type="string" />
		<shortdesc lang="en">What to switch: the node's name on the device, or several for a node with several</shortdesc>
	</parameter>
	<parameter name="port" unique="0" required="1" deprecated="1">
		<getopt mixed="-n, --plug=[name]" />
		<content type="string" />
		<shortdesc lang="en">What to switch: the node's name on the device, or several for a node with several</shortdesc>
	</parameter>
	<parameter name="backend" unique="0" required="1">
		<getopt mixed="--backend=[name]" />
		<content type="select">
			<option value="digitalocean" />
			<option value="hetzner" />
			<option value="docker" />
			<option value="ipmi" />
			<option value="libvirt" />
			<option value="manual" />
			<option value="redfish" />
			<option value="snmp_pdu" />
		</content>
		<shortdesc lang="en">The kind of device</shortdesc>
	</parameter>
	<parameter name="power_timeout" unique="0" required="0">
		<getopt mixed="--power-timeout=[seconds]" />
		<content type="second" default="20" />
		<shortdesc lang="en">Time for switching and proving it, for all plugs together</shortdesc>
	</parameter>
	<parameter name="power_wait" unique="0" required="0">
		<getopt mixed="--power-wait=[seconds]" />
		<content type="second" default="0" />
		<shortdesc lang="en">Pause after an order, before the first look at its effect</shortdesc>
	</parameter>
	<parameter name="login_timeout" unique="0" required="0">
		<getopt mixed="--login-timeout=[seconds]" />
		<content type="second" default="5" />
		<shortdesc lang="en">Time for reaching the device and for its first answer; shell_timeout if that is longer</shortdesc>
	</parameter>
	<parameter name="shell_timeout" unique="0" required="0">
		<getopt mixed="--shell-timeout=[seconds]" />
		<content type="second" />
		<shortdesc lang="en">Time for one exchange with the device; login_timeout unless set</shortdesc>
	</parameter>
	<parameter name="retry_on" unique="0" required="0">
		<getopt mixed="--retry-on=[attempts]" />
		<content type="integer" default="1" />
		<shortdesc lang="en">How often switching on is ordered</shortdesc>
	</parameter>
	<parameter name="delay" unique="0" required="0">
		<getopt mixed="--delay=[seconds]" />
		<content type="second" default="0" />
		<shortdesc lang="en">Wait before off and reboot</shortdesc>
	</parameter>
	<parameter name="quiet" unique="0" required="0">
		<getopt mixed="-q, --quiet" />
		<content type="boolean" />
		<shortdesc lang="en">No words about success on stdout</shortdesc>
	</parameter>
	<parameter name="verbose" unique="0" required="0">
		<getopt mixed="-v, --verbose" />
		<content type="boolean" />
		<shortdesc lang="en">Every exchange with the device on stderr</shortdesc>
	</parameter>
	<parameter name="debug_file" unique="0" required="0" obsoletes="debug">
		<getopt mixed="-D, --debug-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">Append every exchange with the device to this file</shortdesc>
	</parameter>
	<parameter name="debug" unique="0" required="0" deprecated="1">
		<getopt mixed="-D, --debug-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">Append every exchange with the device to this file</shortdesc>
	</parameter>
	<parameter name="plug_separator" unique="0" required="0">
		<getopt mixed="--plug-separator=[char]" />
		<content type="string" default="," />
		<shortdesc lang="en">Separator between several plugs</shortdesc>
	</parameter>
	<parameter name="separator" unique="0" required="0">
		<getopt mixed="-C, --separator=[char]" />
		<content type="string" default="," />
		<shortdesc lang="en">Field separator of list and list-status</shortdesc>
	</parameter>
	<parameter name="ip" unique="0" required="0" obsoletes="ipaddr">
		<getopt mixed="-a, --ip=[address]" />
		<content type="string" />
		<shortdesc lang="en">Address or name of the device; an address needs no DNS when it matters</shortdesc>
	</parameter>
	<parameter name="ipaddr" unique="0" required="0" deprecated="1">
		<getopt mixed="-a, --ip=[address]" />
		<content type="string" />
		<shortdesc lang="en">Address or name of the device; an address needs no DNS when it matters</shortdesc>
	</parameter>
	<parameter name="ipport" unique="0" required="0">
		<getopt mixed="-u, --ipport=[port]" />
		<content type="integer" />
		<shortdesc lang="en">Its port, if it is not the usual one</shortdesc>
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
		<shortdesc lang="en">Account on the device</shortdesc>
	</parameter>
	<parameter name="login" unique="0" required="0" deprecated="1">
		<getopt mixed="-l, --username=[name]" />
		<content type="string" />
		<shortdesc lang="en">Account on the device</shortdesc>
	</parameter>
	<parameter name="password" unique="0" required="0" obsoletes="passwd">
		<getopt mixed="-p, --password=[password]" />
		<content type="string" />
		<shortdesc lang="en">Its password, or the token of a cloud; password_file is safer</shortdesc>
	</parameter>
	<parameter name="passwd" unique="0" required="0" deprecated="1">
		<getopt mixed="-p, --password=[password]" />
		<content type="string" />
		<shortdesc lang="en">Its password, or the token of a cloud; password_file is safer</shortdesc>
	</parameter>
	<parameter name="password_file" unique="0" required="0">
		<getopt mixed="--password-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">File with the password or token, mode 0600, owned by root</shortdesc>
	</parameter>
	<parameter name="password_script" unique="0" required="0" obsoletes="passwd_script">
		<getopt mixed="-S, --password-script=[path]" />
		<content type="string" />
		<shortdesc lang="en">Program whose output is the password or token</shortdesc>
	</parameter>
	<parameter name="passwd_script" unique="0" required="0" deprecated="1">
		<getopt mixed="-S, --password-script=[path]" />
		<content type="string" />
		<shortdesc lang="en">Program whose output is the password or token</shortdesc>
	</parameter>
	<parameter name="ssl" unique="0" required="0">
		<getopt mixed="-z, --ssl" />
		<content type="boolean" />
		<shortdesc lang="en">Encrypted connection; always, unless this is 0</shortdesc>
	</parameter>
	<parameter name="ssl_secure" unique="0" required="0">
		<getopt mixed="--ssl-secure" />
		<content type="boolean" />
		<shortdesc lang="en">Verify the device's certificate, even if ssl_insecure is set</shortdesc>
	</parameter>
	<parameter name="ssl_insecure" unique="0" required="0">
		<getopt mixed="--ssl-insecure" />
		<content type="boolean" />
		<shortdesc lang="en">Do not verify the device's certificate; ssl_pin is as easy and safe</shortdesc>
	</parameter>
	<parameter name="ssl_cacert" unique="0" required="0" obsoletes="tlscacert">
		<getopt mixed="--ssl-cacert=[path]" />
		<content type="string" />
		<shortdesc lang="en">File with the certificates that may have signed the device's; the system's unless set</shortdesc>
	</parameter>
	<parameter name="tlscacert" unique="0" required="0" deprecated="1">
		<getopt mixed="--ssl-cacert=[path]" />
		<content type="string" />
		<shortdesc lang="en">File with the certificates that may have signed the device's; the system's unless set</shortdesc>
	</parameter>
	<parameter name="ssl_pin" unique="0" required="0">
		<getopt mixed="--ssl-pin=[sha256]" />
		<content type="string" />
		<shortdesc lang="en">SHA-256 fingerprint of the device's certificate, in place of a chain to ssl_cacert</shortdesc>
	</parameter>
	<parameter name="ssl_cert" unique="0" required="0" obsoletes="tlscert">
		<getopt mixed="--ssl-cert=[path]" />
		<content type="string" />
		<shortdesc lang="en">File with our certificate, for a device that asks for one</shortdesc>
	</parameter>
	<parameter name="tlscert" unique="0" required="0" deprecated="1">
		<getopt mixed="--ssl-cert=[path]" />
		<content type="string" />
		<shortdesc lang="en">File with our certificate, for a device that asks for one</shortdesc>
	</parameter>
	<parameter name="ssl_key" unique="0" required="0" obsoletes="tlskey">
		<getopt mixed="--ssl-key=[path]" />
		<content type="string" />
		<shortdesc lang="en">File with the key of ssl_cert</shortdesc>
	</parameter>
	<parameter name="tlskey" unique="0" required="0" deprecated="1">
		<getopt mixed="--ssl-key=[path]" />
		<content type="string" />
		<shortdesc lang="en">File with the key of ssl_cert</shortdesc>
	</parameter>
	<parameter name="token_file" unique="0" required="0">
		<getopt mixed="--token-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">File with the token of the API, mode 0600, owned by root; password and its sisters unless set (clouds)</shortdesc>
	</parameter>
	<parameter name="api_url" unique="0" required="0">
		<getopt mixed="--api-url=[url]" />
		<content type="string" />
		<shortdesc lang="en">Where the API is, if not at its usual place (clouds)</shortdesc>
	</parameter>
	<parameter name="metadata_url" unique="0" required="0">
		<getopt mixed="--metadata-url=[url]" />
		<content type="string" default="http://169.254.169.254" />
		<shortdesc lang="en">Where a machine asks about itself (clouds)</shortdesc>
	</parameter>
	<parameter name="state_dir" unique="0" required="0">
		<getopt mixed="--state-dir=[path]" />
		<content type="string" default="/var/lib/baton/fence" />
		<shortdesc lang="en">Directory that caches the API's addresses, for fencing while DNS is down (clouds)</shortdesc>
	</parameter>
	<parameter name="docker_socket" unique="0" required="0">
		<getopt mixed="--docker-socket=[path]" />
		<content type="string" default="/run/docker.sock" />
		<shortdesc lang="en">Unix socket of the Docker Engine, if no ip is set (docker)</shortdesc>
	</parameter>
	<parameter name="cipher" unique="0" required="0">
		<getopt mixed="--cipher=[suite]" />
		<content type="integer" />
		<shortdesc lang="en">Cipher suite, such as 17 or 3; unless set, the board is asked each time, which takes some of them long (ipmi)</shortdesc>
	</parameter>
	<parameter name="privlvl" unique="0" required="0">
		<getopt mixed="--privlvl=[level]" />
		<content type="select" default="administrator">
			<option value="user" />
			<option value="operator" />
			<option value="administrator" />
		</content>
		<shortdesc lang="en">Privilege to ask for: an account that is no administrator needs operator here (ipmi)</shortdesc>
	</parameter>
	<parameter name="libvirt_uri" unique="0" required="0">
		<getopt mixed="--libvirt-uri=[uri]" />
		<content type="string" default="qemu:///system" />
		<shortdesc lang="en">Connection of virsh, such as qemu+ssh://root@host/system (libvirt)</shortdesc>
	</parameter>
	<parameter name="redfish_uri" unique="0" required="0">
		<getopt mixed="--redfish-uri=[path]" />
		<content type="string" default="/redfish/v1" />
		<shortdesc lang="en">Where the service begins (redfish)</shortdesc>
	</parameter>
	<parameter name="systems_uri" unique="0" required="0">
		<getopt mixed="--systems-uri=[path]" />
		<content type="string" />
		<shortdesc lang="en">Path of the node's system, if it is not found under its id; for one plug only (redfish)</shortdesc>
	</parameter>
	<parameter name="redfish_auth" unique="0" required="0">
		<getopt mixed="--redfish-auth=[kind]" />
		<content type="select" default="basic">
			<option value="basic" />
			<option value="session" />
		</content>
		<shortdesc lang="en">Send the password with each request, or log in to a session (redfish)</shortdesc>
	</parameter>
	<parameter name="snmp_conf" unique="0" required="0">
		<getopt mixed="--snmp-conf=[path]" />
		<content type="string" />
		<shortdesc lang="en">Directory with an snmp.conf, mode 0600, owned by root; overrides all other credentials (snmp_pdu)</shortdesc>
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
		<shortdesc lang="en">Community with write access, for versions 1 and 2c; the password unless set (snmp_pdu)</shortdesc>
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
		<shortdesc lang="en">SNMPv3 privacy password; the account's password unless set (snmp_pdu)</shortdesc>
	</parameter>
	<parameter name="snmp_priv_passwd_file" unique="0" required="0">
		<getopt mixed="--snmp-priv-passwd-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">File with the privacy password, mode 0600, owned by root (snmp_pdu)</shortdesc>
	</parameter>
	<parameter name="snmp_priv_passwd_script" unique="0" required="0">
		<getopt mixed="-R, --snmp-priv-passwd-script=[path]" />
		<content type="string" />
		<shortdesc lang="en">Program that prints the privacy password (snmp_pdu)</shortdesc>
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
		<shortdesc lang="en">Ignored: the SQL fence was removed, and the node is fenced by its power switch alone</shortdesc>
	</parameter>
	<parameter name="sql_fence_user" unique="0" required="0">
		<getopt mixed="--sql-fence-user=[name]" />
		<content type="string" />
		<shortdesc lang="en">Ignored: the SQL fence was removed, and the node is fenced by its power switch alone</shortdesc>
	</parameter>
	<parameter name="sql_fence_password_file" unique="0" required="0">
		<getopt mixed="--sql-fence-password-file=[path]" />
		<content type="string" />
		<shortdesc lang="en">Ignored: the SQL fence was removed, and the node is fenced by its power switch alone</shortdesc>
	</parameter>
	<parameter name="sql_fence_addresses" unique="0" required="0">
		<getopt mixed="--sql-fence-addresses=[map]" />
		<content type="string" />
		<shortdesc lang="en">Ignored: the SQL fence was removed, and the node is fenced by its power switch alone</shortdesc>
	</parameter>
	<parameter name="sql_fence_port" unique="0" required="0">
		<getopt mixed="--sql-fence-port=[port]" />
		<content type="integer" />
		<shortdesc lang="en">Ignored: the SQL fence was removed, and the node is fenced by its power switch alone</shortdesc>
	</parameter>
	<parameter name="sql_fence_timeout" unique="0" required="0">
		<getopt mixed="--sql-fence-timeout=[seconds]" />
		<content type="second" />
		<shortdesc lang="en">Ignored: the SQL fence was removed, and the node is fenced by its power switch alone</shortdesc>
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
