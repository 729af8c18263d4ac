//! openraft's network: its calls to other members, over [`Links`].
//!
//! Appends go through a session: one gRPC stream per purpose (replication, heartbeats) and member,
//! kept between calls, because openraft opens a new logical stream for every single heartbeat. A
//! session with unread answers is dropped, since the next call could not tell them from its own.
//!
//! openraft follows each commit with an append without entries. That is sent as a notice, which gets
//! no answer: the next answer covers it, and a heartbeat repeats one that is lost.
//!
//! An append's time runs from the answer to the one before it, and grows with its size. So a member
//! behind a slow link has as long as it makes progress.

use std::collections::VecDeque;
use std::future::Future;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::{Stream, StreamExt};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendResult,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::alias::SnapshotOf;
use openraft::{OptionalSend, RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use prost::Message as _;
use store_proto::peer as pb;
use store_proto::peer::question::Question;
use store_state::failpoint;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::log::LogStore;
use super::overlap;
use super::snapshots::Current;
use super::types::{MemberNode, TypeConfig, Vote};
use crate::peer::{Links, Responses, send_snapshot, wire};
use crate::snapshot::Image;

/// Appends in flight to one member.
const WINDOW: usize = 64;
/// Bytes in flight to one member after which no further append is read from the log. Bounds the
/// memory of both while it catches up.
const WINDOW_BYTES: usize = 8 << 20;
/// Commit notices that may wait to be sent, beside the appends.
const NOTICES: usize = 64;

/// Time that each byte adds to the timeout of an append: that of a link of 1 Mbit/s.
const TIME_PER_BYTE: Duration = Duration::from_micros(8);

/// Shortest and longest pause before retrying an unreachable member.
const BACKOFF_FIRST: Duration = Duration::from_millis(50);
const BACKOFF_LAST: Duration = Duration::from_millis(500);

type Failure = RPCError<TypeConfig>;

/// Factory of openraft's clients.
pub struct Cluster {
    pub links: Arc<Links>,
    pub me: u64,
    pub snapshot: Current,
    pub log: LogStore,
    /// Timeout of a question, or of an append without entries.
    pub timeout: Duration,
}

impl RaftNetworkFactory<TypeConfig> for Cluster {
    type Network = Client;

    async fn new_client(&mut self, target: u64, node: &MemberNode) -> Client {
        Client {
            links: Arc::clone(&self.links),
            me: self.me,
            target,
            urls: node.peer_urls.clone(),
            timeout: self.timeout,
            snapshot: self.snapshot.clone(),
            log: self.log.clone(),
            sends_entries: true,
            session: None,
            heartbeat_due: None,
        }
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &MemberNode) -> Client {
        Client { sends_entries: false, ..self.new_client(target, node).await }
    }
}

/// openraft's client of one member, for one purpose.
pub struct Client {
    links: Arc<Links>,
    me: u64,
    target: u64,
    /// The member's URLs when this client was created.
    urls: Vec<String>,
    timeout: Duration,
    snapshot: Current,
    log: LogStore,
    sends_entries: bool,
    session: Option<Session>,
    /// The time by which the last heartbeat has to be answered, until it is. The next heartbeat counts it as failed
    /// otherwise, which also covers a call that is dropped.
    heartbeat_due: Option<Instant>,
}

/// An idle append stream, kept between calls.
struct Session {
    requests: mpsc::Sender<pb::AppendRequest>,
    /// Never locked. The mutex only makes the stream [`Sync`].
    responses: Mutex<Responses>,
}

impl Client {
    /// The error of a failed call, which openraft retries after a pause.
    fn failure(&self, status: &Status) -> Failure {
        self.links.check_refusal(status);
        self.links.note_failure(self.target, status);
        RPCError::Unreachable(Unreachable::new(status))
    }

    fn begin_heartbeat(&mut self, interval: Duration) {
        if self.heartbeat_due.replace(Instant::now() + interval).is_some() {
            crate::meters::count(&self.links.traffic.with(self.target).heartbeat_failures);
        }
    }

    fn timeout(&self, action: RPCTypes) -> Failure {
        if self.sends_entries && matches!(action, RPCTypes::AppendEntries) {
            self.links.to(self.target, &self.urls).peer.replace_bulk();
        }
        let silent = format!("no answer within {:?}", self.timeout);
        self.links.note_failure(self.target, &Status::deadline_exceeded(silent));
        RPCError::Timeout(Timeout {
            action,
            id: self.me,
            target: self.target,
            timeout: self.timeout,
        })
    }

    async fn ask(&self, question: Question) -> Result<pb::Answer, Failure> {
        let link = self.links.to(self.target, &self.urls);
        let asking = link.peer.ask(link.caller, wire::question(question));
        match tokio::time::timeout(self.timeout, asking).await {
            Ok(Ok(answer)) => {
                self.links.note_answer(self.target);
                Ok(answer)
            }
            Ok(Err(status)) => Err(self.failure(&status)),
            Err(_) => Err(self.timeout(RPCTypes::Vote)),
        }
    }

    /// Opens a stream. `first` is sent without waiting for that, which saves a round trip.
    async fn open(&self, first: Option<pb::AppendRequest>) -> Result<Session, Failure> {
        let link = self.links.to(self.target, &self.urls);
        let (requests, receiver) = mpsc::channel(WINDOW + NOTICES);
        if let Some(first) = first {
            requests.try_send(first).expect("the channel is open and empty");
        }
        let peer = self.sends_entries.then(|| link.peer.bulk()).flatten().unwrap_or(link.peer);
        let opening = peer.append(link.caller, ReceiverStream::new(receiver).boxed());
        match tokio::time::timeout(self.timeout, opening).await {
            Ok(Ok(responses)) => Ok(Session { requests, responses: Mutex::new(responses) }),
            Ok(Err(status)) => {
                let failure = self.failure(&status);
                // openraft pauses within its stream of requests, which is not read without a session.
                tokio::time::sleep(BACKOFF_FIRST).await;
                Err(failure)
            }
            Err(_) => Err(self.timeout(RPCTypes::AppendEntries)),
        }
    }

    /// True if the member accepts `probe`. It gets a stream of its own, which a refusal ends.
    async fn matches(&self, probe: pb::AppendRequest) -> Result<bool, Failure> {
        let mut session = self.open(Some(probe)).await?;
        let responses = session.responses.get_mut().expect("nobody locks it");
        match tokio::time::timeout(self.timeout, responses.next()).await {
            Ok(response) => Ok(self.outcome(response)?.is_ok()),
            Err(_) => Err(self.timeout(RPCTypes::AppendEntries)),
        }
    }

    fn outcome(
        &self,
        response: Option<Result<pb::AppendResponse, Status>>,
    ) -> Result<StreamAppendResult<TypeConfig>, Failure> {
        let ended = || Status::unavailable("the member ended the stream of appends");
        let response = response.unwrap_or_else(|| Err(ended())).and_then(wire::take_appended);
        let outcome = response.map_err(|status| self.failure(&status))?;
        self.links.note_answer(self.target);
        Ok(outcome)
    }
}

/// One call of openraft over a session.
struct Exchange<'s, S> {
    client: &'s mut Client,
    session: Session,
    input: S,
    ended: bool,
    /// Send times and sizes of the requests in flight.
    sent: VecDeque<(Instant, usize)>,
    /// Time of the last answer in this call.
    answered: Option<Instant>,
    /// True once an answer in this call has said so. So a heartbeat or a probe, which is the only
    /// request of its call, is never a notice.
    takes_notices: bool,
}

