//! The state of one watch stream.
//!
//! It owns the stream's watches: requests, store items and progress ticks arrive in one loop, so
//! that `created` precedes events, events precede `canceled`, and progress never overtakes events.
//! Manual progress (id -1) is a round: every synced watch is asked, and the response is sent when
//! the last of them has delivered everything up to the revision.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use rand::RngExt;
use store_proto::etcdserverpb as pb;
use tokio::time::Interval;
use tonic::{Code, Status, Streaming};

use super::answers::Answers;
use super::items::{Items, Turn, join_history};
use super::open::{EventFilter, OpenWatch};
use crate::Error;
use crate::Store as _;
use crate::server::access::{Access, Caller};
use crate::server::auth::cancel_reason;
use crate::server::convert;
use crate::server::encoding::ShownEvent;
use crate::types::*;

/// Shortest interval of progress notifications, as in etcd.
const LEAST_PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// Watch id of responses for no watch: refused requests and manual progress.
const NO_WATCH: i64 = -1;
/// Protobuf overhead of a response beside its events: tags, lengths and a header at their longest.
const ANSWER_OVERHEAD_BYTES: usize = 64;

/// An error ends the whole stream. Clients resume their watches on another member, or here after a
/// restart; a `canceled` response would end them for good.
type Outcome = Result<(), Status>;

enum Input {
    Request(Result<Option<pb::WatchRequest>, Status>),
    Turn(Turn),
    Tick,
}

pub(super) struct WatchStream {
    access: Access,
    /// The caller, whose permissions apply to every watch of this stream.
    caller: Caller,
    requests: Streaming<pb::WatchRequest>,
    /// False once the client has closed its side. It still gets events.
    asks: bool,
    ticks: Interval,
    open: HashMap<i64, OpenWatch>,
    items: Items,
    /// The rest of a turn. It comes before any other input, so its id is not given anew meanwhile.
    turn: Turn,
    /// Events of the turn's first item that earlier fragments have dealt with.
    fragmented: usize,
    answers: Answers,
    /// The end of the stream, which follows the answers.
    failure: Option<Status>,
    next_id: i64,
    /// Watches that the current manual progress round waits for, and the least revision reported so
    /// far.
    round: Option<(HashSet<i64>, i64)>,
    /// The greatest revision that the client has been told. Manual progress never goes below it.
    told: i64,
}

impl WatchStream {
    pub(super) fn new(
        access: Access,
        caller: Caller,
        requests: Streaming<pb::WatchRequest>,
    ) -> Self {
        let interval = access.store.config.watch_progress_notify_interval;
        let interval = interval.max(LEAST_PROGRESS_INTERVAL);
        // Spreads the notifications of clients that connected together.
        let jitter = interval.mul_f64(rand::rng().random_range(0.0..0.1));
        let mut ticks = tokio::time::interval(interval + jitter);
        ticks.reset();
        Self {
            access,
            caller,
            requests,
            asks: true,
            ticks,
            open: HashMap::new(),
            items: Items::default(),
            turn: (NO_WATCH, VecDeque::new()),
            fragmented: 0,
            answers: Answers::default(),
            failure: None,
            next_id: 0,
            round: None,
            told: 0,
        }
    }

    /// Waits for a response, and returns it with those that are ready too.
    pub(super) async fn next(&mut self) -> Result<Bytes, Status> {
        while self.failure.is_none() && !self.answers.is_full() {
            let outcome = if let Some(item) = self.turn.1.pop_front() {
                self.item(self.turn.0, item)
            } else if self.answers.is_empty() {
                let input = self.input().await;
                self.handle(input).await
            } else {
                let Some(input) = self.input().now_or_never() else { break };
                self.handle(input).await
            };
            self.failure = outcome.err();
        }
        match self.failure.take_if(|_| self.answers.is_empty()) {
            Some(failure) => Err(failure),
            None => Ok(self.answers.take()),
        }
    }

    async fn input(&mut self) -> Input {
        tokio::select! {
            request = self.requests.message(), if self.asks => Input::Request(request),
            Some(turn) = self.items.next() => Input::Turn(turn),
            _ = self.ticks.tick() => Input::Tick,
        }
    }

    async fn handle(&mut self, input: Input) -> Outcome {
        match input {
            Input::Request(request) => match request? {
                Some(request) => return self.request(request).await,
                None => self.asks = false,
            },
            Input::Turn((_, items)) if items.is_empty() => return Err(Error::Stopped.into()),
            Input::Turn((id, items)) => {
                let created_revision = self.open.get(&id).map_or(0, |watch| watch.created_revision);
                self.turn = (id, join_history(items, created_revision));
            }
            Input::Tick => self.tick(),
        }
        Ok(())
    }

    fn send(&mut self, response: pb::WatchResponse) -> Outcome {
        self.send_with(&response, &[])
    }

