//! The kernel's side of a TCP socket.

use std::io;
use std::os::fd::{BorrowedFd, RawFd};

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::{getsockopt, sockopt};

/// The kernel takes no more while it has this much that it cannot send yet. Bytes in flight do not count, so a
/// distant peer is as fast as without it.
const MAX_UNSENT_BYTES: libc::c_int = 32 << 10;

/// The memory of a socket's queues, as a cgroup counts it.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) struct Queues {
    pub incoming: usize,
    pub outgoing: usize,
}

pub(super) fn queues(socket: RawFd) -> io::Result<Queues> {
    let mut values = [0_u32; libc::SK_MEMINFO_WMEM_QUEUED as usize + 1];
    let mut length = size_of_val(&values) as libc::socklen_t;
    let start = values.as_mut_ptr().cast();
    // SAFETY: the kernel writes at most `length` bytes.
    Errno::result(unsafe {
        libc::getsockopt(socket, libc::SOL_SOCKET, libc::SO_MEMINFO, start, &mut length)
    })?;
    Ok(Queues {
        incoming: values[libc::SK_MEMINFO_RMEM_ALLOC as usize] as usize,
        outgoing: values[libc::SK_MEMINFO_WMEM_QUEUED as usize] as usize,
    })
}

/// The written bytes that the peer has not acknowledged.
pub(super) fn unacknowledged(socket: RawFd) -> io::Result<u64> {
    let mut bytes: libc::c_uint = 0;
    // SAFETY: the request writes one integer.
    Errno::result(unsafe { libc::ioctl(socket, libc::TIOCOUTQ, &raw mut bytes) })?;
    Ok(bytes.into())
}

pub(super) fn limit_unsent(socket: RawFd, is_limited: bool) -> io::Result<()> {
    const AS_THE_HOST: libc::c_int = 0;
    let bytes = if is_limited { MAX_UNSENT_BYTES } else { AS_THE_HOST };
    set_option(socket, libc::IPPROTO_TCP, libc::TCP_NOTSENT_LOWAT, &bytes)
}

/// Makes the close a reset, which frees the queues at once.
pub(super) fn reset_on_close(socket: RawFd) -> io::Result<()> {
    set_option(socket, libc::SOL_SOCKET, libc::SO_LINGER, &libc::linger { l_onoff: 1, l_linger: 0 })
}

/// True for the socket of an unfinished relay. A half-close would make its part look like the whole.
pub(super) fn resets_on_close(socket: RawFd) -> bool {
    // SAFETY: the caller keeps the socket open, as for all calls here.
    let socket = unsafe { BorrowedFd::borrow_raw(socket) };
    getsockopt(&socket, sockopt::Linger).is_ok_and(|linger| linger.l_onoff != 0)
}

fn set_option<T>(
    socket: RawFd,
    level: libc::c_int,
    name: libc::c_int,
    value: &T,
) -> io::Result<()> {
    let length = size_of::<T>() as libc::socklen_t;
    // SAFETY: the kernel reads at most `length` bytes.
    Errno::result(unsafe {
        libc::setsockopt(socket, level, name, std::ptr::from_ref(value).cast(), length)
    })?;
    Ok(())
}