impl<S> Exchange<'_, S>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin,
{
    /// The next answer, `None` when all requests are answered.
    async fn next(&mut self) -> Option<Result<StreamAppendResult<TypeConfig>, Failure>> {
        while !(self.ended && self.sent.is_empty()) {
            let deadline = self.deadline();
            let bytes: usize = self.sent.iter().map(|(_, bytes)| bytes).sum();
            let has_room = self.sent.len() < WINDOW && bytes < WINDOW_BYTES;
            let waiting = async {
                match deadline {
                    Some(deadline) => tokio::time::sleep_until(deadline).await,
                    None => std::future::pending().await,
                }
            };
            let responses = self.session.responses.get_mut();
            let responses = responses.expect("nobody locks it, so nobody panics meanwhile");
            tokio::select! {
                biased;
                response = responses.next(), if !self.sent.is_empty() || self.takes_notices => {
                    self.sent.pop_front();
                    self.answered = Some(Instant::now());
                    self.takes_notices = matches!(&response, Some(Ok(last)) if last.takes_notices);
                    let outcome = self.client.outcome(response);
                    self.client.heartbeat_due.take_if(|due| outcome.is_ok() && Instant::now() <= *due);
                    return Some(outcome);
                }
                request = self.input.next(), if !self.ended && has_room => {
                    match request {
                        Some(request) => match self.trimmed(wire::put_append(request)).await {
                            Ok(request) => self.send(request),
                            Err(failure) => return Some(Err(failure)),
                        },
                        None => self.ended = true,
                    }
                }
                () = self.client.log.replacement.interruption.notified(), if self.client.sends_entries => {
                    let reason = Status::aborted("the log is being replaced");
                    return Some(Err(RPCError::Network(NetworkError::new(&reason))));
                }
                () = waiting => return Some(Err(self.client.timeout(RPCTypes::AppendEntries))),
            }
        }
        None
    }

    fn send(&mut self, mut request: pb::AppendRequest) {
        let has_room = self.session.requests.capacity() > WINDOW;
        request.is_notice = self.takes_notices && request.entries.is_empty() && has_room;
        if !request.is_notice {
            self.sent.push_back((Instant::now(), request.encoded_len()));
        }
        // The channel has room for all requests in flight, so this fails only if the stream broke,
        // and then the answers tell why.
        let _ = self.session.requests.try_send(request);
    }

