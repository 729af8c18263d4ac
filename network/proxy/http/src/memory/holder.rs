//! A client's connection or one of its HTTP/2 streams: the unit that is counted and ended.

use std::future::poll_fn;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::{Poll, Waker};
use std::time::Instant;

use futures::future::BoxFuture;
use futures::task::AtomicWaker;
use http_server::{Account, Socket};
use tokio::net::TcpStream;
use tokio::runtime::Handle;

use super::entrance::Arrival;
use super::ledger::{Ledger, STREAM_WINDOW};
use super::policy::Candidate;
use super::progress::{Moved, Progress, Wait};
use super::socket::{GaugedSocket, Reading, Side};
use crate::transport::Scheme;
use crate::workers::Assignment;

/// Counted for a newcomer until a sweep has measured it.
const RESERVE_BYTES: usize = 96 << 10;
/// A task with its futures.
const TASK_BYTES: usize = 8 << 10;
/// The buffers and header tables of an HTTP/2 connection.
const HTTP2_BYTES: usize = 32 << 10;

tokio::task_local! {
    static CURRENT: Arc<Holder>;
}

/// It counts until its task, its sockets and the unsent pieces of its response are all gone.
pub(crate) struct Holder {
    pub(super) ledger: Arc<Ledger>,
    pub(super) id: u64,
    peer: IpAddr,
    /// The connection of a stream.
    pub(super) parent: Option<Arc<Holder>>,
    /// Set when a connection is admitted.
    pub(super) arrival: OnceLock<Arrival>,
    /// Set when a connection is admitted. Its streams run where it does.
    pub(super) worker: OnceLock<Option<Assignment>>,
    /// The streams of a connection wait here, so that it has only one place among the waiting requests.
    turn: tokio::sync::Mutex<()>,
    is_ended: AtomicBool,
    task: AtomicWaker,
    state: Mutex<State>,
}

#[derive(Default)]
pub(super) struct State {
    /// Its part of the ledger's sum.
    counted: usize,
    is_reserved: bool,
    /// True once its worker has read what the client had sent.
    is_seen: bool,
    /// The client of its latest request, which differs from the peer behind a trusted proxy.
    visitor: Option<IpAddr>,
    /// The namespace that serves its latest request.
    tenant: Option<Arc<str>>,
    /// Running requests, including those of its streams.
    pub requests: usize,
    /// True if a request has begun or ended since the last sweep.
    pub is_restarted: bool,
    has_streams: bool,
    has_http2_endpoint: bool,
    /// True if it copies bytes without HTTP.
    pub is_tunnel: bool,
    pub head_bytes: usize,
    /// True if a pause of the upload is the client's right: the response has begun, or this is gRPC.
    pub is_duplex: bool,
    pub awaits_upload: bool,
    /// The most that HTTP/2 may hold of the upload while nobody waits for it.
    pub upload_window: usize,
    /// Bytes of the response that the HTTP server has taken and not written.
    pub unsent: usize,
    /// Waits for `unsent` to fall.
    pub sender: Option<Waker>,
    /// The bytes of its bodies.
    pub moved: Moved,
    progress: Option<Progress>,
    pub ended_at: Option<Instant>,
}

/// The sockets of a holder, as a sweep has read them.
#[derive(Clone, Copy, Default)]
pub(super) struct Sockets {
    pub count: usize,
    pub bytes: usize,
    pub client: Option<Reading>,
    pub is_endpoint_blocked: bool,
}

/// Counts the running task's memory for `visitor`, so that the clients of a trusted proxy are not judged as one.
pub fn charge_to(visitor: IpAddr) {
    if let Some(holder) = Holder::current() {
        holder.state().visitor = Some(visitor);
    }
}

/// Counts the running task's memory for `tenant`. Its connection counts too, because a stream ends with that.
pub fn charge_to_tenant(tenant: &Arc<str>) {
    let Some(holder) = Holder::current() else { return };
    for one in holder.parent.iter().chain([&holder]) {
        one.state().tenant = Some(tenant.clone());
    }
}

impl Holder {
    pub(super) fn new(ledger: Arc<Ledger>, peer: IpAddr, parent: Option<Arc<Self>>) -> Arc<Self> {
        let holder = Arc::new(Self {
            id: ledger.next_id(),
            ledger,
            peer,
            parent,
            arrival: OnceLock::new(),
            worker: OnceLock::new(),
            turn: tokio::sync::Mutex::new(()),
            is_ended: AtomicBool::new(false),
            task: AtomicWaker::new(),
            state: Mutex::default(),
        });
        holder.ledger.register(&holder);
        holder
    }

