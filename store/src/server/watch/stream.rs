//! The actor of one watch stream.
//!
//! It owns the stream's watches: requests, store items and progress ticks arrive in one loop, so
//! that `created` precedes events, events precede `canceled`, and progress never overtakes events.
//! Manual progress (id -1) is a round: every synced watch is asked, and the response is sent when
//! the last of them has delivered everything up to the revision.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{Abortable, BoxStream, SelectAll};
use futures::{StreamExt, stream};
use prost::Message;
use rand::Rng;
use store_proto::etcdserverpb as pb;
use tokio::sync::mpsc;
use tonic::{Code, Status, Streaming};

use super::open::{EventFilter, OpenWatch};
use crate::Error;
use crate::Store as _;
use crate::server::access::{Access, Caller};
use crate::server::auth::cancel_reason;
use crate::server::convert;
use crate::types::*;

/// Shortest interval of progress notifications, as in etcd.
const LEAST_PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// Watch id of responses for no watch: refused requests and manual progress.
const NO_WATCH: i64 = -1;

type Answer = Result<pb::WatchResponse, Status>;

/// The stream is over: its client is gone, or it was ended with an error.
struct Ended;

pub(super) struct WatchStream {
    access: Access,
    /// The caller, whose permissions apply to every watch of this stream.
    caller: Caller,
    answers: mpsc::Sender<Answer>,
    open: HashMap<i64, OpenWatch>,
    items: SelectAll<BoxStream<'static, (i64, Option<WatchItem>)>>,
    next_id: i64,
    /// Watches that the current manual progress round waits for, and the least revision reported so
    /// far.
    round: Option<(HashSet<i64>, i64)>,
    /// The greatest revision that the client has been told. Manual progress never goes below it.
    told: i64,
}

impl WatchStream {
    pub(super) fn new(access: Access, caller: Caller, answers: mpsc::Sender<Answer>) -> Self {
        let items = SelectAll::new();
        let open = HashMap::new();
        Self { access, caller, answers, open, items, next_id: 0, round: None, told: 0 }
    }

    /// Runs until the client disconnects. A client that closes its request side still gets events.
    pub(super) async fn run(mut self, mut requests: Streaming<pb::WatchRequest>) {
        let interval = self.access.store.config.watch_progress_notify_interval;
        let interval = interval.max(LEAST_PROGRESS_INTERVAL);
        // Spreads the notifications of clients that connected together.
        let jitter = interval.mul_f64(rand::rng().random_range(0.0..0.1));
        let mut ticks = tokio::time::interval(interval + jitter);
        ticks.reset();
        let mut asks = true;
        loop {
            let outcome = tokio::select! {
                request = requests.message(), if asks => match request {
                    Ok(Some(request)) => self.request(request).await,
                    Ok(None) => {
                        asks = false;
                        Ok(())
                    }
                    Err(refusal) => self.end(refusal).await,
                },
                Some((id, item)) = self.items.next(), if !self.items.is_empty() => {
                    self.item(id, item).await
                }
                _ = ticks.tick() => { self.tick(); Ok(()) }
                () = self.answers.closed() => return,
            };
            if let Err(Ended) = outcome {
                return;
            }
        }
    }

    async fn send(&mut self, response: pb::WatchResponse) -> Result<(), Ended> {
        let revision = response.header.as_ref().map_or(0, |header| header.revision);
        self.told = self.told.max(revision);
        self.answers.send(Ok(response)).await.map_err(|_| Ended)
    }

    /// Ends the whole stream. Clients resume their watches on another member, or here after a
    /// restart; a `canceled` response would end them for good.
    async fn end(&mut self, status: Status) -> Result<(), Ended> {
        // The client may be gone already.
        let _ = self.answers.send(Err(status)).await;
        Err(Ended)
    }

    /// A response that has only a watch id and a header.
    fn response(&self, watch_id: i64, revision: i64) -> pb::WatchResponse {
        let header = convert::header(self.access.store.published.header(revision));
        pb::WatchResponse { header, watch_id, ..Default::default() }
    }

    async fn request(&mut self, request: pb::WatchRequest) -> Result<(), Ended> {
        use pb::watch_request::RequestUnion;
        match request.request_union {
            Some(RequestUnion::CreateRequest(create)) => self.create(create).await,
            Some(RequestUnion::CancelRequest(cancel)) => self.cancel(cancel.watch_id).await,
            Some(RequestUnion::ProgressRequest(_)) => {
                self.start_progress_round();
                Ok(())
            }
            None => Ok(()),
        }
    }

