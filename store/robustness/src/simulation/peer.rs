//! The store's peer connections over the simulated network.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use store::simulation::{CallerIdentity, Network, Peer, Responses};
use store_proto::peer as pb;
use store_proto::peer::question::Question;
use store_proto::peer::snapshot_piece::Piece;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::Status;

use super::network::{Arrival, Executor, Job, SimulatedNetwork, StreamOrder};
use super::votes::Votes;

/// The peer network of the member at `url`.
pub struct PeerNetwork {
    pub network: SimulatedNetwork,
    pub url: String,
    pub votes: Votes,
}

impl Network for PeerNetwork {
    fn peer(&self, urls: &[String]) -> Arc<dyn Peer> {
        Arc::new(SimulatedPeer {
            network: self.network.clone(),
            from: self.url.clone(),
            to: urls.first().cloned().unwrap_or_default(),
            votes: self.votes.clone(),
        })
    }
}

/// A connection from one member to another.
#[derive(Clone)]
struct SimulatedPeer {
    network: SimulatedNetwork,
    from: String,
    to: String,
    votes: Votes,
}

/// Time until a refused connection is noticed.
const ROUND_TRIP: Duration = Duration::from_millis(1);

fn unreachable() -> Status {
    Status::unavailable("connection refused")
}

fn message_lost() -> Status {
    Status::unavailable("the connection was lost")
}

/// Sends the answer back to the caller, once.
struct Reply<T> {
    network: SimulatedNetwork,
    from: String,
    to: String,
    answer: oneshot::Sender<Result<T, Status>>,
}

impl<T: Send + 'static> Reply<T> {
    fn respond(self, answer: Result<T, Status>) {
        let Self { network, from, to, answer: sender } = self;
        network.send(&from, &to, move |arrival| {
            if arrival == Arrival::There {
                // The caller may have given up.
                let _ = sender.send(answer);
            }
        });
    }
}

impl SimulatedPeer {
    fn reply<T>(&self) -> (Reply<T>, oneshot::Receiver<Result<T, Status>>) {
        let (answer, answered) = oneshot::channel();
        let (network, from, to) = (self.network.clone(), self.to.clone(), self.from.clone());
        (Reply { network, from, to, answer }, answered)
    }

    /// Waits for the answer. A lost one becomes an error after a while.
    async fn answered<T>(&self, answer: oneshot::Receiver<Result<T, Status>>) -> Result<T, Status> {
        match answer.await {
            Ok(answer) => answer,
            Err(_) => {
                tokio::time::sleep(Duration::from_nanos(self.network.loss_delay())).await;
                Err(message_lost())
            }
        }
    }

    fn ask_there(
        self,
        caller: CallerIdentity,
        question: pb::Question,
        reply: Option<Reply<pb::Answer>>,
    ) {
        let ballot = match &question.question {
            Some(Question::Vote(ballot)) => Some(*ballot),
            _ => None,
        };
        let Self { network, to, votes, .. } = self;
        // A member that is replaced votes again under its new id.
        let voter = format!("{to} ({:x})", caller.to);
        let refusable = Arc::new(std::sync::Mutex::new(reply));
        let taken = Arc::clone(&refusable);
        let job: Job = Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
            Box::pin(async move {
                let answer = here.handler.ask(caller, question).await;
                if let (Some(ballot), Ok(answer)) = (ballot, &answer) {
                    votes.note(&voter, &ballot, answer);
                }
                if let Some(reply) = take(&taken) {
                    reply.respond(answer);
                }
            })
        });
        if network.run_at(&to, job).is_err()
            && let Some(reply) = take(&refusable)
        {
            reply.respond(Err(unreachable()));
        }
    }
}

fn take<T>(slot: &std::sync::Mutex<Option<T>>) -> Option<T> {
    slot.lock().expect("no code panics while it holds the reply").take()
}

fn command_bytes(entry: &pb::Entry) -> usize {
    match &entry.payload {
        Some(pb::entry::Payload::Command(command)) => command.len(),
        _ => 0,
    }
}

/// True for idempotent questions, which may be delivered twice.
fn may_be_repeated(question: &pb::Question) -> bool {
    matches!(
        question.question,
        Some(
            Question::Vote(_)
                | Question::PreVote(_)
                | Question::ReadIndex(_)
                | Question::LeaseRemaining(_)
                | Question::HashKv(_)
                | Question::Members(_)
        )
    )
}

/// Notifies the other end of a stream when this end is dropped.
struct End<T: Send + 'static> {
    network: SimulatedNetwork,
    at: String,
    sender: mpsc::UnboundedSender<Result<T, Status>>,
}

impl<T: Send + 'static> Drop for End<T> {
    fn drop(&mut self) {
        let sender = self.sender.clone();
        self.network.later(&self.at, move || drop(sender.send(Err(message_lost()))));
    }
}

