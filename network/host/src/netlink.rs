//! Netlink's framing, for all its families. The kernel answers within `send`, so nothing here waits.
//!
//! Rejected: rtnetlink. It covers links, addresses and routes only, and needs a task for each socket.

use std::io;
use std::net::IpAddr;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};

use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, getsockopt, recv, send, setsockopt,
    socket, sockopt,
};

const REQUEST: u16 = 1;
pub const REPLACE: u16 = 0x100;
pub const EXCLUSIVE: u16 = 0x200;
pub const DUMP: u16 = 0x300;
pub const CREATE: u16 = 0x400;
pub const APPEND: u16 = 0x800;
const NESTED: u16 = 0x8000;
const TYPE_MASK: u16 = 0x3fff;
const ERROR: u16 = 2;
const DONE: u16 = 3;
const HEADER: usize = 16;
/// The largest part of a dump.
const RECEIVE_BUFFER: usize = 32 << 10;

pub struct Message(Vec<u8>);

impl Message {
    /// `header` is the fixed part that follows netlink's own.
    pub fn new(kind: u16, flags: u16, header: &[u8]) -> Self {
        let flags = (flags | REQUEST).to_ne_bytes();
        Self([&[0; 4], &kind.to_ne_bytes()[..], &flags, &[0; 8], header].concat())
    }

    pub fn bytes(self, kind: u16, value: &[u8]) -> Self {
        self.attribute(kind, |message| message.raw(value))
    }

    pub fn string(self, kind: u16, value: &str) -> Self {
        self.attribute(kind, |message| message.raw(value.as_bytes()).raw(&[0]))
    }

    pub fn number(self, kind: u16, value: u32) -> Self {
        self.bytes(kind, &value.to_ne_bytes())
    }

    pub fn address(self, kind: u16, value: IpAddr) -> Self {
        match value {
            IpAddr::V4(value) => self.bytes(kind, &value.octets()),
            IpAddr::V6(value) => self.bytes(kind, &value.octets()),
        }
    }

    /// Adds an attribute by `add`, such as [`Self::number`], if it has a value.
    pub fn optional<T>(self, kind: u16, value: Option<T>, add: fn(Self, u16, T) -> Self) -> Self {
        value.into_iter().fold(self, |message, value| add(message, kind, value))
    }

    pub fn nested(self, kind: u16, fill: impl FnOnce(Self) -> Self) -> Self {
        self.attribute(kind | NESTED, fill)
    }

    pub fn raw(mut self, bytes: &[u8]) -> Self {
        self.0.extend_from_slice(bytes);
        self
    }

    fn attribute(self, kind: u16, fill: impl FnOnce(Self) -> Self) -> Self {
        let start = self.0.len();
        fill(self.begin_attribute(kind)).end_attribute(start)
    }

    fn begin_attribute(self, kind: u16) -> Self {
        self.raw(&[0; 2]).raw(&kind.to_ne_bytes())
    }

    /// Fills in the length of the attribute at the offset `start`, and pads its value.
    fn end_attribute(self, start: usize) -> Self {
        let Self(mut bytes) = self;
        let length = u16::try_from(bytes.len() - start).expect("callers split long lists");
        bytes[start..start + 2].copy_from_slice(&length.to_ne_bytes());
        bytes.resize(bytes.len().next_multiple_of(4), 0);
        Self(bytes)
    }

    pub fn finish(mut self) -> Vec<u8> {
        let length = self.0.len() as u32;
        self.0[..4].copy_from_slice(&length.to_ne_bytes());
        self.0
    }
}

pub struct Socket(OwnedFd);

impl AsRawFd for Socket {
    fn as_raw_fd(&self) -> RawFd {
        self.0.as_raw_fd()
    }
}

