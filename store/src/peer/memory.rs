//! An in-memory peer network for tests. Members can be partitioned, and messages are counted.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, TryStreamExt};
use store_proto::peer as pb;
use store_proto::peer::question::Question;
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
    /// The round trips of appends to distant members, by URL.
    distant: HashMap<String, Duration>,
    /// Counts partitions, so that open calls break.
    cuts: watch::Sender<u64>,
    counts: Counts,
    /// True if members get only what the first release knows of each message.
    first_release: bool,
}

/// Messages between all members.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    /// Entries and heartbeats.
    pub appends: usize,
    pub confirmations: usize,
    pub notices: usize,
    /// Responses to any of those.
    pub responses: usize,
    pub questions: usize,
}

impl Members {
    fn pass_request(&mut self, mut request: pb::AppendRequest) -> pb::AppendRequest {
        if self.first_release {
            (request.is_confirmation, request.is_notice) = (false, false);
        }
        match (request.is_confirmation, request.is_notice) {
            (true, _) => self.counts.confirmations += 1,
            (false, true) => self.counts.notices += 1,
            (false, false) => self.counts.appends += 1,
        }
        request
    }

    fn pass_response(&mut self, mut response: pb::AppendResponse) -> pb::AppendResponse {
        self.counts.responses += 1;
        response.takes_notices &= !self.first_release;
        response
    }

    fn pass_question(&mut self, question: pb::Question) -> pb::Question {
        self.counts.questions += 1;
        let question = match question.question {
            Some(Question::LeaseBatch(_)) if self.first_release => None,
            Some(Question::ReadIndex(_)) if self.first_release => {
                Some(Question::ReadIndex(pb::ReadIndex::default()))
            }
            question => question,
        };
        pb::Question { question }
    }
}

impl Memory {
    fn lock(&self) -> MutexGuard<'_, Members> {
        self.0.lock().expect("no code panics while it holds the members")
    }

    /// A network on which members understand each other as those of the first release would.
    pub fn of_first_release() -> Self {
        let memory = Self::default();
        memory.lock().first_release = true;
        memory
    }

    /// The messages since the last call.
    pub fn take_counts(&self) -> Counts {
        std::mem::take(&mut self.lock().counts)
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

    /// Delays the answers of the member at `url` on new streams of appends.
    pub fn move_away(&self, url: &str, round_trip: Duration) {
        self.lock().distant.insert(url.to_owned(), round_trip);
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
        let (there, back) = (self.memory.clone(), self.memory.clone());
        let requests = requests.take_until(self.broken());
        let requests = requests.map(move |request| there.lock().pass_request(request));
        let requests = requests.map(Ok).boxed();
        let mut responses = self.connect().await?.append(caller, requests)?;
        let round_trip =
            self.to.iter().find_map(|url| self.memory.lock().distant.get(url).copied());
        if let Some(round_trip) = round_trip {
            // As on a real line, a request that has left arrives although the caller gives up.
            let (sender, answers) = futures::channel::mpsc::unbounded();
            tokio::spawn(responses.map(Ok).forward(sender));
            tokio::time::sleep(round_trip).await;
            let delay = move |answer| tokio::time::sleep(round_trip).map(|()| answer);
            responses = answers.then(delay).boxed();
        }
        let responses = responses.map_ok(move |response| back.lock().pass_response(response));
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
        let question = self.memory.lock().pass_question(question);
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