#[async_trait::async_trait]
impl Peer for SimulatedPeer {
    async fn append(
        &self,
        caller: CallerIdentity,
        mut requests: BoxStream<'static, pb::AppendRequest>,
    ) -> Result<Responses, Status> {
        let (there, back) = (StreamOrder::default(), StreamOrder::default());
        let (incoming, taken) = mpsc::unbounded_channel::<Result<pb::AppendRequest, Status>>();
        let (answers, answered) = mpsc::unbounded_channel();
        let (network, from, to) = (self.network.clone(), self.from.clone(), self.to.clone());
        let end = End { network: network.clone(), at: from.clone(), sender: answers.clone() };
        let job: Job = {
            let (network, from, to) = (network.clone(), from.clone(), to.clone());
            let caller = caller.clone();
            Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
                Box::pin(async move {
                    let _end = end;
                    let requests = UnboundedReceiverStream::new(taken).boxed();
                    let mut responses = match here.handler.append(caller, requests) {
                        Ok(responses) => responses,
                        Err(status) => futures::stream::once(async move { Err(status) }).boxed(),
                    };
                    while let Some(response) = responses.next().await {
                        let answers = answers.clone();
                        network.send_on(&back, &to, &from, move |arrival| {
                            if arrival == Arrival::There {
                                let _ = answers.send(response);
                            }
                        });
                    }
                })
            })
        };
        let opening = network.clone();
        let at = to.clone();
        network.send_on(&there, &from, &to, move |arrival| {
            if arrival == Arrival::There {
                // A job without a receiver is dropped, which notifies the other end.
                drop(opening.run_at(&at, job));
            }
        });
        tokio::spawn(async move {
            while let Some(request) = requests.next().await {
                let (again, again_at, copy) = (network.clone(), to.clone(), request.clone());
                let caller = caller.clone();
                network
                    .duplicate(&from, &to, move || repeat_append(&again, &again_at, caller, copy));
                let incoming = incoming.clone();
                let bytes = request.entries.iter().map(command_bytes).sum();
                network.transfer(&there, &from, &to, bytes, move |arrival| {
                    if arrival == Arrival::There {
                        let _ = incoming.send(Ok(request));
                    }
                });
            }
            network.send_on(&there, &from, &to, move |_| drop(incoming));
        });
        Ok(UnboundedReceiverStream::new(answered).boxed())
    }

    async fn snapshot(
        &self,
        caller: CallerIdentity,
        mut pieces: BoxStream<'static, pb::SnapshotPiece>,
    ) -> Result<pb::SnapshotAnswer, Status> {
        let there = StreamOrder::default();
        let (incoming, taken) = mpsc::unbounded_channel();
        let (reply, answered) = self.reply();
        let (network, from, to) = (&self.network, &self.from, &self.to);
        let job: Job = Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
            Box::pin(async move {
                let pieces = UnboundedReceiverStream::new(taken).boxed();
                reply.respond(here.handler.snapshot(caller, pieces).await);
            })
        });
        let (opening, at) = (network.clone(), to.clone());
        network.send_on(&there, from, to, move |arrival| {
            if arrival == Arrival::There {
                drop(opening.run_at(&at, job));
            }
        });
        while let Some(piece) = pieces.next().await {
            let incoming = incoming.clone();
            let bytes = match &piece.piece {
                Some(Piece::Data(data)) => data.len(),
                Some(Piece::Head(_)) | None => 0,
            };
            network.transfer(&there, from, to, bytes, move |arrival| {
                let _ = incoming.send(match arrival {
                    Arrival::There => Ok(piece),
                    Arrival::Lost => Err(message_lost()),
                });
            });
        }
        network.send_on(&there, from, to, move |arrival| {
            if arrival == Arrival::Lost {
                let _ = incoming.send(Err(message_lost()));
            }
        });
        self.answered(answered).await
    }

    async fn refuses(&self) -> bool {
        tokio::time::sleep(ROUND_TRIP).await;
        self.network.refuses(&self.from, &self.to)
    }

    async fn ask(
        &self,
        caller: CallerIdentity,
        question: pb::Question,
    ) -> Result<pb::Answer, Status> {
        let (reply, answered) = self.reply();
        if may_be_repeated(&question) {
            let (line, copy) = (self.clone(), question.clone());
            let caller = caller.clone();
            let again = move || line.ask_there(caller, copy, None);
            self.network.duplicate(&self.from, &self.to, again);
        }
        let line = self.clone();
        self.network.send(&self.from, &self.to, move |arrival| {
            if arrival == Arrival::There {
                line.ask_there(caller, question, Some(reply));
            }
        });
        self.answered(answered).await
    }
}

/// Delivers an old append again, on a connection that the caller has closed.
fn repeat_append(
    network: &SimulatedNetwork,
    to: &str,
    caller: CallerIdentity,
    request: pb::AppendRequest,
) {
    let job: Job = Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let requests = futures::stream::iter([Ok(request)]).boxed();
            if let Ok(mut responses) = here.handler.append(caller, requests) {
                while responses.next().await.is_some() {}
            }
        })
    });
    drop(network.run_at(to, job));
}
