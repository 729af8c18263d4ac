//! File descriptors passed over the socket of a shim.

use std::io::{self, IoSlice, IoSliceMut, Write};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;

use nix::sys::socket::{ControlMessage, ControlMessageOwned, MsgFlags, recvmsg, sendmsg};

use super::protocol::StreamKind;

/// Descriptors of one frame: three standard streams and a terminal.
const MAX_DESCRIPTORS: usize = 4;

/// The ends of a process's streams that a client gets.
pub(crate) type Ends = Vec<(StreamKind, OwnedFd)>;

/// Writes a frame, with the descriptors at its first byte. Blocking.
pub(crate) fn send(mut socket: &UnixStream, frame: &[u8], ends: &Ends) -> io::Result<()> {
    let fds: Vec<RawFd> = ends.iter().map(|(_, fd)| fd.as_raw_fd()).collect();
    let (bytes, rights) = ([IoSlice::new(frame)], [ControlMessage::ScmRights(&fds)]);
    let sent = sendmsg::<()>(socket.as_raw_fd(), &bytes, &rights, MsgFlags::empty(), None)?;
    socket.write_all(&frame[sent..])
}

/// Reads bytes, and appends the descriptors that come with them.
pub(crate) fn receive(
    socket: &impl AsRawFd,
    buffer: &mut [u8],
    fds: &mut Vec<OwnedFd>,
) -> io::Result<usize> {
    let mut space = nix::cmsg_space!([RawFd; MAX_DESCRIPTORS]);
    let mut bytes = [IoSliceMut::new(buffer)];
    let flags = MsgFlags::MSG_CMSG_CLOEXEC;
    let message = recvmsg::<()>(socket.as_raw_fd(), &mut bytes, Some(&mut space), flags)?;
    // Descriptors are cut off if this process has too many. That fails one request, not the connection.
    for control in message.cmsgs().into_iter().flatten() {
        if let ControlMessageOwned::ScmRights(new) = control {
            // SAFETY: the kernel has just opened them for this process.
            fds.extend(new.into_iter().map(|fd| unsafe { OwnedFd::from_raw_fd(fd) }));
        }
    }
    Ok(message.bytes)
}
