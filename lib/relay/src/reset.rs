//! The way in which a relay's TCP sockets end.
//!
//! A socket is set to reset when it is closed, until the relay has passed its sender's ordinary end on. So a part never
//! looks like the whole, also if the relay is dropped or its process is killed.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{Sleep, sleep};

use crate::end::End;

/// The kernel announces no acknowledgements, so they are polled: soon for a near peer, seldom for a stalled one.
const FIRST_PAUSE: Duration = Duration::from_millis(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

pub(crate) fn reset_on_close(end: &dyn End) -> io::Result<()> {
    end.tcp_socket().map_or(Ok(()), TcpStream::set_zero_linger)
}

pub(crate) fn finish_on_close(end: &dyn End) -> io::Result<()> {
    #[expect(deprecated, reason = "only a linger time blocks the thread, and this sets none")]
    end.tcp_socket().map_or(Ok(()), |socket| socket.set_linger(None))
}

/// Waits until one of two connections has a byte or has ended, and takes nothing. After an error, the close of either
/// is a reset.
pub async fn first_byte(one: &TcpStream, other: &TcpStream) -> io::Result<()> {
    let mut request = [0_u8];
    let mut greeting = [0_u8];
    let peeked = tokio::select! {
        peeked = one.peek(&mut request) => peeked,
        peeked = other.peek(&mut greeting) => peeked,
    };
    // The kernel tells of a reset only once, so a relay would find an ordinary end.
    if peeked.is_err() {
        reset_on_close(one).and(reset_on_close(other))?;
    }
    peeked.map(drop)
}

/// The wait for a peer to acknowledge all that was written, since a reset discards the rest.
#[derive(Default)]
pub(crate) struct Delivery {
    pause: Duration,
    timer: Option<Pin<Box<Sleep>>>,
}

impl Delivery {
    pub fn poll(&mut self, context: &mut Context<'_>, end: &dyn End) -> Poll<()> {
        while end.tcp_socket().is_some_and(is_sending) {
            let timer = self.timer.get_or_insert_with(|| {
                self.pause = (self.pause * 2).clamp(FIRST_PAUSE, LONGEST_PAUSE);
                Box::pin(sleep(self.pause))
            });
            ready!(timer.as_mut().poll(context));
            self.timer = None;
        }
        Poll::Ready(())
    }
}

#[cfg(target_os = "linux")]
fn is_sending(socket: &TcpStream) -> bool {
    use rustix::ioctl::{Getter, Opcode, ioctl};
    const SIOCOUTQ: Opcode = 0x5411;
    // SAFETY: the request writes one integer.
    let unacknowledged = unsafe { ioctl(socket, Getter::<SIOCOUTQ, u32>::new()) };
    // A socket that its peer has reset keeps the count, but has no peer any more.
    unacknowledged.is_ok_and(|bytes| bytes > 0) && socket.peer_addr().is_ok()
}

#[cfg(not(target_os = "linux"))]
fn is_sending(_socket: &TcpStream) -> bool {
    false
}
