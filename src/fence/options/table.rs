//! The options that several backends share. What only one needs stands in that backend's file.

use super::{FenceOption, Kind};

pub(super) const SHARED: &[FenceOption] = &[
    // Every backend
    FenceOption::new("action", Kind::Text("action"), "Fencing action to perform")
        .default("reboot")
        .short('o'),
    FenceOption::new(
        "plug",
        Kind::Text("name"),
        "Name of the node on the fence device; separate several plugs of one node with plug_separator",
    )
    .short('n')
    .required()
    .replaces("port"),
    FenceOption::new("backend", Kind::Backend, "Type of fence device").required(),
    FenceOption::new(
        "power_timeout",
        Kind::Seconds,
        "Seconds allowed for changing and verifying the power state of all plugs; at most 3600, and 0 means 3600",
    )
    .default("20"),
    FenceOption::new(
        "power_wait",
        Kind::Seconds,
        "Seconds to wait after a power command before the first status check; must be less than power_timeout",
    )
    .default("0"),
    FenceOption::new(
        "login_timeout",
        Kind::Seconds,
        "Seconds allowed for connecting to the device and for its first response; shell_timeout applies if it is \
         longer; at most 3600",
    )
    .default("5"),
    FenceOption::new(
        "shell_timeout",
        Kind::Seconds,
        "Seconds allowed for one request to the device; at most 3600; default: login_timeout",
    ),
    FenceOption::new("retry_on", Kind::Integer("attempts"), "Number of attempts to power on").default("1"),
    FenceOption::new(
        "delay",
        Kind::Seconds,
        "Seconds to wait before the off and reboot actions; at most 3600",
    )
    .default("0"),
    FenceOption::new("quiet", Kind::Boolean, "Do not print success messages on stdout").short('q'),
    FenceOption::new("verbose", Kind::Boolean, "Log every request to the device on stderr").short('v'),
    FenceOption::new(
        "debug_file",
        Kind::Text("path"),
        "Append every request to the device and its result to this file",
    )
    .short('D')
    .replaces("debug"),
    FenceOption::new("plug_separator", Kind::Text("char"), "Separator between several plugs").default(","),
    FenceOption::new(
        "separator",
        Kind::Text("char"),
        "Field separator in the output of list and list-status",
    )
    .default(",")
    .short('C'),
    // Devices in the network
    FenceOption::new(
        "ip",
        Kind::Text("address"),
        "IP address or host name of the device; with an IP address, fencing does not depend on DNS",
    )
    .short('a')
    .replaces("ipaddr"),
    FenceOption::new(
        "ipport",
        Kind::Integer("port"),
        "Port of the device; default: the protocol's standard port",
    )
    .short('u'),
    FenceOption::new(
        "port_as_ip",
        Kind::Boolean,
        "Use the plug as the device's address, unless ip is set",
    ),
    FenceOption::new("inet4_only", Kind::Boolean, "Connect to the device over IPv4 only").short('4'),
    FenceOption::new("inet6_only", Kind::Boolean, "Connect to the device over IPv6 only").short('6'),
    FenceOption::new("username", Kind::Text("name"), "User name on the device")
        .short('l')
        .replaces("login"),
    FenceOption::new(
        "password",
        Kind::Secret("password"),
        "Password of the user, or the cloud API token; password_file is safer",
    )
    .short('p')
    .replaces("passwd"),
    FenceOption::new(
        "password_file",
        Kind::Text("path"),
        "File that contains the password or token, mode 0600, owned by root",
    ),
    FenceOption::new(
        "password_script",
        Kind::Text("path"),
        "Executable that prints the password or token",
    )
    .short('S')
    .replaces("passwd_script"),
    FenceOption::new("ssl", Kind::Boolean, "Use TLS; enabled unless set to 0").short('z'),
    FenceOption::new(
        "ssl_secure",
        Kind::Boolean,
        "Verify the device's certificate, even if ssl_insecure is set",
    ),
    FenceOption::new(
        "ssl_insecure",
        Kind::Boolean,
        "Do not verify the device's certificate; for a self-signed certificate, use ssl_pin instead",
    ),
    FenceOption::new(
        "ssl_cacert",
        Kind::Text("path"),
        "PEM file with the CA certificates used to verify the device; default: the system's CA bundle",
    )
    .replaces("tlscacert"),
    FenceOption::new(
        "ssl_pin",
        Kind::Text("sha256"),
        "SHA-256 fingerprint of the device's certificate; replaces verification against ssl_cacert",
    ),
    FenceOption::new(
        "ssl_cert",
        Kind::Text("path"),
        "PEM file with the client certificate, for a device that requires one",
    )
    .replaces("tlscert"),
    FenceOption::new(
        "ssl_key",
        Kind::Text("path"),
        "PEM file with the private key of ssl_cert",
    )
    .replaces("tlskey"),
];
