//! An in-memory peer network for tests. Members can be partitioned.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use futures::StreamExt;
use futures::stream::BoxStream;
use store_proto::peer as pb;
use tokio::sync::watch;
use tonic::Status;

use super::handler::PeerHandler;
use super::identity::CallerIdentity;
use super::network::{Network, Peer, Responses};
use crate::Embedded;

/// An in-memory network of members with URLs. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Memory(Arc<Mutex<Members>>);

#[derive(Default)]
struct Members {
    members: HashMap<String, PeerHandler>,
    /// URLs of partitioned members.
    cut: BTreeSet<String>,
    /// Counts partitions, so that open calls break.
    cuts: watch::Sender<u64>,
}

impl Memory {
    fn lock(&self) -> MutexGuard<'_, Members> {
        self.0.lock().expect("no code panics while it holds the members")
    }

    /// Registers `store` at `url`.
    pub fn add(&self, url: &str, store: &Arc<Embedded>) {
        self.lock().members.insert(url.to_owned(), PeerHandler::new(store));
    }

    /// Removes the member at `url`.
    pub fn remove(&self, url: &str) {
        let mut members = self.lock();
        members.members.remove(url);
        members.cuts.send_modify(|cuts| *cuts += 1);
    }

    /// Partitions the member at `url` from all others.
    pub fn cut(&self, url: &str) {
        let mut members = self.lock();
        members.cut.insert(url.to_owned());
        members.cuts.send_modify(|cuts| *cuts += 1);
    }

    /// Ends the partition of the member at `url`.
    pub fn heal(&self, url: &str) {
        self.lock().cut.remove(url);
    }

    /// The network as the member at `url` sees it.
    pub fn from(&self, url: &str) -> Arc<dyn Network> {
        Arc::new(MemoryNetwork { memory: self.clone(), url: url.to_owned() })
    }
}

struct MemoryNetwork {
    memory: Memory,
    url: String,
}

impl Network for MemoryNetwork {
    fn peer(&self, urls: &[String]) -> Arc<dyn Peer> {
        Arc::new(MemoryPeer {
            memory: self.memory.clone(),
            from: self.url.clone(),
            to: urls.to_vec(),
        })
    }
}

struct MemoryPeer {
    memory: Memory,
    from: String,
    to: Vec<String>,
}

/// Time until a refused connection is noticed. Without it, a paused clock would stand still while
/// members try again.
const ROUND_TRIP: Duration = Duration::from_millis(1);

impl MemoryPeer {
    async fn connect(&self) -> Result<PeerHandler, Status> {
        let reached = self.reach();
        if reached.is_err() {
            tokio::time::sleep(ROUND_TRIP).await;
        }
        reached
    }

    fn reach(&self) -> Result<PeerHandler, Status> {
        let members = self.memory.lock();
        let reached = self.to.iter().find(|url| members.members.contains_key(*url));
        match reached {
            Some(url) if !self.is_cut(&members, url) => Ok(members.members[url].clone()),
            _ => Err(Status::unavailable("no member is there")),
        }
    }

    fn is_cut(&self, members: &Members, url: &str) -> bool {
        members.cut.contains(&self.from) || members.cut.contains(url)
    }

    /// Resolves when this connection breaks.
    fn broken(&self) -> impl Future<Output = ()> + Send + 'static {
        let mut cuts = self.memory.lock().cuts.subscribe();
        let line =
            Self { memory: self.memory.clone(), from: self.from.clone(), to: self.to.clone() };
        async move {
            while line.reach().is_ok() {
                if cuts.changed().await.is_err() {
                    return;
                }
            }
        }
    }
}

#[async_trait]
impl Peer for MemoryPeer {
    async fn append(
        &self,
        caller: CallerIdentity,
        requests: BoxStream<'static, pb::AppendRequest>,
    ) -> Result<Responses, Status> {
        let requests = requests.take_until(self.broken()).map(Ok).boxed();
        let responses = self.connect().await?.append(caller, requests)?;
        let end = futures::stream::once(async { Err(Status::unavailable("the line broke")) });
        Ok(responses.take_until(self.broken()).chain(end).boxed())
    }

    async fn snapshot(
        &self,
        caller: CallerIdentity,
        pieces: BoxStream<'static, pb::SnapshotPiece>,
    ) -> Result<pb::SnapshotAnswer, Status> {
        let answering = self.connect().await?;
        let answering = answering.snapshot(caller, pieces.map(Ok).boxed());
        tokio::select! {
            answer = answering => answer,
            () = self.broken() => Err(Status::unavailable("the line broke")),
        }
    }

    async fn ask(
        &self,
        caller: CallerIdentity,
        question: pb::Question,
    ) -> Result<pb::Answer, Status> {
        let answering = self.connect().await?;
        tokio::select! {
            answer = answering.ask(caller, question) => answer,
            () = self.broken() => Err(Status::unavailable("the line broke")),
        }
    }

    async fn refuses(&self) -> bool {
        let members = self.memory.lock();
        self.to.iter().all(|url| !self.is_cut(&members, url) && !members.members.contains_key(url))
    }
}
