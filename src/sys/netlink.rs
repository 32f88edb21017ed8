//! Netlink, the kernel's interface to its network tables: one socket, one request at a time, answers checked.
//!
//! Handles sequence numbers, multipart answers, interrupted dumps and error texts. Knows nothing about addresses.
//! <https://docs.kernel.org/userspace-api/netlink/intro.html>

use std::marker::PhantomData;
use std::os::fd::{AsRawFd, OwnedFd};

use netlink_packet_core::{
    Emitable, NLM_F_ACK, NLM_F_DUMP, NLM_F_DUMP_INTR, NLM_F_REQUEST, NetlinkDeserializable, NetlinkHeader,
    NetlinkMessage, NetlinkMessagePayload, NetlinkPayload,
};
use netlink_packet_route::RouteNetlinkMessage;
use nix::errno::Errno;
use nix::sys::socket::{self, AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, setsockopt, sockopt};
use nix::sys::time::{TimeVal, TimeValLike};

use crate::error::{Error, Result};

/// Socket option: the kernel explains each refusal with a text.
#[derive(Debug, Clone, Copy)]
struct ExtendedAck;
nix::setsockopt_impl!(
    ExtendedAck,
    libc::SOL_NETLINK,
    libc::NETLINK_EXT_ACK,
    bool,
    sockopt::SetBool
);

/// Socket option: the kernel applies the filter in a dump request.
#[derive(Debug, Clone, Copy)]
struct StrictCheck;
nix::setsockopt_impl!(
    StrictCheck,
    libc::SOL_NETLINK,
    libc::NETLINK_GET_STRICT_CHK,
    bool,
    sockopt::SetBool
);

/// The kernel answers within a system call; this only bounds a wait that should not exist.
const ANSWER_SECONDS: i64 = 5;
/// How often a dump is repeated when a change interrupts it.
const DUMP_ATTEMPTS: usize = 10;

/// A message that can be sent and received.
pub(crate) trait Message: NetlinkMessagePayload + NetlinkDeserializable + Clone {}

impl<M: NetlinkMessagePayload + NetlinkDeserializable + Clone> Message for M {}

/// A socket for one family of messages: by default links, addresses and routes.
pub(crate) struct Netlink<M = RouteNetlinkMessage> {
    socket: OwnedFd,
    sequence: u32,
    buffer: Vec<u8>,
    messages: PhantomData<M>,
}

/// How the answer to one request ended.
enum End {
    Complete,
    Interrupted,
    Refused { errno: i32, text: Option<String> },
}

impl End {
    /// The kernel reports an error as its negative number.
    fn of(code: i32, text: Option<&str>) -> End {
        if code >= 0 {
            return End::Complete;
        }
        End::Refused {
            errno: -code,
            text: text.map(str::to_owned),
        }
    }
}

impl Netlink {
    pub(crate) fn open() -> Result<Netlink> {
        Netlink::over(SockProtocol::NetlinkRoute)
    }
}

impl<M: Message> Netlink<M> {
    pub(crate) fn over(protocol: SockProtocol) -> Result<Netlink<M>> {
        let kind = SockType::Raw;
        let flags = SockFlag::SOCK_CLOEXEC;
        let socket = socket::socket(AddressFamily::Netlink, kind, flags, protocol)
            .map_err(|errno| Error::os("opening a netlink socket", errno))?;
        setsockopt(&socket, sockopt::ReceiveTimeout, &TimeVal::seconds(ANSWER_SECONDS))
            .map_err(|errno| Error::os("limiting the wait for a netlink answer", errno))?;
        // Kernels before 4.12 have no error texts, those before 4.20 no filtered dumps. Neither is needed.
        let _ = setsockopt(&socket, ExtendedAck, &true);
        let _ = setsockopt(&socket, StrictCheck, &true);
        Ok(Netlink {
            socket,
            sequence: 0,
            buffer: vec![0; 64 * 1024],
            messages: PhantomData,
        })
    }

    /// Sends one change or question and returns the answer. In errors `doing` follows "refused to".
    pub(crate) fn request(&mut self, doing: &str, message: M, flags: u16) -> Result<Vec<M>> {
        let mut answers = Vec::new();
        self.send(doing, message, flags | NLM_F_ACK)?;
        match self.receive(doing, &mut answers)? {
            End::Complete | End::Interrupted => Ok(answers),
            End::Refused { errno, text } => Err(refused(doing, errno, text)),
        }
    }

    /// Reads a whole table. A change during a dump may hide entries, so the dump is repeated then.
    pub(crate) fn dump(&mut self, doing: &str, message: &M) -> Result<Vec<M>> {
        for _ in 0..DUMP_ATTEMPTS {
            let mut answers = Vec::new();
            self.send(doing, message.clone(), NLM_F_DUMP)?;
            match self.receive(doing, &mut answers)? {
                End::Complete => return Ok(answers),
                End::Interrupted => {}
                End::Refused { errno, text } => return Err(refused(doing, errno, text)),
            }
        }
        Err(Error::State(format!(
            "could not {doing}: the table changed during each of {DUMP_ATTEMPTS} attempts"
        )))
    }

