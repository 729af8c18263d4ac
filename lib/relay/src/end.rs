//! The two ends of a relay.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpStream, UnixStream};

/// A connection that can be relayed.
///
/// One that only watches a TCP socket, and changes none of its bytes, offers that socket. Bytes may then pass it by, and
/// it is told their number instead.
pub trait End: AsyncRead + AsyncWrite + Unpin {
    /// The socket, and the most that may be taken from it at once.
    fn bare_socket(&self) -> Option<(&TcpStream, usize)> {
        None
    }

    /// The socket that carries the connection, also below TLS. A relay passes a break on by resetting it.
    fn tcp_socket(&self) -> Option<&TcpStream> {
        self.bare_socket().map(|(socket, _)| socket)
    }

    fn note_spliced_read(&mut self, _bytes: usize) {}

    /// `Pending` if the socket has no room.
    fn note_spliced_write(&mut self, _bytes: Poll<usize>) {}
}

impl End for TcpStream {
    fn bare_socket(&self) -> Option<(&TcpStream, usize)> {
        Some((self, usize::MAX))
    }
}

impl End for UnixStream {}

/// Any stream as an end, whose bytes all pass through the process.
pub struct Buffered<S> {
    stream: S,
    socket: fn(&S) -> Option<&TcpStream>,
}

impl<S> Buffered<S> {
    /// For a stream without a TCP socket of its own, or one that hides it.
    pub fn new(stream: S) -> Self {
        Self { stream, socket: |_| None }
    }

    /// For a stream such as TLS, in which `socket` finds the [`End::tcp_socket`].
    pub fn over(stream: S, socket: fn(&S) -> Option<&TcpStream>) -> Self {
        Self { stream, socket }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> End for Buffered<S> {
    fn tcp_socket(&self) -> Option<&TcpStream> {
        (self.socket)(&self.stream)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Buffered<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Buffered<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
