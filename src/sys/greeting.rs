//! Whether a server accepts clients on this machine: the database servers speak first.

use std::io::Read;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::poll::PollFlags;
use nix::sys::socket::{AddressFamily, SockFlag, SockType, UnixAddr, connect, socket};

use super::deadline::Deadline;
use super::process::Process;

/// How long a server that is well takes at most.
const PROMPT: Duration = Duration::from_millis(200);
/// The flags of a listening socket in `/proc/net/unix`.
const LISTENING: &str = "00010000";

impl Process {
    /// Whether this process greets whoever connects to one of its Unix sockets.
    pub(crate) fn greets(&self) -> bool {
        self.listeners().iter().any(|path| says_something(path).is_some())
    }

    /// Whether this process listens on this Unix socket. Only the file name is compared, because the process may have reached
    /// the directory through a link, such as `/var/run`.
    pub(crate) fn listens_on(&self, socket: &Path) -> bool {
        self.listeners()
            .iter()
            .any(|path| path.file_name() == socket.file_name())
    }

    /// The paths of its listening Unix sockets, including deleted ones.
    fn listeners(&self) -> Vec<PathBuf> {
        let own = self.sockets();
        let table = std::fs::read("/proc/net/unix").unwrap_or_default();
        let mut paths = Vec::new();
        for line in String::from_utf8_lossy(&table).lines() {
            // Num RefCount Protocol Flags Type St Inode Path
            let fields: Vec<&str> = line.split_whitespace().collect();
            if let [_, _, _, LISTENING, _, _, inode, path @ ..] = fields.as_slice()
                && inode.parse().is_ok_and(|inode| own.contains(&inode))
            {
                paths.push(path.join(" ").into());
            }
        }
        paths
    }
}

/// Never blocks: the backlog of a server that hangs may be full.
fn says_something(path: &Path) -> Option<()> {
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let socket = socket(AddressFamily::Unix, SockType::Stream, flags, None).ok()?;
    connect(socket.as_raw_fd(), &UnixAddr::new(path).ok()?).ok()?;
    let mut stream = UnixStream::from(socket);
    Deadline::after(PROMPT).ready(&stream, PollFlags::POLLIN).ok()?;
    stream.read_exact(&mut [0]).ok()
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::net::UnixListener;

    use nix::sys::socket::{Backlog, bind, listen};

    use super::*;

    #[test]
    fn a_socket_that_is_only_bound_is_not_a_listener() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("bound first.sock");
        let process = Process::find(std::process::id().cast_signed()).unwrap();
        let bound = socket(AddressFamily::Unix, SockType::Stream, SockFlag::SOCK_CLOEXEC, None).unwrap();
        bind(bound.as_raw_fd(), &UnixAddr::new(&path).unwrap()).unwrap();
        assert!(!process.listens_on(&path));
        listen(&bound, Backlog::MAXCONN).unwrap();
        assert!(process.listens_on(&path));
        assert!(!process.listens_on(&directory.path().join("mysqlx.sock")));
        std::fs::remove_file(&path).unwrap();
        assert!(process.listens_on(&path), "a deleted socket is no sign of a recovery");
    }

    #[test]
    fn a_server_that_only_listens_does_not_serve() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("socket");
        let listener = UnixListener::bind(&path).unwrap();
        assert_eq!(says_something(&path), None);
        // The connection of the first attempt still waits.
        let greeter = std::thread::spawn(move || {
            for _ in 0..2 {
                let _ = listener.accept().unwrap().0.write_all(b"8.4");
            }
        });
        assert_eq!(says_something(&path), Some(()));
        greeter.join().unwrap();
        assert_eq!(says_something(&path), None);
    }
}
