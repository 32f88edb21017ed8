//! What can go wrong, as situations an administrator can act on.
//!
//! A refusal ("this node must not be promoted") is not an error: it is a value returned by a decision.

use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("parameter {name}=\"{value}\" is not valid: {allowed}")]
    Parameter {
        name: String,
        value: String,
        allowed: String,
    },
    #[error("{what} is not installed on this node: {hint}")]
    NotInstalled { what: String, hint: String },
    #[error("no permission for {what}: {hint}")]
    NoPermission { what: String, hint: String },
    #[error("{doing}: {path}: {}", plain(.source))]
    File {
        doing: &'static str,
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("{doing}: {}", plain(.source))]
    Os { doing: String, source: std::io::Error },
    #[error("`{command}` {outcome}")]
    Command { command: String, outcome: String },
    #[error("gave up waiting for {waiting_for} after {}", seconds(*.after))]
    Timeout { waiting_for: String, after: Duration },
    #[error("server refused the connection: too many connections (error {0}); it is still running")]
    TooManyConnections(u16),
    #[error("{statement}: server error {code}: {message}")]
    Sql {
        statement: String,
        code: u16,
        message: String,
    },
    #[error("server at {address}: {message}")]
    Connection { address: String, message: String },
    /// A database server has answered, but its certificate or its TLS is not acceptable.
    #[error("server at {address}: {message}")]
    Tls { address: String, message: String },
    /// Connected, but the response timed out.
    #[error("server at {address}: no answer in time while {doing}")]
    Silent { address: String, doing: String },
    #[error("unexpected response from {from}: {got}")]
    Unexpected { from: String, got: String },
    /// Stored state that is corrupt, or has a format that this build does not know.
    #[error("{place} is unreadable ({why})")]
    Unreadable { place: String, why: String },
    #[error("kernel refused to {doing}: {message} (errno {errno})")]
    Kernel { doing: String, errno: i32, message: String },
    /// A login by SSH, or the copy of this binary that follows it, has failed.
    #[error("{message}")]
    Ssh { failure: SshFailure, message: String },
    /// The world is not as it must be after acting, or forbids going on; the text says what, where and what to do.
    #[error("{0}")]
    State(String),
    /// A fence device or a cloud will not carry out the request, and repeating it would not help.
    #[error("{0}")]
    Refused(String),
    /// The database server has exited during its startup.
    #[error("{0}")]
    ServerExited(String),
    /// The server cannot start until its data is copied from another node.
    #[error("{0}")]
    NeedsRebuild(String),
    /// A backup or another copy of the data is damaged or incomplete.
    #[error("{0}")]
    BadCopy(String),
    /// A server does not start on a copy of the data until its prepared transactions are rolled back.
    #[error("{0}")]
    PreparedTransactions(String),
    #[error("{context}: {source}")]
    During { context: String, source: Box<Error> },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SshFailure {
    UnresolvedName,
    Unreachable,
    ConnectionRefused,
    UnknownHostKey,
    /// Usually a rejected key.
    Other,
}

pub(crate) type Result<T> = std::result::Result<T, Error>;

impl Error {
    pub(crate) fn file(doing: &'static str, path: impl Into<PathBuf>, source: std::io::Error) -> Self {
        Error::File {
            doing,
            path: path.into(),
            source,
        }
    }

    pub(crate) fn os(doing: impl Into<String>, source: impl Into<std::io::Error>) -> Self {
        Error::Os {
            doing: doing.into(),
            source: source.into(),
        }
    }

    /// The error without what was being done.
    pub(crate) fn cause(&self) -> &Error {
        match self {
            Error::During { source, .. } => source.cause(),
            error => error,
        }
    }

    pub(crate) fn is_unreadable(&self) -> bool {
        matches!(self.cause(), Error::Unreadable { .. })
    }

    pub(crate) fn parameter(name: &str, value: &str, allowed: impl Into<String>) -> Self {
        Error::Parameter {
            name: name.to_owned(),
            value: value.to_owned(),
            allowed: allowed.into(),
        }
    }
}

/// The system's description without its error number.
fn plain(error: &std::io::Error) -> String {
    match error.raw_os_error() {
        Some(number) => nix::errno::Errno::from_raw(number).desc().to_owned(),
        None => error.to_string(),
    }
}

/// Adds what was being done to an error, printed outside-in on one line.
pub(crate) trait During<T> {
    fn during(self, context: impl Into<String>) -> Result<T>;
}

impl<T> During<T> for Result<T> {
    fn during(self, context: impl Into<String>) -> Result<T> {
        self.map_err(|source| Error::During {
            context: context.into(),
            source: Box::new(source),
        })
    }
}

/// A duration for people: `250 ms`, `1.5 s`.
pub(crate) fn seconds(duration: Duration) -> String {
    if duration < Duration::from_secs(1) {
        format!("{} ms", duration.as_millis())
    } else {
        format!("{:.1} s", duration.as_secs_f64())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn context_is_printed_outside_in_on_one_line() {
        let inner: Result<()> = Err(Error::parameter("socket", "x", "an absolute path"));
        let error = inner.during("checking parameters").unwrap_err();
        assert_eq!(
            error.to_string(),
            "checking parameters: parameter socket=\"x\" is not valid: an absolute path"
        );
    }

    #[test]
    fn durations_read_well() {
        assert_eq!(seconds(Duration::from_millis(250)), "250 ms");
        assert_eq!(seconds(Duration::from_millis(1500)), "1.5 s");
    }
}
