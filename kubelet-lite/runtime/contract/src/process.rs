//! A process in a container with its standard streams, for exec and attach.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::future::BoxFuture;
use nix::libc;
use tokio::io::unix::AsyncFd;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::Error;

/// Ctrl-D, the end of input on a terminal.
const END_OF_TRANSMISSION: u8 = 4;

/// The streams that a client asks for.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stdio {
    pub stdin: bool,
    pub stdout: bool,
    pub stderr: bool,
    pub tty: bool,
}

pub type Resize = Box<dyn Fn(u16, u16) + Send + Sync>;

/// Dropping it closes the streams; the process is not killed.
pub struct Process {
    pub stdin: Option<Pipe>,
    /// True if the container's input stays open for the next client, so that the end of this one's ends
    /// the session.
    pub shares_stdin: bool,
    pub stdout: Option<Pipe>,
    pub stderr: Option<Pipe>,
    /// Sets the width and height of its terminal.
    pub resize: Option<Resize>,
    pub exit: BoxFuture<'static, Result<i32, Error>>,
}

/// A connection to a port in a pod.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// One end of a pipe, or the master of a terminal.
pub struct Pipe {
    fd: AsyncFd<OwnedFd>,
    ends_terminal_input: bool,
}

impl Pipe {
    pub fn new(fd: OwnedFd) -> io::Result<Self> {
        rustix::io::ioctl_fionbio(&fd, true)?;
        // SAFETY: the descriptor is owned, and never replaced.
        let fd = unsafe { AsyncFd::register(fd) }?;
        Ok(Self { fd, ends_terminal_input: false })
    }

    /// Types Ctrl-D when dropped: a terminal's input cannot be closed apart from its output.
    pub fn end_terminal_input_on_drop(&mut self) {
        self.ends_terminal_input = true;
    }

    /// Sets the size of a terminal; the kernel tells its foreground processes.
    pub fn resize(&self, width: u16, height: u16) {
        let size = libc::winsize { ws_row: height, ws_col: width, ws_xpixel: 0, ws_ypixel: 0 };
        // SAFETY: the call reads one `winsize`.
        unsafe { libc::ioctl(self.fd.as_raw_fd(), libc::TIOCSWINSZ, &raw const size) };
    }
}

impl Drop for Pipe {
    fn drop(&mut self) {
        if self.ends_terminal_input {
            let _ = rustix::io::write(&self.fd, &[END_OF_TRANSMISSION]);
        }
    }
}

impl AsyncRead for Pipe {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            let mut guard = ready!(self.fd.poll_read_ready(context))?;
            let is_closed = guard.ready().is_read_closed();
            match guard.try_io(|fd| read_into(fd, buffer)) {
                Ok(read) => return Poll::Ready(read),
                // A terminal that has hung up stays ready for good.
                Err(_) if is_closed => return Poll::Ready(Ok(())),
                Err(_) => {}
            }
        }
    }
}

/// Does not clear the buffer first, which would cost as much as the read.
fn read_into(fd: impl std::os::fd::AsFd, buffer: &mut ReadBuf<'_>) -> io::Result<()> {
    // SAFETY: the kernel writes only initialized bytes.
    let length = rustix::io::read(fd, unsafe { buffer.unfilled_mut() })?.0.len();
    // SAFETY: it has just written these.
    unsafe { buffer.assume_init(length) };
    buffer.advance(length);
    Ok(())
}

impl AsyncWrite for Pipe {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        loop {
            let mut guard = ready!(self.fd.poll_write_ready(context))?;
            if guard.ready().is_write_closed() {
                return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
            }
            if let Ok(written) = guard.try_io(|fd| Ok(rustix::io::write(fd, bytes)?)) {
                return Poll::Ready(written);
            }
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
