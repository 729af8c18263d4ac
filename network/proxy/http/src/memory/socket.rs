//! A TCP socket whose buffers and progress a sweep can read.

use std::io::{self, IoSlice};
use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use http_server::budget::{Purpose, Room, Slot};
use nix::sys::socket::{Shutdown, shutdown};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use super::holder::Holder;
use super::kernel::{self, Queues};
use super::ledger::Ledger;
use super::progress::Moved;
use crate::heads::MAX_HEAD_BYTES;

/// The kernel's structures, and hyper's first two buffers or those of a relay.
const SOCKET_BYTES: usize = 24 << 10;
/// The state of rustls.
const TLS_BYTES: usize = 16 << 10;
/// The first byte of a TLS handshake.
const TLS_HANDSHAKE: u8 = 22;
/// The size to which the buffers of hyper and rustls grow.
const FULL_BUFFER_BYTES: usize = MAX_HEAD_BYTES as usize;
/// hyper doubles its buffer after a read that fills it, so this keeps it at 16 KiB.
const SMALL_READ_BYTES: u64 = (16 << 10) - 1;
/// Reads stay small until a socket has passed on more than the buffers behind it can hold.
const SMALL_READS_UNTIL: u64 = 1 << 20;
/// A short queue costs a fast download half as much again in wake-ups. So a socket may queue what the kernel allows,
/// usually 4 MiB, once it has passed on several times that.
const SHORT_QUEUE_UNTIL: u64 = 16 << 20;
/// Reads and queues below this size are not worth an early sweep or a task.
const NOTABLE_BYTES: usize = 4 << 10;
const DRAIN_POLL_PERIOD: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Side {
    Client,
    Endpoint,
}

/// The part of a socket that it shares with sweeps.
pub(crate) struct Gauge {
    pub(crate) ledger: Arc<Ledger>,
    id: u64,
    pub(super) side: Side,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Taken before the socket is closed, so it is valid under the lock.
    descriptor: Option<RawFd>,
    owner: Option<Arc<Holder>>,
    has_tls: bool,
    /// True if the kernel has refused the last write.
    is_blocked: bool,
    /// True if the last read has found nothing, so that new bytes would be read at once.
    is_listening: bool,
    written: u64,
    delivered: u64,
    received: u64,
    /// The value of `received` at the last write.
    answered: u64,
    /// The estimated size of the reader's buffer, which does not shrink.
    read_buffer: usize,
}

#[derive(Clone, Copy)]
pub(super) struct Reading {
    pub bytes: usize,
    pub is_blocked: bool,
    /// True if the kernel has yet to send a part of a long transfer, which may be its last MiBs.
    pub has_long_tail: bool,
    pub moved: Moved,
    /// Bytes that the peer has acknowledged since the last reading.
    pub newly_delivered: u64,
}

impl Gauge {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_owner(&self, owner: Option<Arc<Holder>>) {
        self.state().owner = owner;
    }

    pub(super) fn owner_id(&self) -> Option<u64> {
        self.state().owner.as_ref().map(|owner| owner.id)
    }

    /// The estimated memory, apart from the kernel's queues.
    pub(crate) fn buffer_bytes(&self) -> usize {
        self.state().buffer_bytes(self.side)
    }

    /// `None` once the socket is closed.
    pub(super) fn read(&self) -> Option<Reading> {
        let mut state = self.state();
        let socket = state.descriptor?;
        let before = state.delivered;
        let mut queues = Queues::default();
        // A quiet socket costs no system call. A kernel without these calls leaves only the estimates.
        if !state.is_listening || state.delivered < state.written {
            queues = kernel::queues(socket).unwrap_or_default();
            let pending = kernel::unacknowledged(socket).unwrap_or_default();
            state.delivered = before.max(state.written.saturating_sub(pending));
        }
        Some(Reading {
            bytes: state.buffer_bytes(self.side) + queues.incoming + queues.outgoing,
            is_blocked: state.is_blocked,
            has_long_tail: state.written >= SHORT_QUEUE_UNTIL
                && state.written - state.delivered > NOTABLE_BYTES as u64,
            moved: Moved { to_client: state.delivered, from_client: state.received },
            newly_delivered: state.delivered - before,
        })
    }

    /// Makes reads and writes fail if the owner is ended, for a socket that another task serves.
    pub(super) fn follow_owner(&self) {
        let state = self.state();
        if let Some(socket) = state.descriptor.filter(|_| state.is_owner_ended())
            && !kernel::resets_on_close(socket)
        {
            let _ = shutdown(socket, Shutdown::Both); // It fails if the peer has left.
        }
    }

    /// Precedes the closing of the descriptor.
    fn close(&self) {
        let mut state = self.state();
        if let Some(socket) = state.descriptor.take().filter(|_| state.is_owner_ended())
            && let Err(error) = kernel::reset_on_close(socket)
        {
            tracing::debug!(%error, "cannot reset a connection");
        }
        state.owner = None;
    }

    /// True if the kernel has much left to send, and the owner may still wait for that.
    fn is_sending(&self) -> bool {
        let state = self.state();
        let has_queue =
            |socket| kernel::queues(socket).is_ok_and(|queues| queues.outgoing > NOTABLE_BYTES);
        state.written - state.delivered > NOTABLE_BYTES as u64
            && state.owner.as_ref().is_some_and(|owner| !owner.is_ended())
            && state.descriptor.is_some_and(has_queue)
    }
}

impl State {
    fn is_owner_ended(&self) -> bool {
        self.owner.as_ref().is_some_and(|owner| owner.is_ended())
    }

