//! Waits for the kernel to change an IPv6 address, as it does at the end of duplicate address detection.

use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;
use nix::poll::PollFlags;
use nix::sys::socket::{self, AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType};

use crate::error::{Error, Result};
use crate::sys::deadline::Deadline;

/// The multicast group for changes of IPv6 addresses (RTMGRP_IPV6_IFADDR).
const IPV6_ADDRESSES: u32 = 0x100;

pub(crate) struct Events {
    socket: OwnedFd,
}

impl Events {
    /// Receives the changes that happen from now on.
    pub(crate) fn open() -> Result<Events> {
        let failed = |errno| Error::os("subscribing to address changes", errno);
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        let protocol = SockProtocol::NetlinkRoute;
        let socket = socket::socket(AddressFamily::Netlink, SockType::Raw, flags, protocol).map_err(failed)?;
        socket::bind(socket.as_raw_fd(), &NetlinkAddr::new(0, IPV6_ADDRESSES)).map_err(failed)?;
        Ok(Events { socket })
    }

    /// Waits for any change, or the deadline. The caller lists the addresses to see what changed: an event may be lost.
    pub(crate) fn wait(&self, deadline: Deadline) -> Result<()> {
        match deadline.ready(&self.socket, PollFlags::POLLIN) {
            Err(error) if error.kind() == std::io::ErrorKind::TimedOut => return Ok(()),
            result => result.map_err(|error| Error::os("waiting for an address change", error))?,
        }
        let mut buffer = [0; 8192];
        loop {
            match socket::recv(self.socket.as_raw_fd(), &mut buffer, MsgFlags::empty()) {
                Ok(_) | Err(Errno::ENOBUFS | Errno::EINTR) => {}
                Err(Errno::EAGAIN) => return Ok(()),
                Err(errno) => return Err(Error::os("reading an address change", errno)),
            }
        }
    }
}
