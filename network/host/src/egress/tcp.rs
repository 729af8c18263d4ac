//! The table of pods' TCP connections, which tells a repeated SYN from a new connection.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::{Semaphore, oneshot};

use super::packet::{Flow, Packet};
use super::relay::{Relay, Request};
use super::target::Target;

struct Entry {
    /// That of the SYN.
    sequence: u32,
    /// Closed once the connection has ended. Dropping it ends the handshakes, if they are still under way.
    wanted: oneshot::Sender<()>,
}

pub(super) struct Connections {
    relay: Arc<Relay>,
    /// At most twice `limit`, with those that have ended since the last sweep.
    entries: HashMap<Flow, Entry>,
    limit: usize,
    room: Arc<Semaphore>,
    /// Connections that found no room since the last sweep.
    refused: usize,
}

impl Connections {
    pub fn new(relay: Relay, limit: usize) -> Self {
        let room = Arc::new(Semaphore::new(limit));
        Self { relay: Arc::new(relay), entries: HashMap::new(), limit, room, refused: 0 }
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Begins the connection that a SYN asks for.
    pub fn open(&mut self, syn: &Packet<'_>, target: Target) {
        let (Some(sequence), Some(reset)) = (syn.opening(), syn.reset()) else { return };
        let flow = syn.flow;
        let is_repeated = |entry: &Entry| entry.sequence == sequence && !entry.wanted.is_closed();
        if self.entries.get(&flow).is_some_and(is_repeated) {
            return;
        }
        let Ok(permit) = self.room.clone().try_acquire_owned() else {
            self.refused += 1;
            return self.relay.link.send(&reset);
        };
        if self.entries.len() >= 2 * self.limit {
            self.forget_ended();
        }
        let (wanted, superseded) = oneshot::channel();
        self.entries.insert(flow, Entry { sequence, wanted });
        let request = Request { flow, target, syn: syn.admitted(), reset, quote: syn.quote() };
        let relay = self.relay.clone();
        tokio::spawn(async move {
            relay.serve(request, superseded).await;
            drop(permit);
        });
    }

    fn forget_ended(&mut self) {
        self.entries.retain(|_, entry| !entry.wanted.is_closed());
    }

    /// Forgets connections that have ended. Returns the number of those that were refused since the last call.
    pub fn sweep(&mut self) -> usize {
        self.forget_ended();
        self.relay.listeners.close_idle();
        std::mem::take(&mut self.refused)
    }
}
