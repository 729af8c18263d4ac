//! Notice of changes of the host's routes, which follow those of its links and addresses.

use std::io;
use std::os::fd::AsRawFd;

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::{MsgFlags, NetlinkAddr, bind, recv};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::sync::Notify;

use crate::netlink::Socket;

pub struct RouteChanges(AsyncFd<Socket>);

impl RouteChanges {
    /// Subscribes to the changes from now on.
    pub fn open() -> io::Result<Self> {
        Self::subscribe(libc::RTMGRP_IPV4_ROUTE | libc::RTMGRP_IPV6_ROUTE)
    }

    /// Subscribes to the changes of IPv4's routing rules instead.
    pub(crate) fn open_for_rules() -> io::Result<Self> {
        Self::subscribe(libc::RTMGRP_IPV4_RULE)
    }

    fn subscribe(groups: i32) -> io::Result<Self> {
        let socket = Socket::route()?;
        bind(socket.as_raw_fd(), &NetlinkAddr::new(0, groups.cast_unsigned()))?;
        // SAFETY: a `Socket` keeps its descriptor until it is dropped.
        Ok(Self(unsafe { AsyncFd::register_with_interest(socket, Interest::READABLE) }?))
    }

    /// Notifies `changed` of each. Returns only if the socket fails.
    pub async fn follow(&self, changed: &Notify) -> io::Result<()> {
        // The notice itself is not read, and an overflow of the queue tells of changes too.
        let discard =
            |socket: &Socket| match recv(socket.as_raw_fd(), &mut [0], MsgFlags::MSG_DONTWAIT) {
                Ok(_) | Err(Errno::ENOBUFS) => Ok(()),
                Err(errno) => Err(errno.into()),
            };
        loop {
            self.0.async_io(Interest::READABLE, discard).await?;
            changed.notify_one();
        }
    }
}