    /// The holder of the running task. A mirror's request has none.
    pub(crate) fn current() -> Option<Arc<Self>> {
        CURRENT.try_with(Arc::clone).ok()
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn client(&self) -> IpAddr {
        self.state().visitor.unwrap_or(self.peer)
    }

    pub(crate) fn begin_tunnel(&self) {
        self.state().is_tunnel = true;
    }

    pub(crate) fn set_endpoint_scheme(&self, scheme: Scheme) {
        self.state().has_http2_endpoint = scheme.is_http2();
    }

    pub(super) fn reserve(&self) {
        let mut state = self.state();
        let bytes = (state.counted + RESERVE_BYTES).max(2 * self.ledger.descriptor_cost());
        self.ledger.recount(&mut state.counted, bytes);
        state.is_reserved = true;
    }

    /// True if a request may begin at once.
    pub(super) fn try_admit(&self) -> bool {
        if self.state().is_reserved {
            return true;
        }
        let is_admitted = self.ledger.has_room() && !self.ledger.has_queue();
        if is_admitted {
            self.reserve();
        }
        is_admitted
    }

    pub(super) async fn admit(&self) {
        let _turn = self.parent.as_deref().unwrap_or(self).turn.lock().await;
        self.ledger.room_for_request().await;
        self.reserve();
        self.state().is_restarted = true;
    }

    pub(super) fn end(&self, now: Instant) {
        self.state().ended_at.get_or_insert(now);
        self.is_ended.store(true, Ordering::Release);
        self.task.wake();
    }

    pub(super) fn is_ended(&self) -> bool {
        self.is_ended.load(Ordering::Acquire)
    }

    /// Replaces the reserve by a measurement. `connection` is the client's socket, which streams share.
    pub(super) fn measure(
        &self,
        sockets: Sockets,
        connection: Option<Reading>,
        now: Instant,
    ) -> Candidate {
        let mut state = self.state();
        // Clients may have only two thirds of the descriptors.
        let half_descriptors =
            (2 * sockets.count).max(if sockets.client.is_some() { 3 } else { 0 });
        let bytes = (state.bytes() + sockets.bytes)
            .max(self.ledger.descriptor_cost() / 2 * half_descriptors);
        // A connection that only waits for a busy worker must neither queue a second time, nor count as silent.
        let awaits_worker = self.runtime().is_some() && !state.is_seen;
        state.is_reserved &= awaits_worker;
        let bytes = if state.is_reserved { bytes.max(state.counted) } else { bytes };
        self.ledger.recount(&mut state.counted, bytes);

        let wait = if awaits_worker { Wait::Nothing } else { state.wait(sockets) };
        // A stream that waits its turn on a full connection progresses with that connection.
        if let (None, Some(shared)) = (sockets.client, connection)
            && shared.is_blocked
        {
            state.moved.to_client += shared.newly_delivered;
        }
        let moved = sockets.client.map_or(state.moved, |own| own.moved);
        let mut progress = state.progress.unwrap_or_else(|| Progress::new(now));
        // The streams of a busy connection have their own ages.
        let is_multiplexing = state.has_streams && wait != Wait::Request;
        // A download keeps its credit until it has left the kernel.
        let has_long_tail = sockets.client.is_some_and(|client| client.has_long_tail);
        if !has_long_tail && std::mem::take(&mut state.is_restarted) && !is_multiplexing {
            progress.restart(now);
        }
        progress.observe(wait, moved, now);
        state.progress = Some(progress);
        Candidate {
            client: state.visitor.unwrap_or(self.peer),
            tenant: state.tenant.clone(),
            bytes,
            wait,
            progress,
        }
    }

    async fn run_on_worker(self: Arc<Self>, mut connection: BoxFuture<'static, ()>) {
        // The runtime learns meanwhile that the socket is readable.
        tokio::task::yield_now().await;
        let first = poll_fn(|context| Poll::Ready(connection.as_mut().poll(context))).await;
        self.state().is_seen = true;
        if first.is_pending() {
            connection.await;
        }
    }

    fn until_ended(
        self: Arc<Self>,
        mut work: BoxFuture<'static, ()>,
    ) -> impl Future<Output = ()> + Send {
        let holder = self.clone();
        let guarded = poll_fn(move |context| {
            holder.task.register(context.waker());
            if holder.is_ended() { Poll::Ready(()) } else { work.as_mut().poll(context) }
        });
        CURRENT.scope(self, guarded)
    }
}

impl State {
    pub fn has_unread_upload(&self) -> bool {
        self.upload_window > 0 && !self.awaits_upload
    }

