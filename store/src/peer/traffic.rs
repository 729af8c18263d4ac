//! Traffic with the other members, counted for `/metrics`.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use prost::Message;
use store_proto::peer as pb;
use tokio::time::Instant;
use tonic::Status;

use super::identity::CallerIdentity;
use super::network::{Peer, Responses};
use super::round_trips::RoundTrips;

/// Counters of the traffic with one member. Bytes are those of protobuf messages.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    pub sent_bytes: AtomicU64,
    pub received_bytes: AtomicU64,
    /// Calls to the member that failed.
    pub failures: AtomicU64,
    /// Heartbeats that failed or timed out.
    pub heartbeat_failures: AtomicU64,
    /// From a heartbeat to its response.
    pub round_trips: Arc<RoundTrips>,
    /// True from a message of the member until one of Raft's calls to it fails.
    pub is_active: AtomicBool,
    /// Times that `is_active` became false.
    pub disconnections: AtomicU64,
    last_failure: Mutex<Option<Instant>>,
}

impl Traffic {
    pub fn sent(&self, message: &impl Message) {
        self.sent_bytes.fetch_add(message.encoded_len() as u64, Ordering::Relaxed);
    }

    pub fn received(&self, message: &impl Message) {
        self.received_bytes.fetch_add(message.encoded_len() as u64, Ordering::Relaxed);
        self.is_active.store(true, Ordering::Relaxed);
    }

    /// Records that one of Raft's calls has failed or timed out.
    pub fn note_failure(&self) {
        *self.last_failure.lock().expect("no code panics while it holds this") =
            Some(Instant::now());
        if self.is_active.swap(false, Ordering::Relaxed) {
            self.disconnections.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub fn last_failure(&self) -> Option<Instant> {
        *self.last_failure.lock().expect("no code panics while it holds this")
    }

    fn outcome<T: Message>(&self, outcome: &Result<T, Status>) {
        match outcome {
            Ok(message) => self.received(message),
            Err(_) => _ = self.failures.fetch_add(1, Ordering::Relaxed),
        }
    }
}

/// The counters by member id.
#[derive(Debug, Default)]
pub(crate) struct TrafficByMember(Mutex<BTreeMap<u64, Arc<Traffic>>>);

impl TrafficByMember {
    pub fn with(&self, member: u64) -> Arc<Traffic> {
        let mut all = self.0.lock().expect("no code panics while it holds the counters");
        Arc::clone(all.entry(member).or_default())
    }

    pub fn all(&self) -> BTreeMap<u64, Arc<Traffic>> {
        self.0.lock().expect("no code panics while it holds the counters").clone()
    }
}

/// A peer whose traffic is counted.
pub(super) struct Counted {
    pub peer: Arc<dyn Peer>,
    pub traffic: Arc<Traffic>,
}

#[async_trait]
impl Peer for Counted {
    async fn append(
        &self,
        caller: CallerIdentity,
        requests: BoxStream<'static, pb::AppendRequest>,
    ) -> Result<Responses, Status> {
        let traffic = Arc::clone(&self.traffic);
        let requests = requests.inspect(move |request| traffic.sent(request)).boxed();
        let peer = Arc::clone(&self.peer);
        let open = |requests| async move { peer.append(caller, requests).await }.boxed();
        let responses =
            self.traffic.round_trips.append(requests, open).await.inspect_err(|_| {
                self.traffic.failures.fetch_add(1, Ordering::Relaxed);
            })?;
        let traffic = Arc::clone(&self.traffic);
        Ok(responses.inspect(move |response| traffic.outcome(response)).boxed())
    }

    async fn snapshot(
        &self,
        caller: CallerIdentity,
        pieces: BoxStream<'static, pb::SnapshotPiece>,
    ) -> Result<pb::SnapshotAnswer, Status> {
        let traffic = Arc::clone(&self.traffic);
        let pieces = pieces.inspect(move |piece| traffic.sent(piece));
        let answer = self.peer.snapshot(caller, pieces.boxed()).await;
        self.traffic.outcome(&answer);
        answer
    }

    async fn ask(
        &self,
        caller: CallerIdentity,
        question: pb::Question,
    ) -> Result<pb::Answer, Status> {
        self.traffic.sent(&question);
        let answer = self.peer.ask(caller, question).await;
        self.traffic.outcome(&answer);
        answer
    }

    fn bulk(&self) -> Option<Arc<dyn Peer>> {
        Some(Arc::new(Self { peer: self.peer.bulk()?, traffic: Arc::clone(&self.traffic) }))
    }

    fn replace_bulk(&self) {
        self.peer.replace_bulk();
    }

    async fn refuses(&self) -> bool {
        self.peer.refuses().await
    }
}