impl Socket {
    /// In the calling thread's network namespace.
    pub fn open(protocol: SockProtocol) -> io::Result<Self> {
        Ok(Self(socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, protocol)?))
    }

    /// A socket for links, addresses, routes and neighbours.
    pub fn route() -> io::Result<Self> {
        Self::open(SockProtocol::NetlinkRoute)
    }

    /// A socket of generic netlink, and the message type of a family. The kernel loads the family's module.
    pub fn generic(family: &str) -> io::Result<(Self, u16)> {
        const CONTROLLER: u16 = 16;
        const GET_FAMILY: u8 = 3;
        const ID: u16 = 1;
        const NAME: u16 = 2;
        let socket = Self::open(SockProtocol::NetlinkGeneric)?;
        let request = Message::new(CONTROLLER, 0, &[GET_FAMILY, 1, 0, 0]).string(NAME, family);
        let read = |answer: &[u8]| attribute(answer.get(4..)?, ID)?.try_into().ok();
        let id = socket.list(request, read)?.pop().ok_or(Errno::ENOENT)?;
        Ok((socket, u16::from_ne_bytes(id)))
    }

    /// Asks for room to send `size` bytes at once, and returns the room granted. Only the host's root gets
    /// more than `net.core.wmem_max`.
    pub fn reserve(&self, size: usize) -> io::Result<usize> {
        if setsockopt(&self.0, sockopt::SndBufForce, &size).is_err() {
            setsockopt(&self.0, sockopt::SndBuf, &size)?;
        }
        // The kernel doubles the value for its own overhead.
        Ok(getsockopt(&self.0, sockopt::SndBuf)? / 2)
    }

    pub fn execute(&self, message: Message) -> io::Result<()> {
        self.exchange(&message.finish(), &mut |_| {})
    }

    /// The answers to a request that `read` accepts.
    pub fn list<T>(
        &self,
        request: Message,
        read: impl Fn(&[u8]) -> Option<T>,
    ) -> io::Result<Vec<T>> {
        let mut all = Vec::new();
        self.exchange(&request.finish(), &mut |answer| all.extend(read(answer)))?;
        Ok(all)
    }

    /// Sends messages and passes each answer, without netlink's header, to `each`. Returns the first error.
    pub fn exchange(&self, messages: &[u8], each: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        send(self.0.as_raw_fd(), messages, MsgFlags::empty())?;
        let (mut buffer, mut result) = (vec![0; RECEIVE_BUFFER], Ok(()));
        let mut has_overflowed = false;
        loop {
            match recv(self.0.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
                Ok(length) => result = result.and(read(&buffer[..length], each)),
                // A batch with many errors overflows the queue. The first ones are still there.
                Err(Errno::ENOBUFS) if !has_overflowed => has_overflowed = true,
                Err(Errno::EAGAIN) if has_overflowed => {
                    return result.and(Err(Errno::ENOBUFS.into()));
                }
                Err(Errno::EAGAIN) => return result,
                Err(errno) => return result.and(Err(errno.into())),
            }
        }
    }
}

fn read(mut rest: &[u8], each: &mut dyn FnMut(&[u8])) -> io::Result<()> {
    while let Some(&[a, b, c, d, low, high, ..]) = rest.first_chunk::<HEADER>() {
        // An error quotes its request, and may be cut short.
        let length = (u32::from_ne_bytes([a, b, c, d]) as usize).clamp(HEADER, rest.len());
        let payload = &rest[HEADER..length];
        let code = payload.first_chunk().map_or(0, |code| i32::from_ne_bytes(*code));
        match u16::from_ne_bytes([low, high]) {
            ERROR | DONE if code < 0 => return Err(io::Error::from_raw_os_error(-code)),
            ERROR | DONE => {}
            _ => each(payload),
        }
        rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
    }
    Ok(())
}

/// Kinds and values of a list of attributes.
pub fn attributes(mut rest: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let [a, b, c, d] = *rest.first_chunk()?;
        let length = usize::from(u16::from_ne_bytes([a, b]));
        let value = rest.get(4..length)?;
        rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
        Some((u16::from_ne_bytes([c, d]) & TYPE_MASK, value))
    })
}

/// The value of the first attribute of a kind.
pub fn attribute(all: &[u8], kind: u16) -> Option<&[u8]> {
    attributes(all).find_map(|(other, value)| (other == kind).then_some(value))
}

pub fn number(attributes: &[u8], kind: u16) -> Option<u32> {
    attribute(attributes, kind)?.try_into().ok().map(u32::from_ne_bytes)
}

pub fn address(attributes: &[u8], kind: u16) -> Option<IpAddr> {
    let bytes = attribute(attributes, kind)?;
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// The kernel's number for the family of an address.
pub fn family(address: IpAddr) -> u8 {
    (if address.is_ipv4() { AddressFamily::Inet } else { AddressFamily::Inet6 }) as u8
}

pub fn string(attributes: &[u8], kind: u16) -> Option<&str> {
    Some(std::str::from_utf8(attribute(attributes, kind)?).ok()?.trim_end_matches('\0'))
}

/// Takes the errors for success that say that there was nothing to do.
pub fn tolerate(errors: &[Errno], result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if errors.iter().any(|one| error.raw_os_error() == Some(*one as i32)) => Ok(()),
        result => result,
    }
}
