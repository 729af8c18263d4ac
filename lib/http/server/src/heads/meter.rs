//! The memory that one connection holds for an unfinished head.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use http::{HeaderMap, Uri};
use tokio::sync::Notify;

use super::frames::Frames;
use super::pool::{Claim, Pool};
use crate::connection::PREFACE;

/// Memory for each byte that has arrived, because buffers grow by doubling.
const BUFFERED_COST: usize = 2;
/// Memory for each decompressed byte of HTTP/2, which may stand for a whole header.
const DECODED_COST: usize = 64;
/// The memory of an ordinary head, which has up to 8 KiB. A smaller one counts the same, for its connection's sake.
const ORDINARY_COST: usize = BUFFERED_COST * (8 << 10);
/// An HTTP/1 connection keeps the buffer of its largest head, so it ends after a request with more than this.
const MAX_KEPT_BYTES: usize = 64 << 10;

/// Memory for the unfinished heads of all listeners of a process: one pool for ordinary heads, and one for larger ones.
/// A full pool closes the connection with the oldest head.
static ORDINARY: Pool = Pool::new(1024 * ORDINARY_COST);
static LARGE: Pool = Pool::new(32 << 20);

/// Follows a connection from its ClientHello through its requests. Clones share the state.
#[derive(Clone)]
pub(crate) struct Meter(Arc<Mutex<State>>);

struct State {
    phase: Phase,
    /// Bytes of the ClientHello, the preface or the HTTP/1 head so far.
    received: usize,
    max_head_bytes: usize,
    claim: Option<Claim>,
    evicted: Arc<Notify>,
}

enum Phase {
    Hello,
    /// All bytes so far match the preface of HTTP/2.
    Preface,
    /// Bytes belong to a head while no request is running.
    Http1 {
        running: usize,
    },
    Http2(Frames),
    Upgraded,
}

impl Meter {
    /// `evicted` is notified when the connection has to be closed.
    pub fn new(max_head_bytes: usize, evicted: Arc<Notify>) -> Self {
        let state =
            State { phase: Phase::Hello, received: 0, max_head_bytes, claim: None, evicted };
        Self(Arc::new(Mutex::new(state)))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Ends the handshake, if there was one. Further bytes are HTTP.
    pub fn secured(&self) {
        self.lock().enter(Phase::Preface);
    }

    /// Ends the head of an HTTP/1 request.
    pub fn begin_exchange(&self, uri: &Uri, headers: &HeaderMap) -> Exchange {
        let mut state = self.lock();
        // The received bytes may also be those of pipelined requests, whose client expects all its answers.
        let is_last = state.received > MAX_KEPT_BYTES && head_bytes(uri, headers) > MAX_KEPT_BYTES;
        let earlier = if let Phase::Http1 { running } = state.phase { running } else { 0 };
        state.enter(Phase::Http1 { running: earlier + 1 });
        Exchange { meter: self.clone(), is_last }
    }

    /// Ends the claim of an ordinary ClientHello that is complete, so that a burst of clients can queue for
    /// their handshakes. A large one counts until its handshake is over.
    pub fn hello_arrived(&self) {
        self.lock().claim.take_if(|claim| claim.bytes() <= ORDINARY_COST);
    }

    pub(super) fn poll_room(&self, context: &Context<'_>) -> Poll<()> {
        self.lock().claim.as_ref().map_or(Poll::Ready(()), |claim| claim.poll_room(context))
    }

    pub(super) fn received(&self, bytes: &[u8]) {
        let mut state = self.lock();
        state.advance(bytes);
        let cost = state.cost();
        if cost > ORDINARY_COST {
            state.claim.take_if(|claim| claim.bytes() <= ORDINARY_COST);
            state.hold(&LARGE, cost);
        }
    }

    /// Notes that the client has sent nothing more for now.
    pub(super) fn stalled(&self) {
        let mut state = self.lock();
        if state.claim.is_none() && state.cost() > 0 {
            state.hold(&ORDINARY, ORDINARY_COST);
        }
    }
}

fn head_bytes(uri: &Uri, headers: &HeaderMap) -> usize {
    let target = uri.path_and_query().map_or(0, |target| target.as_str().len());
    let fields = headers.iter().map(|(name, value)| name.as_str().len() + value.len());
    target + fields.sum::<usize>()
}

impl State {
    fn enter(&mut self, phase: Phase) {
        self.phase = phase;
        self.received = 0;
        self.claim = None;
    }