    fn bytes(&self) -> usize {
        let protocol = if self.has_streams || self.has_http2_endpoint { HTTP2_BYTES } else { 0 };
        let is_window_full = self.has_http2_endpoint && self.unsent > 0;
        let download = self.unsent + if is_window_full { STREAM_WINDOW as usize } else { 0 };
        let upload = if self.awaits_upload { 0 } else { self.upload_window };
        TASK_BYTES + protocol + self.head_bytes + upload + download
    }

    fn wait(&self, sockets: Sockets) -> Wait {
        let is_upload_held = self.has_unread_upload() && self.moved.from_client > 0;
        let has_queue = |client: Reading| client.is_blocked || client.has_long_tail;
        if self.unsent > 0 || sockets.client.is_some_and(has_queue) {
            Wait::ClientReads
        } else if sockets.is_endpoint_blocked || is_upload_held {
            Wait::EndpointReads
        } else if self.requests == 0 && !self.is_tunnel {
            Wait::Request
        } else if self.awaits_upload && !self.is_duplex {
            Wait::ClientSends
        } else {
            Wait::Nothing
        }
    }
}

impl Account for Holder {
    fn runtime(&self) -> Option<&Handle> {
        self.worker.get()?.as_ref().map(Assignment::runtime)
    }

    fn wrap(self: Arc<Self>, stream: TcpStream) -> Box<dyn Socket> {
        let socket = GaugedSocket::new(stream, Side::Client, &self.ledger);
        socket.gauge().set_owner(Some(self));
        Box::new(socket)
    }

    fn run(self: Arc<Self>, mut connection: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        if self.runtime().is_some() {
            connection = Box::pin(self.clone().run_on_worker(connection));
        }
        Box::pin(self.until_ended(connection))
    }

    fn spawn_stream(self: Arc<Self>, stream: BoxFuture<'static, ()>) {
        self.state().has_streams = true;
        self.ledger.note_traffic(TASK_BYTES);
        let holder = Self::new(self.ledger.clone(), self.peer, Some(self));
        tokio::spawn(holder.until_ended(stream));
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        self.ledger.recount(&mut self.state().counted, 0);
        self.ledger.entries().holders.remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_download_that_is_left_to_the_kernel_keeps_its_credit() {
        let (ledger, start) = (Ledger::with_workers(), Instant::now());
        let holder = Holder::new(ledger, [192, 0, 2, 1].into(), None);
        let measure = |seconds, has_long_tail| {
            let moved = Moved { to_client: seconds << 20, from_client: 0 };
            let reading =
                Reading { bytes: 0, is_blocked: false, has_long_tail, moved, newly_delivered: 0 };
            let sockets = Sockets { client: Some(reading), ..Sockets::default() };
            let now = start + std::time::Duration::from_secs(seconds);
            let candidate = holder.measure(sockets, None, now);
            (candidate.wait, candidate.progress.credit_until > now)
        };
        measure(0, true);
        holder.state().is_restarted = true;
        assert_eq!(measure(20, true), (Wait::ClientReads, true));
        assert_eq!(measure(21, false), (Wait::Request, false));
    }

    #[tokio::test]
    async fn a_connection_keeps_its_reserve_until_its_worker_has_seen_it() {
        let ledger = Ledger::with_workers();
        let entrance = crate::memory::Entrance::new(ledger.clone());
        let account = http_server::Accounting::admit(entrance, ([192, 0, 2, 1], 1).into()).await;
        let holder = ledger.entries().holders.values().find_map(std::sync::Weak::upgrade).unwrap();
        ledger.sweep_at(Instant::now());
        assert!(holder.state().is_reserved && ledger.used() >= RESERVE_BYTES);
        let wait = || holder.measure(Sockets::default(), None, Instant::now()).wait;
        assert!(wait() == Wait::Nothing);
        account.run(Box::pin(async {})).await;
        ledger.sweep_at(Instant::now());
        assert!(!holder.state().is_reserved && wait() == Wait::Request);
    }

    #[tokio::test]
    async fn a_connection_counts_for_its_tenant_and_the_client_that_its_proxy_has_named() {
        let visitor = IpAddr::from([192, 0, 2, 7]);
        let holder = Holder::new(Ledger::with_limit(1 << 20), [192, 0, 2, 1].into(), None);
        holder.clone().run(Box::pin(async move { charge_to(visitor) })).await;
        let stream = Holder::new(holder.ledger.clone(), holder.peer, Some(holder.clone()));
        stream.run(Box::pin(async { charge_to_tenant(&"shop".into()) })).await;
        let found = holder.measure(Sockets::default(), None, Instant::now());
        assert_eq!((found.client, found.tenant.as_deref()), (visitor, Some("shop")));
    }
}
