//! Where a device on the network is, and how far it is believed.

use std::net::SocketAddr;

use crate::error::{Error, Result};
use crate::fence::options::Values;
use crate::sys::deadline::Deadline;
use crate::sys::http::Server;
use crate::sys::resolve;
use crate::sys::tls::{Fingerprint, Trust};

/// The device's address or name, as configured, and the one address to talk to.
pub(crate) fn found(values: &Values, usual_port: u16, deadline: Deadline) -> Result<(String, SocketAddr)> {
    let Some(host) = host(values)? else {
        return Err(Error::parameter(
            "ip",
            "",
            "must be the IP address or host name of the fence device",
        ));
    };
    let port = values.number("ipport", 1)?.unwrap_or(usual_port);
    let address = addresses(values, &host, port, deadline)?.into_iter().next();
    let address = address.ok_or_else(|| Error::parameter("ip", &host, "does not resolve to an IP address"))?;
    Ok((host, address))
}

/// The option `ip`, or with `port_as_ip` the plug.
fn host(values: &Values) -> Result<Option<String>> {
    if let Some(host) = values.text("ip") {
        return Ok(Some(host.to_owned()));
    }
    if !values.flag("port_as_ip")? {
        return Ok(None);
    }
    match values.plugs().as_slice() {
        [plug] => Ok(Some(plug.clone())),
        plugs => Err(Error::parameter(
            "plug",
            &plugs.join(","),
            "must be a single address when port_as_ip is set",
        )),
    }
}

/// The addresses of the host that `inet4_only` and `inet6_only` allow.
fn addresses(values: &Values, host: &str, port: u16, deadline: Deadline) -> Result<Vec<SocketAddr>> {
    let mut addresses = resolve::addresses(host, port, deadline)?;
    if values.flag("inet4_only")? {
        addresses.retain(SocketAddr::is_ipv4);
    } else if values.flag("inet6_only")? {
        addresses.retain(SocketAddr::is_ipv6);
    }
    if addresses.is_empty() {
        return Err(Error::parameter(
            "ip",
            host,
            "does not resolve to an IP address that inet4_only or inet6_only allows",
        ));
    }
    Ok(addresses)
}

/// A device that speaks HTTP, encrypted unless `ssl` says otherwise; none when no option says where it is.
pub(crate) fn server(values: &Values, secure_port: u16, plain_port: u16, deadline: Deadline) -> Result<Option<Server>> {
    let Some(host) = host(values)? else {
        return Ok(None);
    };
    let secure = values.text("ssl").is_none() || values.flag("ssl")?;
    let (scheme, usual) = if secure {
        ("https", secure_port)
    } else {
        ("http", plain_port)
    };
    let port = values.number("ipport", 1)?.unwrap_or(usual);
    let url_host = if host.contains(':') {
        format!("[{host}]")
    } else {
        host.clone()
    };
    let server = Server::at("ip", &format!("{scheme}://{url_host}:{port}"), &trust(values)?)?;
    if values.flag("inet4_only")? || values.flag("inet6_only")? {
        server.use_addresses(addresses(values, &host, port, deadline)?);
    }
    Ok(Some(server))
}

fn trust(values: &Values) -> Result<Trust> {
    let identity = match (values.path("ssl_cert"), values.path("ssl_key")) {
        (Some(certificate), Some(key)) => Some((certificate, key)),
        (None, None) => None,
        (_, _) => {
            return Err(Error::parameter(
                "ssl_cert",
                "",
                "must be used together with ssl_key: set both or neither",
            ));
        }
    };
    let pin = values.text("ssl_pin");
    Ok(Trust {
        ca: values.path("ssl_cacert"),
        pin: pin.map(|pin| Fingerprint::parse("ssl_pin", pin)).transpose()?,
        anybody: skips_verification(values)?,
        identity,
    })
}

fn skips_verification(values: &Values) -> Result<bool> {
    Ok(values.flag("ssl_insecure")? && !values.flag("ssl_secure")?)
}

/// What is wrong with how the device is reached, in sentences for the administrator.
pub(crate) fn warnings(values: &Values, server: &Server) -> Vec<String> {
    let mut warnings = Vec::new();
    if !server.is_private() {
        warnings.push(
            "ssl=0 sends the password in clear text: anyone who intercepts it can power off every node".to_owned(),
        );
    }
    if skips_verification(values).unwrap_or(false) && values.text("ssl_pin").is_none() {
        let text = "ssl_insecure allows man-in-the-middle attacks: set ssl_pin to the fingerprint of the device's \
             certificate instead";
        warnings.push(text.to_owned());
    }
    warnings
}