    async fn create(&mut self, create: pb::WatchCreateRequest) -> Result<(), Ended> {
        let Some(range) = watched_range(&create.key, &create.range_end) else {
            return self.refuse("mvcc: watcher range is empty").await;
        };
        if create.start_revision < 0 {
            return self.refuse(&Error::Compacted { compact_revision: 0 }.to_string()).await;
        }
        let request = WatchRequest { range, start_revision: create.start_revision };
        let watcher = match self.access.watch(&self.caller, request).await {
            Ok(watcher) => watcher,
            Err(status) if matches!(status.code(), Code::Unavailable | Code::Internal) => {
                return self.end(status).await;
            }
            Err(status) => return self.refuse(&cancel_reason(&status)).await,
        };
        // As in etcd, a watch that is not permitted takes no id.
        let Some(id) = self.choose_id(create.watch_id) else {
            let reason = "mvcc: duplicate watch ID provided on the WatchStream";
            return self.refuse(reason).await;
        };
        let (created_revision, progress) = (watcher.created_revision, watcher.progress());
        let items = stream::unfold(watcher.items, |mut items| async move {
            let item = items.recv().await?;
            Some((item, items))
        });
        let items = items
            .map(move |item| (id, Some(item)))
            // `None`: the store has ended the watch.
            .chain(stream::once(async move { (id, None) }));
        let (abort, registration) = stream::AbortHandle::new_pair();
        self.items.push(Abortable::new(items, registration).boxed());
        let start_revision = match create.start_revision {
            0 => created_revision + 1,
            revision => revision,
        };
        let watch = OpenWatch {
            filter: EventFilter::of(&create),
            fragment: create.fragment,
            progress_notify: create.progress_notify,
            start_revision,
            progress,
            abort,
            quiet: true,
            owes_periodic: false,
        };
        self.open.insert(id, watch);
        self.send(pb::WatchResponse { created: true, ..self.response(id, created_revision) }).await
    }

    /// As in etcd, 0 takes the next free id; any other id is used unless it is taken.
    fn choose_id(&mut self, requested: i64) -> Option<i64> {
        if requested != 0 {
            return (!self.open.contains_key(&requested)).then_some(requested);
        }
        while self.open.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        Some(self.next_id - 1)
    }

    async fn refuse(&mut self, reason: &str) -> Result<(), Ended> {
        let response = self.response(NO_WATCH, self.access.store.current_revision());
        let cancel_reason = reason.to_owned();
        self.send(pb::WatchResponse { created: true, canceled: true, cancel_reason, ..response })
            .await
    }

    /// An unknown id is ignored, as in etcd.
    async fn cancel(&mut self, id: i64) -> Result<(), Ended> {
        if !self.forget(id) {
            return Ok(());
        }
        let response = self.response(id, self.access.store.current_revision());
        self.send(pb::WatchResponse { canceled: true, ..response }).await?;
        self.passed(id, i64::MAX).await
    }

    fn forget(&mut self, id: i64) -> bool {
        let Some(watch) = self.open.remove(&id) else { return false };
        watch.abort.abort();
        true
    }

    async fn item(&mut self, id: i64, item: Option<WatchItem>) -> Result<(), Ended> {
        // Items of a watch that was cancelled meanwhile are dropped.
        let Some(watch) = self.open.get_mut(&id) else { return Ok(()) };
        match item {
            Some(WatchItem::Events { revision, events }) => {
                watch.quiet = false;
                let (filter, fragment) = (watch.filter, watch.fragment);
                let events = events.iter().filter_map(|event| filter.apply(event)).collect();
                self.send_events(id, revision, events, fragment).await
            }
            Some(WatchItem::Progress { revision }) => {
                if std::mem::take(&mut watch.owes_periodic) {
                    self.send(self.response(id, revision)).await?;
                }
                self.passed(id, revision).await
            }
            Some(WatchItem::Compacted { compact_revision }) => {
                self.forget(id);
                let response = self.response(id, 0);
                self.send(pb::WatchResponse { canceled: true, compact_revision, ..response })
                    .await?;
                self.passed(id, i64::MAX).await
            }
            None => self.end(Error::Stopped.into()).await,
        }
    }

    async fn send_events(
        &mut self,
        watch_id: i64,
        revision: i64,
        events: Vec<store_proto::mvccpb::Event>,
        fragment: bool,
    ) -> Result<(), Ended> {
        if events.is_empty() {
            return Ok(()); // All events were filtered out.
        }
        let meters = &self.access.store.published.meters;
        meters.events.fetch_add(events.len() as u64, std::sync::atomic::Ordering::Relaxed);
        let response = self.response(watch_id, revision);
        let mut pieces = match fragment {
            true => cut_fragments(events, self.access.message_bytes()),
            false => vec![events],
        };
        let last = pieces.pop();
        for events in pieces {
            self.send(pb::WatchResponse { events, fragment: true, ..response.clone() }).await?;
        }
        let events = last.unwrap_or_default();
        self.send(pb::WatchResponse { events, ..response }).await
    }