    fn buffer_bytes(&self, side: Side) -> usize {
        let tls = if self.has_tls { TLS_BYTES } else { 0 };
        // The holder counts what hyper has for a client.
        let write_buffers = usize::from(self.has_tls) + usize::from(side == Side::Endpoint);
        let unwritten = if self.is_blocked { write_buffers * FULL_BUFFER_BYTES } else { 0 };
        SOCKET_BYTES + tls + self.read_buffer + unwritten
    }
}

impl Drop for Gauge {
    fn drop(&mut self) {
        self.ledger.entries().gauges.remove(&self.id);
    }
}

pub(crate) struct GaugedSocket {
    stream: TcpStream,
    gauge: Arc<Gauge>,
    read_limit: u64,
    has_short_queue: bool,
    /// True if its reader is a relay, which keeps nothing of earlier reads.
    is_relayed: bool,
}

impl GaugedSocket {
    pub(crate) fn new(stream: TcpStream, side: Side, ledger: &Arc<Ledger>) -> Self {
        let state = Mutex::new(State { descriptor: Some(stream.as_raw_fd()), ..State::default() });
        let gauge = Arc::new(Gauge { ledger: ledger.clone(), id: ledger.next_id(), side, state });
        ledger.entries().gauges.insert(gauge.id, Arc::downgrade(&gauge));
        let read_limit = SMALL_READ_BYTES;
        let mut socket =
            Self { stream, gauge, read_limit, has_short_queue: false, is_relayed: false };
        socket.set_queue(true);
        socket
    }

    fn set_queue(&mut self, is_short: bool) {
        if std::mem::replace(&mut self.has_short_queue, is_short) != is_short
            && let Err(error) = kernel::limit_unsent(self.stream.as_raw_fd(), is_short)
        {
            tracing::debug!(%error, "cannot change the queue of a connection");
        }
    }

    pub(crate) fn gauge(&self) -> &Arc<Gauge> {
        &self.gauge
    }

    /// `first` is the first of the bytes, if the process has seen it.
    fn note_read(&mut self, bytes: usize, first: Option<u8>) {
        let ledger = &self.gauge.ledger;
        let mut state = self.gauge.state();
        state.is_listening = bytes == 0;
        if self.is_relayed {
            state.read_buffer = 0;
        }
        if bytes == 0 {
            return;
        }
        state.has_tls |= state.received == 0 && first == Some(TLS_HANDSHAKE);
        state.received += bytes as u64;
        let unanswered = state.received - state.answered;
        let buffered = match self.gauge.side {
            // They may all be one head.
            Side::Client => unanswered.min(FULL_BUFFER_BYTES as u64) as usize,
            Side::Endpoint => bytes,
        };
        state.read_buffer = state.read_buffer.max(buffered + bytes);
        let is_bulk = state.received > SMALL_READS_UNTIL && !ledger.is_tight();
        self.read_limit = if is_bulk { u64::MAX } else { SMALL_READ_BYTES };
        if bytes >= NOTABLE_BYTES {
            ledger.note_traffic(bytes);
        }
    }

    fn note_write(&mut self, outcome: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        let mut state = self.gauge.state();
        state.is_blocked = outcome.is_pending();
        if let Poll::Ready(Ok(bytes)) = &outcome {
            state.written += *bytes as u64;
            state.answered = state.received;
        }
        let is_short = state.written < SHORT_QUEUE_UNTIL || self.gauge.ledger.is_tight();
        drop(state);
        self.set_queue(is_short);
        outcome
    }

    /// Keeps the socket open while the client reads the rest. Once closed, its queue would be counted nowhere.
    fn drain(&self) -> Option<Draining> {
        if self.gauge.side != Side::Client
            || !self.gauge.is_sending()
            || kernel::resets_on_close(self.stream.as_raw_fd())
        {
            return None;
        }
        let _slot = Room::new(Purpose::Services, 1, 1).try_take()?;
        let socket = self.stream.as_fd().try_clone_to_owned().ok()?;
        let _ = shutdown(socket.as_raw_fd(), Shutdown::Write); // It fails if the client has left.
        let mut state = self.gauge.state();
        state.descriptor = Some(socket.as_raw_fd());
        state.is_blocked = true;
        Some(Draining { gauge: self.gauge.clone(), _socket: socket, _slot })
    }
}

impl Drop for GaugedSocket {
    fn drop(&mut self) {
        match self.drain() {
            Some(draining) if tokio::runtime::Handle::try_current().is_ok() => {
                base::task::spawn(draining.finish());
            }
            _ => self.gauge.close(),
        }
    }
}

struct Draining {
    gauge: Arc<Gauge>,
    _socket: OwnedFd,
    _slot: Slot,
}

impl Draining {
    async fn finish(self) {
        while self.gauge.is_sending() {
            tokio::time::sleep(DRAIN_POLL_PERIOD).await;
        }
    }
}

impl Drop for Draining {
    fn drop(&mut self) {
        self.gauge.close();
    }
}

impl relay::End for GaugedSocket {
    fn bare_socket(&self) -> Option<(&TcpStream, usize)> {
        Some((&self.stream, usize::try_from(self.read_limit).unwrap_or(usize::MAX)))
    }

    /// The bytes in a pipe count as a buffer's would.
    fn note_spliced_read(&mut self, bytes: usize) {
        self.is_relayed = true;
        self.note_read(bytes, None);
    }

    fn note_spliced_write(&mut self, bytes: Poll<usize>) {
        drop(self.note_write(bytes.map(Ok)));
    }
}

impl AsyncRead for GaugedSocket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buffer.filled().len();
        let mut limited = (&mut this.stream).take(this.read_limit);
        let outcome = Pin::new(&mut limited).poll_read(context, buffer);
        let bytes = &buffer.filled()[before..];
        this.note_read(bytes.len(), bytes.first().copied());
        outcome
    }
}

impl AsyncWrite for GaugedSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.note_write(outcome)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.note_write(outcome)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