    fn send(&mut self, doing: &str, message: M, flags: u16) -> Result<()> {
        self.sequence = self.sequence.wrapping_add(1);
        let mut header = NetlinkHeader::default();
        header.sequence_number = self.sequence;
        header.flags = NLM_F_REQUEST | flags;
        let mut bytes = Vec::new();
        NetlinkMessage::new(header, NetlinkPayload::InnerMessage(message))
            .emit(&mut bytes)
            .map_err(|error| Error::State(format!("cannot encode the request to {doing}: {error}")))?;
        socket::send(self.socket.as_raw_fd(), &bytes, MsgFlags::empty())
            .map(|_| ())
            .map_err(|errno| Error::os(format!("asking the kernel to {doing}"), errno))
    }

    fn receive(&mut self, doing: &str, answers: &mut Vec<M>) -> Result<End> {
        let mut interrupted = false;
        loop {
            let length = loop {
                match socket::recv(self.socket.as_raw_fd(), &mut self.buffer, MsgFlags::empty()) {
                    Err(Errno::EINTR) => {}
                    other => break other,
                }
            }
            .map_err(|errno| Error::os(format!("waiting for the kernel to {doing}"), errno))?;
            let mut rest = self.buffer.get(..length).unwrap_or_default();
            while !rest.is_empty() {
                let packet =
                    NetlinkMessage::<M>::deserialize(rest).map_err(|error| garbled(doing, &error.to_string()))?;
                let step = (packet.header.length as usize)
                    .next_multiple_of(4)
                    .max(NetlinkHeader::LEN);
                rest = rest.get(step..).unwrap_or_default();
                if packet.header.sequence_number != self.sequence {
                    continue;
                }
                interrupted |= packet.header.flags & NLM_F_DUMP_INTR != 0;
                if let Some(end) = take(packet, answers) {
                    let incomplete = interrupted && matches!(end, End::Complete);
                    return Ok(if incomplete { End::Interrupted } else { end });
                }
            }
        }
    }
}

/// Adds one message to the answers. The last message of an answer says how the request ended.
fn take<M>(packet: NetlinkMessage<M>, answers: &mut Vec<M>) -> Option<End> {
    match packet.payload {
        NetlinkPayload::InnerMessage(message) => {
            answers.push(message);
            None
        }
        NetlinkPayload::Done(done) => Some(End::of(done.code.unwrap_or(0), done.extended_ack_message())),
        NetlinkPayload::Error(error) => Some(End::of(error.code, error.extended_ack_message())),
        _ => None,
    }
}

/// Turns a refusal with one of these error numbers into an empty answer.
pub(crate) fn unless<T: Default>(result: Result<T>, harmless: &[i32]) -> Result<T> {
    match result {
        Err(Error::Kernel { errno, .. }) if harmless.contains(&errno) => Ok(T::default()),
        other => other,
    }
}

fn refused(doing: &str, errno: i32, text: Option<String>) -> Error {
    let known = Errno::from_raw(errno);
    if matches!(known, Errno::EPERM | Errno::EACCES) {
        return Error::NoPermission {
            what: format!("the request to {doing}"),
            hint: "the agent must run as root with CAP_NET_ADMIN in this network namespace".to_owned(),
        };
    }
    Error::Kernel {
        doing: doing.to_owned(),
        errno,
        message: text.unwrap_or_else(|| known.desc().to_owned()),
    }
}

fn garbled(doing: &str, what: &str) -> Error {
    Error::Unexpected {
        from: format!("the kernel, asked to {doing}"),
        got: what.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use netlink_packet_route::link::{LinkFlags, LinkMessage};

    use super::*;

    #[test]
    fn a_refusal_has_the_text_of_the_kernel() {
        let mut message = LinkMessage::default();
        message.header.flags = LinkFlags::Up;
        let request = RouteNetlinkMessage::GetLink(message);
        let error = Netlink::open().unwrap().request("look up an interface", request, 0);
        let text = error.unwrap_err().to_string();
        assert!(text.contains("Invalid values in header for get link request"), "{text}");
    }

    #[test]
    fn a_refusal_without_text_still_says_what_the_number_means() {
        let text = refused("add 10.0.0.1/24 to eth0", libc::EEXIST, None).to_string();
        assert_eq!(
            text,
            "kernel refused to add 10.0.0.1/24 to eth0: File exists (errno 17)"
        );
        let error = refused("add it", libc::EPERM, None);
        assert!(matches!(error, Error::NoPermission { .. }));
    }
}
