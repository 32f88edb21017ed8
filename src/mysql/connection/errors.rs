//! What an error of the driver says about the server: whether it is there at all, and whether it answers.

use std::io::ErrorKind;

use mysql::DriverError;

use super::Address;
use crate::error::Error;
use crate::mysql::config::credentials::{Login, Secret};

const ACCESS_DENIED: u16 = 1045;
/// Errors by which a server says that it is full, before anyone is logged in: ER_CON_COUNT_ERROR,
/// ER_USER_LIMIT_REACHED.
const FULL: [u16; 2] = [1040, 1203];

pub(super) fn classify(error: mysql::Error, shown: &str, address: &Address) -> Error {
    match error {
        mysql::Error::MySqlError(error) if FULL.contains(&error.code) => Error::TooManyConnections(error.code),
        mysql::Error::MySqlError(error) => Error::Sql {
            statement: shown.to_owned(),
            code: error.code,
            message: error.message,
        },
        mysql::Error::DriverError(DriverError::UnknownAuthPlugin(plugin)) => Error::Sql {
            statement: shown.to_owned(),
            code: 0,
            message: format!("the account requires authentication plugin {plugin}, which baton does not support"),
        },
        error if is_timeout(&error) => silent(address, shown),
        error if is_tls(&error) => Error::Tls {
            address: address.to_string(),
            message: format!("{shown}: {error}"),
        },
        // The driver's error is only that it could not bind for the other address family.
        mysql::Error::DriverError(DriverError::CouldNotConnect(_))
            if matches!(address, Address::Tcp { bind: Some(_), .. }) =>
        {
            Error::Connection {
                address: address.to_string(),
                message: format!("{shown}: no address of this host accepts the connection"),
            }
        }
        // Its own form is one for developers.
        mysql::Error::DriverError(error) => Error::Connection {
            address: address.to_string(),
            message: format!("{shown}: {error}"),
        },
        other => Error::Connection {
            address: address.to_string(),
            message: format!("{shown}: {other}"),
        },
    }
}

/// A password is used exactly as it is in its file, where some characters are hard to see.
pub(super) fn with_password_hint(mut error: Error, login: &Login) -> Error {
    let password = login.password.as_ref().map_or("", Secret::reveal);
    if let Error::Sql {
        code: ACCESS_DENIED,
        message,
        ..
    } = &mut error
    {
        if password.starts_with('\u{feff}') {
            *message += "; the password file begins with a byte order mark: save it without one";
        } else if password.trim() != password {
            *message += "; the password begins or ends with white space: remove that from its file";
        }
    }
    error
}

pub(super) fn silent(address: &Address, doing: &str) -> Error {
    Error::Silent {
        address: address.to_string(),
        doing: doing.to_owned(),
    }
}

/// The driver hides the error of a socket in another one as long as it is connecting.
fn io_error(error: &mysql::Error) -> Option<&std::io::Error> {
    match error {
        mysql::Error::IoError(error) => Some(error),
        mysql::Error::CodecError(error) => std::error::Error::source(error)?.downcast_ref(),
        _ => None,
    }
}

fn is_timeout(error: &mysql::Error) -> bool {
    io_error(error).is_some_and(|error| matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut))
}

fn is_tls(error: &mysql::Error) -> bool {
    let cause = io_error(error).and_then(std::io::Error::get_ref);
    matches!(error, mysql::Error::TlsError(_)) || cause.is_some_and(|cause| cause.is::<rustls::Error>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_server_is_told_from_a_dead_one() {
        let address = Address::Socket("/run/x.sock".into());
        let full = mysql::Error::MySqlError(mysql::MySqlError {
            state: "08004".to_owned(),
            message: "Too many connections".to_owned(),
            code: 1040,
        });
        assert!(matches!(
            classify(full, "connecting", &address),
            Error::TooManyConnections(1040)
        ));
        let gone = mysql::Error::IoError(std::io::Error::from(std::io::ErrorKind::ConnectionRefused));
        assert!(matches!(
            classify(gone, "connecting", &address),
            Error::Connection { .. }
        ));
    }
}
