//! A socket that can buffer writes until the connection's task yields.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::limits::Execution;

/// Buffered bytes above which a write goes to the socket at once. Bounds the memory that a client
/// which does not read can hold.
const LIMIT: usize = 128 * 1024;
/// A buffer larger than this is freed once it is empty.
const KEPT: usize = 16 * 1024;

/// A handle to the socket; clones share it. All of them belong to one task.
pub(crate) struct Corked<S>(Arc<Mutex<Inner<S>>>);

struct Inner<S> {
    socket: S,
    /// False if writes go to the socket at once.
    buffers: bool,
    buffer: Vec<u8>,
    /// Bytes of the buffer already written to the socket.
    written: usize,
    /// True if the socket may hold unflushed data: TLS keeps records that do not fit.
    holds: bool,
}

impl<S> Clone for Corked<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S> Corked<S> {
    /// Buffers if the requests run in the connection's task: others may write after it has ended.
    pub(crate) fn new(socket: S, execution: Execution) -> Self {
        let buffers = execution == Execution::Connection;
        let buffer = Vec::new();
        Self(Arc::new(Mutex::new(Inner { socket, buffers, buffer, written: 0, holds: false })))
    }

    fn lock(&self) -> MutexGuard<'_, Inner<S>> {
        self.0.lock().expect("no code panics while it holds the socket")
    }
}

impl<S: AsyncWrite + Unpin> Corked<S> {
    /// Writes the buffer to the socket and flushes it.
    pub(crate) fn poll_uncork(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.lock().poll_write_out(context)
    }
}

impl<S: AsyncWrite + Unpin> Inner<S> {
    fn poll_write_out(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.written < self.buffer.len() {
            let rest = &self.buffer[self.written..];
            let written = ready!(Pin::new(&mut self.socket).poll_write(context, rest))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.written += written;
            self.holds = true;
        }
        self.written = 0;
        self.buffer.clear();
        if self.buffer.capacity() > KEPT {
            self.buffer = Vec::new();
        }
        if self.holds {
            ready!(Pin::new(&mut self.socket).poll_flush(context))?;
            self.holds = false;
        }
        Poll::Ready(Ok(()))
    }

    /// Makes room in the buffer.
    fn poll_room(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.buffer.len() < LIMIT {
            return Poll::Ready(Ok(()));
        }
        self.poll_write_out(context)
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Corked<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.lock().socket).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Corked<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut inner = self.lock();
        if !inner.buffers {
            return Pin::new(&mut inner.socket).poll_write(context, bytes);
        }
        ready!(inner.poll_room(context))?;
        inner.buffer.extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut inner = self.lock();
        if !inner.buffers {
            return Pin::new(&mut inner.socket).poll_write_vectored(context, slices);
        }
        ready!(inner.poll_room(context))?;
        for slice in slices {
            inner.buffer.extend_from_slice(slice);
        }
        Poll::Ready(Ok(slices.iter().map(|slice| slice.len()).sum()))
    }

    fn is_write_vectored(&self) -> bool {
        let inner = self.lock();
        inner.buffers || inner.socket.is_write_vectored()
    }

    /// Does nothing to a buffer: HTTP/2 flushes after every large frame; `poll_uncork` flushes for
    /// all.
    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut inner = self.lock();
        if inner.buffers {
            Poll::Ready(Ok(()))
        } else {
            Pin::new(&mut inner.socket).poll_flush(context)
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut inner = self.lock();
        ready!(inner.poll_write_out(context))?;
        Pin::new(&mut inner.socket).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn writes_are_sent_when_uncorked() {
        let (ours, mut theirs) = tokio::io::duplex(1024);
        let mut corked = Corked::new(ours, Execution::Connection);
        corked.write_all(b"one ").await.expect("room");
        corked.flush().await.expect("flushing waits for nothing");
        corked.write_all(b"two").await.expect("room");
        let mut read = [0; 7];
        let mut context = Context::from_waker(Waker::noop());
        let early = Pin::new(&mut theirs).poll_read(&mut context, &mut ReadBuf::new(&mut read));
        assert!(early.is_pending());
        assert!(matches!(corked.poll_uncork(&mut context), Poll::Ready(Ok(()))));
        theirs.read_exact(&mut read).await.expect("it was written");
        assert_eq!(&read, b"one two");
    }

    /// A socket that accepts everything and sends it slowly, as TLS does for a slow client.
    #[tokio::test]
    async fn data_held_by_the_socket_is_flushed_later() {
        let (ours, mut theirs) = tokio::io::duplex(8);
        let mut corked =
            Corked::new(tokio::io::BufWriter::with_capacity(1024, ours), Execution::Connection);
        corked.write_all(&[7; 100]).await.expect("room");
        let mut context = Context::from_waker(Waker::noop());
        assert!(corked.poll_uncork(&mut context).is_pending());
        let reading = tokio::spawn(async move {
            let mut read = [0; 100];
            theirs.read_exact(&mut read).await.expect("all of it comes");
        });
        std::future::poll_fn(|context| corked.poll_uncork(context)).await.expect("it is taken");
        reading.await.expect("no panic");
        assert!(matches!(corked.poll_uncork(&mut context), Poll::Ready(Ok(()))));
    }

    #[tokio::test]
    async fn a_client_that_does_not_read_holds_no_more_than_the_limit() {
        let (ours, mut theirs) = tokio::io::duplex(1024);
        let mut corked = Corked::new(ours, Execution::Connection);
        let mut context = Context::from_waker(Waker::noop());
        let piece = [7; 10_000];
        let mut taken = 0;
        while let Poll::Ready(written) = Pin::new(&mut corked).poll_write(&mut context, &piece) {
            taken += written.expect("the peer is there");
            assert!(taken <= LIMIT + piece.len() + 1024);
        }
        assert!(taken >= LIMIT);
        assert!(corked.poll_uncork(&mut context).is_pending());
        let reading = tokio::spawn(async move {
            let mut all = Vec::new();
            theirs.read_to_end(&mut all).await.expect("the peer writes all");
            all.len()
        });
        corked.shutdown().await.expect("the rest is written first");
        drop(corked);
        assert_eq!(reading.await.expect("no panic"), taken);
    }
}
