//! A watcher: follows a range, resumes after disconnects and compactions, and records all events.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use futures::SinkExt;
use futures::channel::mpsc;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::watch_request::RequestUnion;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::client::ask;
use super::fleet::Shared;
use super::{Connection, convert};
use crate::history::{Outcome, Range, Request, WatchAnswer, WatchStart};

const RECONNECT: Duration = Duration::from_millis(100);
/// Timeout of the creation of a watch.
const CREATION: Duration = Duration::from_secs(5);
/// Interval of progress requests, which tell a lagging watch from an idle one.
const PROGRESS: Duration = Duration::from_secs(1);
/// A watch without any answer for this long, progress included, is abandoned.
const IDLE_TIMEOUT: Duration = Duration::from_secs(6);
/// Seconds after which the watcher reconnects by itself.
const RECONNECT_AFTER: std::ops::Range<u64> = 5..40;

/// The range and options of a watcher.
#[derive(Clone, Debug)]
pub struct Watched {
    pub key: String,
    pub end: Option<String>,
    pub prev_kv: bool,
    /// List, then watch from there, as a reflector does. Otherwise watch from the first revision.
    pub lists_first: bool,
}

/// Watches until it is stopped. `reached` is the revision up to which it has seen everything.
pub async fn run(
    shared: Arc<Shared>,
    watched: Watched,
    name: u32,
    reached: Arc<AtomicI64>,
    stop: CancellationToken,
) {
    let rng = StdRng::seed_from_u64(shared.seed.wrapping_mul(31).wrapping_add(u64::from(name)));
    let client = shared.new_client();
    let mut watcher = Watcher { shared, watched, client, rng, next: 0, previous: None, reached };
    while !stop.is_cancelled() {
        let link = watcher.shared.connect_to_any(&mut watcher.rng).await;
        let Some((member, connection)) = link else {
            tokio::time::sleep(RECONNECT).await;
            continue;
        };
        tokio::select! {
            () = watcher.follow(&member, &connection, &stop) => {}
            () = stop.cancelled() => {}
        }
        watcher.close("the watcher ended it");
    }
}

struct Watcher {
    shared: Arc<Shared>,
    watched: Watched,
    client: u64,
    rng: StdRng,
    /// The next revision to watch from; 0 before the first watch.
    next: i64,
    /// The previous watch, which the next one continues.
    previous: Option<PreviousWatch>,
    reached: Arc<AtomicI64>,
}

#[derive(Clone, Copy)]
struct PreviousWatch {
    watch: u64,
    open: bool,
}

impl Watcher {
    async fn follow(&mut self, member: &str, connection: &Connection, stop: &CancellationToken) {
        if self.next == 0 && !self.begin(member, connection).await {
            return;
        }
        let start = WatchStart {
            key: self.watched.key.clone(),
            end: self.watched.end.clone(),
            start_revision: self.next,
            prev_kv: self.watched.prev_kv,
            continues: self.previous.map(|previous| previous.watch),
        };
        let (mut requests, receiver) = mpsc::channel(1);
        let create = pb::WatchCreateRequest {
            key: start.key.clone().into(),
            range_end: convert::end(start.end.as_ref()),
            start_revision: start.start_revision,
            prev_kv: start.prev_kv,
            ..Default::default()
        };
        let watch = self.shared.recorder.watch_opened(self.client, member, start);
        self.previous = Some(PreviousWatch { watch, open: true });
        let first = pb::WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
        if requests.send(first).await.is_err() {
            return;
        }
        let mut client = connection.watch();
        let opened = tokio::time::timeout(CREATION, client.watch(receiver)).await;
        let mut answers = match opened {
            Ok(Ok(answers)) => answers.into_inner(),
            Ok(Err(status)) => return self.close(status.message()),
            Err(_) => return self.close("no answer"),
        };
        let end = Instant::now() + Duration::from_secs(self.rng.random_range(RECONNECT_AFTER));
        let mut last_answer = Instant::now();
        let mut progress = tokio::time::interval(PROGRESS);
        while !stop.is_cancelled() && Instant::now() < end {
            let answer = tokio::select! {
                answer = answers.message() => answer,
                _ = progress.tick() => {
                    if last_answer.elapsed() > IDLE_TIMEOUT {
                        return self.close("no response");
                    }
                    let ask = RequestUnion::ProgressRequest(pb::WatchProgressRequest {});
                    // A full channel contains a request already.
                    let _ = requests.try_send(pb::WatchRequest { request_union: Some(ask) });
                    continue;
                }
            };
            last_answer = Instant::now();
            let answer = match answer {
                Ok(Some(answer)) => answer,
                Ok(None) => return self.close("the stream ended"),
                Err(status) => return self.close(status.message()),
            };
            match convert::watched(answer) {
                Ok(answer) => {
                    self.shared.recorder.watch_answered(watch, answer.clone());
                    if !self.update(&answer) {
                        return;
                    }
                }
                Err(malformed) => return self.close(&malformed.to_string()),
            }
        }
    }

    /// Finds the start revision. Returns false if that failed.
    async fn begin(&mut self, member: &str, connection: &Connection) -> bool {
        if !self.watched.lists_first {
            self.next = 1;
            return true;
        }
        let (key, end) = (self.watched.key.clone(), self.watched.end.clone());
        let list = Request::Range(Range { key, end, ..Range::default() });
        match ask(&self.shared, self.client, member, connection, &list).await {
            Outcome::Done(response) => {
                self.next = response.revision + 1;
                true
            }
            Outcome::Refused(_) | Outcome::Unknown(_) => false,
        }
    }

    /// Returns true if the watch continues.
    fn update(&mut self, answer: &WatchAnswer) -> bool {
        match answer {
            WatchAnswer::Created { .. } => {}
            WatchAnswer::Events { events, .. } => {
                let last = events.last().map_or(0, |event| event.kv.mod_revision);
                self.seen_up_to(last);
            }
            WatchAnswer::Progress { revision } => self.seen_up_to(*revision),
            WatchAnswer::Compacted { compact_revision } => {
                // The missed events are compacted, so the next watch continues none.
                self.next = (*compact_revision).max(self.next);
                self.previous = None;
                return false;
            }
            WatchAnswer::Canceled { .. } => {
                if let Some(previous) = &mut self.previous {
                    previous.open = false;
                }
                return false;
            }
        }
        true
    }

    fn seen_up_to(&mut self, revision: i64) {
        self.next = self.next.max(revision + 1);
        self.reached.fetch_max(revision, Ordering::SeqCst);
    }

    fn close(&mut self, reason: &str) {
        if let Some(previous) = &mut self.previous
            && std::mem::take(&mut previous.open)
        {
            self.shared.recorder.watch_closed(previous.watch, reason);
        }
    }
}