    fn tick(&mut self) {
        for watch in self.open.values_mut() {
            if watch.progress_notify
                && watch.quiet
                && let Some(progress) = &watch.progress
            {
                watch.owes_periodic = true;
                progress.request();
            }
            watch.quiet = true;
        }
    }

    /// Asks every watch for its progress, unless a round is under way.
    ///
    /// As in etcd, there is no answer while a watch has a future start: a client that resumes on a
    /// member that lags has seen more than that member could tell.
    fn start_progress_round(&mut self) {
        let current = self.access.store.current_revision();
        let in_future = |watch: &OpenWatch| watch.start_revision > current + 1;
        if self.round.is_some() || self.open.values().any(in_future) {
            return;
        }
        let mut waiting = HashSet::new();
        for (id, watch) in &self.open {
            if let Some(progress) = &watch.progress {
                waiting.insert(*id);
                progress.request();
            }
        }
        self.round = (!waiting.is_empty()).then_some((waiting, i64::MAX));
    }

    /// Records that watch `id` has delivered everything up to `revision`.
    async fn passed(&mut self, id: i64, revision: i64) -> Result<(), Ended> {
        if let Some((waiting, least)) = &mut self.round
            && waiting.remove(&id)
        {
            *least = revision.min(*least);
        }
        self.finish_round().await
    }

    async fn finish_round(&mut self) -> Result<(), Ended> {
        let Some((waiting, revision)) = &self.round else { return Ok(()) };
        if !waiting.is_empty() {
            return Ok(());
        }
        let revision = *revision;
        self.round = None;
        if revision < self.told {
            // One watch was told of a later revision before another had answered: ask again.
            self.start_progress_round();
            return Ok(());
        }
        if revision == i64::MAX {
            return Ok(()); // Every watch has ended.
        }
        self.send(self.response(NO_WATCH, revision)).await
    }
}

/// The range to watch: an empty key means every key, as in etcd; `None` if the end is not greater
/// than the key.
fn watched_range(key: &Bytes, end: &Bytes) -> Option<KeyRange> {
    let key = if key.is_empty() { Bytes::from_static(b"\0") } else { key.clone() };
    let reversed = !end.is_empty() && end.as_ref() != b"\0" && end <= &key;
    (!reversed).then(|| KeyRange { key, end: end.clone() })
}

/// Protobuf overhead of an event in a response, and of a response beside its events: tags, lengths
/// and a header at their longest.
const EVENT_OVERHEAD_BYTES: usize = 6;
const ANSWER_OVERHEAD_BYTES: usize = 64;

/// Splits one revision's events into fragments of less than `limit` bytes. As in etcd, a larger
/// event gets a fragment of its own.
fn cut_fragments(
    events: Vec<store_proto::mvccpb::Event>,
    limit: usize,
) -> Vec<Vec<store_proto::mvccpb::Event>> {
    let limit = limit.saturating_sub(ANSWER_OVERHEAD_BYTES);
    let mut pieces = Vec::new();
    let (mut piece, mut size) = (Vec::new(), 0);
    for event in events {
        let bytes = event.encoded_len() + EVENT_OVERHEAD_BYTES;
        if !piece.is_empty() && size + bytes > limit {
            pieces.push(std::mem::take(&mut piece));
            size = 0;
        }
        size += bytes;
        piece.push(event);
    }
    pieces.push(piece);
    pieces
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reversed_range_is_refused() {
        let bytes = Bytes::from_static;
        assert!(watched_range(&bytes(b"b"), &bytes(b"a")).is_none());
        assert!(watched_range(&bytes(b"a"), &bytes(b"a")).is_none());
        assert!(watched_range(&bytes(b"a"), &bytes(b"")).is_some());
        assert!(watched_range(&bytes(b"b"), &bytes(b"\0")).is_some());
        assert_eq!(
            watched_range(&bytes(b""), &bytes(b"\0")).map(|range| range.key),
            Some(bytes(b"\0"))
        );
    }

    #[test]
    fn fragments_keep_every_event_in_order() {
        let event = |key: &'static str, size: usize| store_proto::mvccpb::Event {
            kv: Some(store_proto::mvccpb::KeyValue {
                key: key.into(),
                value: vec![0; size].into(),
                ..Default::default()
            }),
            ..Default::default()
        };
        let events = vec![event("a", 1 << 20), event("b", 1 << 20), event("c", 10), event("d", 10)];
        for (limit, lengths) in
            [(2 << 20, vec![1, 3]), (1 << 20, vec![1, 1, 2]), (4 << 20, vec![4])]
        {
            let pieces = cut_fragments(events.clone(), limit);
            assert_eq!(pieces.iter().map(Vec::len).collect::<Vec<_>>(), lengths);
            assert_eq!(pieces.concat(), events);
        }
    }
}