    fn hold(&mut self, pool: &'static Pool, bytes: usize) {
        self.claim.get_or_insert_with(|| pool.claim(self.evicted.clone())).grow_to(bytes);
    }

    fn advance(&mut self, bytes: &[u8]) {
        match &mut self.phase {
            Phase::Hello => self.received += bytes.len(),
            Phase::Preface => {
                let expected = &PREFACE[self.received..];
                if let Some(rest) = bytes.strip_prefix(expected) {
                    self.enter(Phase::Http2(Frames::default()));
                    return self.advance(rest);
                }
                if !expected.starts_with(bytes) {
                    self.phase = Phase::Http1 { running: 0 };
                }
                self.received += bytes.len();
            }
            // An upload may go on after its response, and holds no more than the buffer.
            Phase::Http1 { running: 0 } => {
                self.received = self.max_head_bytes.min(self.received + bytes.len());
            }
            Phase::Http2(frames) => {
                if frames.advance(bytes) {
                    self.claim = None;
                }
            }
            Phase::Http1 { .. } | Phase::Upgraded => {}
        }
    }

    fn cost(&self) -> usize {
        let Phase::Http2(frames) = &self.phase else { return BUFFERED_COST * self.received };
        let most = BUFFERED_COST * self.max_head_bytes;
        let buffered = frames.unfinished.received.saturating_mul(BUFFERED_COST);
        let decoded = frames.unfinished.decoded.saturating_mul(DECODED_COST);
        buffered.min(most) + decoded.min(most)
    }
}

/// An HTTP/1 request, until its response is dropped.
pub(crate) struct Exchange {
    meter: Meter,
    /// True if the connection has to end after the response, to free its buffer.
    pub is_last: bool,
}

impl Exchange {
    /// Notes that no further head follows.
    pub fn upgrade(&self) {
        self.meter.lock().enter(Phase::Upgraded);
    }
}

impl Drop for Exchange {
    fn drop(&mut self) {
        if let Phase::Http1 { running } = &mut self.meter.lock().phase {
            *running -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pipelined_requests_keep_their_connection() {
        let meter = Meter::new(1 << 20, Arc::default());
        meter.secured();
        meter.received(&b"GET / HTTP/1.1\r\n\r\n".repeat(10_000));
        assert!(!meter.begin_exchange(&Uri::default(), &HeaderMap::new()).is_last);
    }

    #[test]
    fn heads_count_and_bodies_and_upgraded_streams_do_not() {
        let meter = Meter::new(1 << 20, Arc::default());
        let claimed_after = |bytes: usize| {
            meter.received(&vec![b'x'; bytes]);
            meter.stalled();
            meter.lock().claim.as_ref().map(Claim::bytes)
        };
        assert_eq!(claimed_after(100), Some(ORDINARY_COST));
        meter.secured();
        assert_eq!(claimed_after(0), None);
        assert_eq!(claimed_after(100), Some(ORDINARY_COST));
        assert_eq!(claimed_after(9900), Some(20_000));
        let first = meter.begin_exchange(&Uri::default(), &HeaderMap::new());
        assert!(!first.is_last);
        assert_eq!(claimed_after(100_000), None);
        drop(first);
        assert_eq!(claimed_after(100_000), Some(200_000));
        let mut headers = HeaderMap::new();
        headers.insert("cookie", "x".repeat(99_000).parse().expect("a value"));
        let second = meter.begin_exchange(&Uri::default(), &headers);
        assert!(second.is_last);
        second.upgrade();
        drop(second);
        assert_eq!(claimed_after(100_000), None);
    }
}