    fn send_with(&mut self, response: &pb::WatchResponse, events: &[ShownEvent<'_>]) -> Outcome {
        let revision = response.header.as_ref().map_or(0, |header| header.revision);
        self.told = self.told.max(revision);
        self.answers.add(response, events)
    }

    /// A response that has only a watch id and a header.
    fn response(&self, watch_id: i64, revision: i64) -> pb::WatchResponse {
        let header = convert::header(self.access.store.published.header(revision));
        pb::WatchResponse { header, watch_id, ..Default::default() }
    }

    async fn request(&mut self, request: pb::WatchRequest) -> Outcome {
        use pb::watch_request::RequestUnion;
        match request.request_union {
            Some(RequestUnion::CreateRequest(create)) => self.create(create).await,
            Some(RequestUnion::CancelRequest(cancel)) => self.cancel(cancel.watch_id),
            Some(RequestUnion::ProgressRequest(_)) => {
                self.start_progress_round();
                Ok(())
            }
            None => Ok(()),
        }
    }

    async fn create(&mut self, create: pb::WatchCreateRequest) -> Outcome {
        let Some(range) = watched_range(&create.key, &create.range_end) else {
            return self.refuse("mvcc: watcher range is empty");
        };
        if create.start_revision < 0 {
            return self.refuse(&Error::Compacted { compact_revision: 0 }.to_string());
        }
        let request = WatchRequest { range, start_revision: create.start_revision };
        let watcher = match self.access.watch(&self.caller, request).await {
            Ok(watcher) => watcher,
            Err(status) if matches!(status.code(), Code::Unavailable | Code::Internal) => {
                return Err(status);
            }
            Err(status) => return self.refuse(&cancel_reason(&status)),
        };
        // As in etcd, a watch that is not permitted takes no id.
        let Some(id) = self.choose_id(create.watch_id) else {
            let reason = "mvcc: duplicate watch ID provided on the WatchStream";
            return self.refuse(reason);
        };
        let (created_revision, progress) = (watcher.created_revision, watcher.progress());
        let abort = self.items.add(id, watcher.items);
        let start_revision = match create.start_revision {
            0 => created_revision + 1,
            revision => revision,
        };
        let watch = OpenWatch {
            filter: EventFilter::of(&create),
            fragment: create.fragment,
            progress_notify: create.progress_notify,
            start_revision,
            created_revision,
            progress,
            abort,
            quiet: true,
            owes_periodic: false,
        };
        self.open.insert(id, watch);
        self.send(pb::WatchResponse { created: true, ..self.response(id, created_revision) })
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

    fn refuse(&mut self, reason: &str) -> Outcome {
        let response = self.response(NO_WATCH, self.access.store.current_revision());
        let cancel_reason = reason.to_owned();
        self.send(pb::WatchResponse { created: true, canceled: true, cancel_reason, ..response })
    }

    /// An unknown id is ignored, as in etcd.
    fn cancel(&mut self, id: i64) -> Outcome {
        if !self.forget(id) {
            return Ok(());
        }
        let response = self.response(id, self.access.store.current_revision());
        self.send(pb::WatchResponse { canceled: true, ..response })?;
        self.passed(id, i64::MAX)
    }

    fn forget(&mut self, id: i64) -> bool {
        let Some(watch) = self.open.remove(&id) else { return false };
        watch.abort.abort();
        true
    }

    /// Items of a watch that has ended meanwhile are dropped.
    fn item(&mut self, id: i64, item: WatchItem) -> Outcome {
        match item {
            WatchItem::Events { revision, events } => self.send_events(id, revision, &events),
            WatchItem::Progress { revision } => {
                let watch = self.open.get_mut(&id);
                if watch.is_some_and(|watch| std::mem::take(&mut watch.owes_periodic)) {
                    self.send(self.response(id, revision))?;
                }
                self.passed(id, revision)
            }
            WatchItem::Compacted { compact_revision } => {
                if !self.forget(id) {
                    return Ok(());
                }
                let response = self.response(id, 0);
                self.send(pb::WatchResponse { canceled: true, compact_revision, ..response })?;
                self.passed(id, i64::MAX)
            }
        }
    }

    /// Sends one response. What is left for further fragments goes back to the turn.
    fn send_events(&mut self, id: i64, revision: i64, events: &Arc<[Event]>) -> Outcome {
        let first = std::mem::take(&mut self.fragmented);
        let Some(watch) = self.open.get_mut(&id) else { return Ok(()) };
        watch.quiet = false;
        let room = match watch.fragment {
            true => self.access.message_bytes().saturating_sub(ANSWER_OVERHEAD_BYTES),
            false => usize::MAX,
        };
        let (shown, dealt_with) = watch.filter.select(&events[first..], room);
        if shown.is_empty() {
            return Ok(()); // All events were filtered out.
        }
        let fragment = first + dealt_with < events.len();
        if fragment {
            self.fragmented = first + dealt_with;
            self.turn.1.push_front(WatchItem::Events { revision, events: Arc::clone(events) });
        }
        let response = pb::WatchResponse { fragment, ..self.response(id, revision) };
        let sent = self.send_with(&response, &shown);
        if sent.is_ok() {
            let meters = &self.access.store.published.meters;
            meters.events.fetch_add(shown.len() as u64, Ordering::Relaxed);
        } else if !fragment && events[first].kv.mod_revision < revision {
            // Joined revisions go one by one, so that the client gets those before a damaged value.
            let parts = events[first..].chunk_by(|a, b| a.kv.mod_revision == b.kv.mod_revision);
            for part in parts.rev() {
                let revision = part[0].kv.mod_revision;
                self.turn.1.push_front(WatchItem::Events { revision, events: part.into() });
            }
            return Ok(());
        }
        sent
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
    fn passed(&mut self, id: i64, revision: i64) -> Outcome {
        if let Some((waiting, least)) = &mut self.round
            && waiting.remove(&id)
        {
            *least = revision.min(*least);
        }
        self.finish_round()
    }

    fn finish_round(&mut self) -> Outcome {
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
        self.send(self.response(NO_WATCH, revision))
    }
}

/// The range to watch: an empty key means every key, as in etcd; `None` if the end is not greater
/// than the key.
fn watched_range(key: &Bytes, end: &Bytes) -> Option<KeyRange> {
    let key = if key.is_empty() { Bytes::from_static(b"\0") } else { key.clone() };
    let reversed = !end.is_empty() && end.as_ref() != b"\0" && end <= &key;
    (!reversed).then(|| KeyRange { key, end: end.clone() })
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
}