    /// The time by which the oldest request in flight must be answered.
    fn deadline(&self) -> Option<Instant> {
        let (sent, bytes) = *self.sent.front()?;
        if failpoint!(SlowLinkTimesOut) {
            return Some(sent + self.client.timeout);
        }
        let transfer = TIME_PER_BYTE * u32::try_from(bytes).unwrap_or(u32::MAX);
        Some(sent.max(self.answered.unwrap_or(sent)) + self.client.timeout + transfer)
    }

    /// Trims the first request of a call, which may be a probe, and adds its checksum. The others continue it.
    async fn trimmed(
        &mut self,
        mut request: pb::AppendRequest,
    ) -> Result<pb::AppendRequest, Failure> {
        if self.answered.is_some() || !self.sent.is_empty() || failpoint!(SlowLinkTimesOut) {
            return Ok(request);
        }
        let client = &*self.client;
        if let Some(previous) = request.previous.filter(|_| client.sends_entries) {
            request.previous_checksum = wire::logged_checksum(&client.log, previous).unwrap_or(0);
        }
        Box::pin(overlap::trim(request, |probe| client.matches(probe))).await
    }
}

impl RaftNetworkV2<TypeConfig> for Client {
    type SnapshotData = Image;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, Failure> {
        let input = futures::stream::iter([request]);
        let mut answers = self.stream_append(input, option).await?;
        match answers.next().await {
            Some(answer) => answer,
            None => unreachable!("a request is answered or fails"),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        mut input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, Failure>>, Failure>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move {
            if !self.sends_entries {
                self.begin_heartbeat(option.hard_ttl());
            }
            let mut sent = VecDeque::new();
            // A restart of the member ends the stream.
            let kept = self.session.take().filter(|session| !session.requests.is_closed());
            let session = match kept {
                Some(session) => session,
                None if self.sends_entries => self.open(None).await?,
                // The heartbeat leaves with the opening of its stream, which saves a distant follower a round trip.
                None => {
                    let heartbeat = input.next().await.map(wire::put_append);
                    sent.extend(
                        heartbeat.as_ref().map(|message| (Instant::now(), message.encoded_len())),
                    );
                    self.open(heartbeat).await?
                }
            };
            let exchange = Exchange {
                client: self,
                session,
                input,
                ended: false,
                sent,
                answered: None,
                takes_notices: false,
            };
            let answers = futures::stream::unfold(Some(exchange), |exchange| async move {
                let mut exchange = exchange?;
                match exchange.next().await {
                    Some(Ok(Ok(matched))) => Some((Ok(Ok(matched)), Some(exchange))),
                    // After any other answer the member has ended the stream.
                    Some(last) => Some((last.map(|outcome| outcome.map_err(Into::into)), None)),
                    None => {
                        let Exchange { client, session, .. } = exchange;
                        client.session = Some(session);
                        None
                    }
                }
            });
            let answers: BoxStream<'s, _> = Box::pin(answers);
            Ok(answers)
        })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Failure> {
        let answer = self.ask(Question::Vote(wire::put_ballot(&request))).await?;
        wire::take_ballot_answer(answer).map_err(|status| self.failure(&status))
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Failure> {
        let answer = self.ask(Question::PreVote(wire::put_ballot(&request))).await?;
        wire::take_ballot_answer(answer).map_err(|status| self.failure(&status))
    }

    /// Streams a snapshot. There is no timeout for its installation; keep-alive pings detect a
    /// broken connection.
    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, Image>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let link = self.links.to(self.target, &self.urls);
        let (failed, mut failure) = mpsc::channel(1);
        let identity = self.links.identity();
        let unread = |error| StreamingError::Network(NetworkError::new(&error));
        let sending = async {
            self.snapshot.verify(&snapshot).await.map_err(unread)?;
            let pieces = send_snapshot(identity, &vote, &snapshot.meta, snapshot.snapshot, failed);
            let pieces = pieces.await.map_err(unread)?;
            let answer = link.peer.snapshot(link.caller, pieces).await;
            if let Ok(error) = failure.try_recv() {
                return Err(unread(error));
            }
            let answer = answer.and_then(|answer| wire::take_vote(answer.vote));
            answer.map(SnapshotResponse::new).map_err(|status| {
                self.links.check_refusal(&status);
                StreamingError::Unreachable(Unreachable::new(&status))
            })
        };
        tokio::select! {
            answer = sending => answer,
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, Failure> {
        let answer = self.ask(Question::HandOver(wire::put_handover(&request))).await?;
        wire::take_handover_answer(&request, answer).map_err(|status| self.failure(&status))
    }

    fn backoff(&self) -> Option<Backoff> {
        let doubled = |pause: &Duration| Some((*pause * 2).min(BACKOFF_LAST));
        Some(Backoff::new(std::iter::successors(Some(BACKOFF_FIRST), doubled)))
    }
}
