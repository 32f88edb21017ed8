//! The options that several backends share. What only one needs stands in that backend's file.

use super::{FenceOption, Kind};

pub(super) const SHARED: &[FenceOption] = &[
    // Every backend
    FenceOption::new("action", Kind::Text("action"), "What to do")
        .default("reboot")
        .short('o'),
    FenceOption::new(
        "plug",
        Kind::Text("name"),
        "What to switch: the node's name on the device, or several for a node with several",
    )
    .short('n')
    .required()
    .replaces("port"),
    FenceOption::new("backend", Kind::Backend, "The kind of device").required(),
    FenceOption::new(
        "power_timeout",
        Kind::Seconds,
        "Time for switching and proving it, for all plugs together",
    )
    .default("20"),
    FenceOption::new(
        "power_wait",
        Kind::Seconds,
        "Pause after an order, before the first look at its effect",
    )
    .default("0"),
    FenceOption::new(
        "login_timeout",
        Kind::Seconds,
        "Time for reaching the device and for its first answer; shell_timeout if that is longer",
    )
    .default("5"),
    FenceOption::new(
        "shell_timeout",
        Kind::Seconds,
        "Time for one exchange with the device; login_timeout unless set",
    ),
    FenceOption::new(
        "retry_on",
        Kind::Integer("attempts"),
        "How often switching on is ordered",
    )
    .default("1"),
    FenceOption::new("delay", Kind::Seconds, "Wait before off and reboot").default("0"),
    FenceOption::new("quiet", Kind::Boolean, "No words about success on stdout").short('q'),
    FenceOption::new("verbose", Kind::Boolean, "Every exchange with the device on stderr").short('v'),
    FenceOption::new(
        "debug_file",
        Kind::Text("path"),
        "Append every exchange with the device to this file",
    )
    .short('D')
    .replaces("debug"),
    FenceOption::new("plug_separator", Kind::Text("char"), "Separator between several plugs").default(","),
    FenceOption::new(
        "separator",
        Kind::Text("char"),
        "Field separator of list and list-status",
    )
    .default(",")
    .short('C'),
    // Devices in the network
    FenceOption::new(
        "ip",
        Kind::Text("address"),
        "Address or name of the device; an address needs no DNS when it matters",
    )
    .short('a')
    .replaces("ipaddr"),
    FenceOption::new("ipport", Kind::Integer("port"), "Its port, if it is not the usual one").short('u'),
    FenceOption::new(
        "port_as_ip",
        Kind::Boolean,
        "Use the plug as the device's address, unless ip is set",
    ),
    FenceOption::new("inet4_only", Kind::Boolean, "Connect to the device over IPv4 only").short('4'),
    FenceOption::new("inet6_only", Kind::Boolean, "Connect to the device over IPv6 only").short('6'),
    FenceOption::new("username", Kind::Text("name"), "Account on the device")
        .short('l')
        .replaces("login"),
    FenceOption::new(
        "password",
        Kind::Secret("password"),
        "Its password, or the token of a cloud; password_file is safer",
    )
    .short('p')
    .replaces("passwd"),
    FenceOption::new(
        "password_file",
        Kind::Text("path"),
        "File with the password or token, mode 0600, owned by root",
    ),
    FenceOption::new(
        "password_script",
        Kind::Text("path"),
        "Program whose output is the password or token",
    )
    .short('S')
    .replaces("passwd_script"),
    FenceOption::new("ssl", Kind::Boolean, "Encrypted connection; always, unless this is 0").short('z'),
    FenceOption::new(
        "ssl_secure",
        Kind::Boolean,
        "Verify the device's certificate, even if ssl_insecure is set",
    ),
    FenceOption::new(
        "ssl_insecure",
        Kind::Boolean,
        "Do not verify the device's certificate; ssl_pin is as easy and safe",
    ),
    FenceOption::new(
        "ssl_cacert",
        Kind::Text("path"),
        "File with the certificates that may have signed the device's; the system's unless set",
    )
    .replaces("tlscacert"),
    FenceOption::new(
        "ssl_pin",
        Kind::Text("sha256"),
        "SHA-256 fingerprint of the device's certificate, in place of a chain to ssl_cacert",
    ),
    FenceOption::new(
        "ssl_cert",
        Kind::Text("path"),
        "File with our certificate, for a device that asks for one",
    )
    .replaces("tlscert"),
    FenceOption::new("ssl_key", Kind::Text("path"), "File with the key of ssl_cert").replaces("tlskey"),
];
