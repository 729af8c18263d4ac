//! The listeners' shares of the room that is left for newcomers.

use std::collections::{HashMap, HashSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use http_server::{Account, Accounting, HttpOptions};

use super::holder::Holder;
use super::ledger::{Ledger, STREAM_WINDOW};
use super::policy::Levels;

/// Time for which a connection and its streams count as newcomers. It outlasts every grace. It also ends, so that a
/// listener's established connections never keep its visitors out.
const NEWCOMER_TIME: Duration = Duration::from_secs(2);

/// One listener's way into a ledger.
///
/// Listeners that wait for room get equal parts of the memory. With equal numbers of turns, one whose clients open
/// twenty streams each would take nearly all of it, and a long backlog of cheap clients at another would hardly move.
#[derive(Debug)]
pub struct Entrance {
    ledger: Arc<Ledger>,
    id: u64,
}

impl Entrance {
    pub fn new(ledger: Arc<Ledger>) -> Arc<Self> {
        Arc::new(Self { id: ledger.next_id(), ledger })
    }

    async fn room(&self) {
        let _waiting = Waiting::begin(self);
        loop {
            let swept = self.ledger.swept.notified();
            if !self.ledger.entries().shares.held_back.contains(&self.id) {
                return self.ledger.room().await;
            }
            self.ledger.sweep_wanted.notify_one();
            swept.await;
        }
    }
}

impl Accounting for Entrance {
    fn admit(self: Arc<Self>, client: SocketAddr) -> BoxFuture<'static, Arc<dyn Account>> {
        Box::pin(async move {
            self.room().await;
            let holder = Holder::new(self.ledger.clone(), client.ip().to_canonical(), None);
            holder.arrival.get_or_init(|| Arrival { entrance: self.id, at: Instant::now() });
            holder.worker.get_or_init(|| self.ledger.workers.as_ref()?.assign());
            holder.reserve();
            holder as Arc<dyn Account>
        })
    }

    fn http_options(&self) -> HttpOptions {
        HttpOptions { stream_window: STREAM_WINDOW, keeps_header_case: true }
    }
}

/// An entrance with a client at it, until this is dropped.
struct Waiting<'a>(&'a Entrance);

impl<'a> Waiting<'a> {
    fn begin(entrance: &'a Entrance) -> Self {
        entrance.ledger.entries().shares.waiting.insert(entrance.id);
        Self(entrance)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.ledger.entries().shares.waiting.remove(&self.0.id);
    }
}

/// The entrance and the time of a connection's admission.
#[derive(Clone, Copy)]
pub(super) struct Arrival {
    entrance: u64,
    at: Instant,
}

impl Arrival {
    /// The entrance whose share has the connection, while it is a newcomer.
    pub fn entrance(self, now: Instant) -> Option<u64> {
        (now - self.at < NEWCOMER_TIME).then_some(self.entrance)
    }
}

/// The entrances that have a client, and those that let the others go first.
///
/// Only a sweep changes the latter. Between two clients a listener does not wait, so a comparison at each admission
/// would let the others slip in.
#[derive(Default)]
pub(super) struct Shares {
    waiting: HashSet<u64>,
    held_back: HashSet<u64>,
}

impl Shares {
    /// Holds back each entrance whose newcomers have clearly more `bytes` than those of one that waits.
    pub fn settle(&mut self, bytes: &HashMap<u64, usize>, levels: Levels) {
        let least = self.waiting.iter().map(|id| bytes.get(id).copied().unwrap_or(0)).min();
        let is_ahead = |own: usize| least.is_some_and(|least| own > least + levels.lead());
        self.held_back =
            bytes.iter().filter(|(_, own)| is_ahead(**own)).map(|(id, _)| *id).collect();
    }
}

#[cfg(test)]
mod tests {
    use futures::poll;

    use super::*;

    #[tokio::test]
    async fn a_listener_with_costly_newcomers_lets_another_go_first() {
        let limit = 512 << 10;
        let client = SocketAddr::from(([192, 0, 2, 1], 1));
        // The age of the costly connection, whether the other listener has a client, and the outcome.
        for (age, has_rival, is_admitted) in [
            (Duration::ZERO, true, false),
            (Duration::ZERO, false, true),
            (NEWCOMER_TIME, true, true),
        ] {
            let ledger = Ledger::with_limit(limit);
            let (costly, cheap) = (Entrance::new(ledger.clone()), Entrance::new(ledger.clone()));
            let _account = costly.clone().admit(client).await;
            let connection =
                ledger.entries().holders.values().find_map(|one| one.upgrade()).unwrap();
            let stream = || Holder::new(ledger.clone(), client.ip(), Some(connection.clone()));
            let _streams: Vec<_> = (0..20).map(|_| stream()).collect();
            let now = connection.arrival.get().unwrap().at + age;

            let rival = has_rival.then(|| Waiting::begin(&cheap));
            ledger.sweep_at(now);
            let mut next = Box::pin(costly.room());
            assert_eq!(poll!(&mut next).is_ready(), is_admitted, "{age:?} {has_rival}");
            assert!(poll!(Box::pin(cheap.room())).is_ready());

            drop(rival);
            ledger.sweep_at(now);
            ledger.swept.notify_waiters();
            assert!(is_admitted || poll!(next).is_ready());
        }
    }
}
