//! Forwarding of proposals to the leader, in batches: proposals that arrive while others are in
//! flight are sent together.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use store_proto::peer as pb;
use store_proto::peer::question::Question;
use tokio::sync::oneshot;

use super::links::Links;
use super::wire::expect_answer;

/// Batches in flight. More than one, because a batch is answered only when the leader has applied
/// it.
const MAX_IN_FLIGHT: usize = 8;
/// A batch takes no more once it has this many bytes: one request of the largest size is less.
const BATCH_BYTES: usize = 2 << 20;
/// A batch takes no more commands than this.
const BATCH_COMMANDS: usize = 1024;

/// Outcome of a forwarded command. Success is learnt by applying it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// It was not proposed, and never will be.
    Refused,
    /// It may have been proposed.
    Unknown,
}

#[derive(Debug)]
struct Item {
    command: Bytes,
    outcome: oneshot::Sender<Outcome>,
}

/// Forwards commands to the leader.
#[derive(Debug)]
pub(crate) struct Forwarder {
    links: Arc<Links>,
    timeout: Duration,
    /// The queue for the leader that commands were sent to last.
    current: Mutex<Option<Arc<LeaderQueue>>>,
}

/// The commands for the leader of one term. Each leader gets its own queue, so that unanswered
/// batches of an earlier one delay nothing. Its tasks run only while there is something to send.
#[derive(Debug)]
struct LeaderQueue {
    links: Arc<Links>,
    timeout: Duration,
    leader: u64,
    term: u64,
    queue: Mutex<Queue>,
}

/// Bounded by the requests that wait for their commands.
#[derive(Debug, Default)]
struct Queue {
    items: Vec<Item>,
    under_way: usize,
}

impl Forwarder {
    /// `timeout`: how long a batch may take.
    pub fn new(links: Arc<Links>, timeout: Duration) -> Self {
        Self { links, timeout, current: Mutex::default() }
    }

    /// Sends `command` to the leader of `term`, which proposes it only while it leads in that term.
    /// A dropped channel means [`Outcome::Unknown`].
    pub fn send(&self, leader: u64, term: u64, command: Bytes) -> oneshot::Receiver<Outcome> {
        let (outcome, receiver) = oneshot::channel();
        self.queue_of(leader, term).push(Item { command, outcome });
        receiver
    }

    fn queue_of(&self, leader: u64, term: u64) -> Arc<LeaderQueue> {
        let mut current = self.current.lock().expect("no code panics while it holds the queue");
        let same = current.as_ref().filter(|queue| (queue.leader, queue.term) == (leader, term));
        if let Some(queue) = same {
            return Arc::clone(queue);
        }
        let new = Arc::new(LeaderQueue {
            links: Arc::clone(&self.links),
            timeout: self.timeout,
            leader,
            term,
            queue: Mutex::default(),
        });
        *current = Some(Arc::clone(&new));
        new
    }
}

impl LeaderQueue {
    fn push(self: Arc<Self>, item: Item) {
        let mut queue = self.lock();
        queue.items.push(item);
        if queue.under_way < MAX_IN_FLIGHT {
            queue.under_way += 1;
            drop(queue);
            base::task::spawn(self.send_batches());
        }
    }

    async fn send_batches(self: Arc<Self>) {
        loop {
            let batch = {
                let mut queue = self.lock();
                let batch = next_batch(&mut queue.items);
                if batch.is_empty() {
                    queue.under_way -= 1;
                    return;
                }
                batch
            };
            self.send_batch(batch).await;
        }
    }

    async fn send_batch(&self, batch: Vec<Item>) {
        let commands = batch.iter().map(|item| item.command.clone()).collect();
        let question = Question::Forward(pb::Forward { term: self.term, commands });
        let answer = self.links.ask(self.leader, question, self.timeout).await;
        let refused = match answer.and_then(|answer| expect_answer!(answer, Forward)) {
            Ok(answer) => answer.refused,
            Err(status) => {
                let leader = self.leader;
                tracing::debug!(%status, leader, "forwarded commands have an unknown outcome");
                Vec::new()
            }
        };
        for (at, item) in batch.into_iter().enumerate() {
            let refused = refused.contains(&(at as u32));
            let outcome = if refused { Outcome::Refused } else { Outcome::Unknown };
            // The requester may have been answered already.
            let _ = item.outcome.send(outcome);
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Queue> {
        self.queue.lock().expect("no code panics while it holds the queue")
    }
}

/// Takes the next batch from the front.
fn next_batch(items: &mut Vec<Item>) -> Vec<Item> {
    let mut bytes = 0;
    let fits = |item: &&Item| {
        let room = bytes < BATCH_BYTES;
        bytes += item.command.len();
        room
    };
    let count = items.iter().take(BATCH_COMMANDS).take_while(fits).count();
    items.drain(..count).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn item(bytes: usize) -> Item {
        Item { command: Bytes::from(vec![0; bytes]), outcome: oneshot::channel().0 }
    }

    fn batches(mut items: Vec<Item>) -> Vec<usize> {
        let mut counts = Vec::new();
        loop {
            match next_batch(&mut items).len() {
                0 => return counts,
                count => counts.push(count),
            }
        }
    }

    #[test]
    fn batches_are_bounded() {
        assert_eq!(batches((0..3).map(|_| item(1)).collect()), [3]);
        let many = (0..BATCH_COMMANDS + 1).map(|_| item(1)).collect();
        assert_eq!(batches(many), [BATCH_COMMANDS, 1]);
        let large = (0..3).map(|_| item(BATCH_BYTES / 2 + 1)).collect();
        assert_eq!(batches(large), [2, 1]);
        assert_eq!(batches(Vec::new()), [0; 0]);
    }
}
