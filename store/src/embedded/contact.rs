//! Last contact with the leader, and the end of its append stream.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::raft::types::Vote;

/// Time of the last accepted append, and ends of append streams.
#[derive(Debug, Default)]
pub(crate) struct Contact {
    last_append: Mutex<Option<(u64, Instant)>>,
    /// The member whose append stream ended last. Running leaders also end streams now and then.
    ended: watch::Sender<Option<u64>>,
    /// The vote of the last leader that has shown another history.
    refused: Mutex<Option<Vote>>,
}

/// Guard of an append stream: reports its end when dropped.
pub(crate) struct AppendStreamGuard {
    contact: Arc<Contact>,
    from: u64,
}

impl Contact {
    /// Registers an append stream from member `from`.
    pub fn register_stream(self: &Arc<Self>, from: u64) -> AppendStreamGuard {
        AppendStreamGuard { contact: Arc::clone(self), from }
    }

    pub(super) fn time_since_append(&self, leader: u64) -> Option<Duration> {
        self.last_append(leader).map(|at| at.elapsed())
    }

    /// Time of the last append from `leader`.
    pub(super) fn last_append(&self, leader: u64) -> Option<Instant> {
        let last_append = *self.last_append.lock().expect("no code panics while it holds this");
        last_append.filter(|(from, _)| *from == leader).map(|(_, at)| at)
    }

    /// Refuses the leader of `vote` from now on. Returns false if it was refused already.
    pub fn refuse(&self, vote: Vote) -> bool {
        self.refused.lock().expect("no code panics while it holds this").replace(vote) != Some(vote)
    }

    pub fn is_refused(&self, vote: &Vote) -> bool {
        *self.refused.lock().expect("no code panics while it holds this") == Some(*vote)
    }

    /// Notifications of ended append streams.
    pub(super) fn stream_ends(&self) -> watch::Receiver<Option<u64>> {
        self.ended.subscribe()
    }
}

impl AppendStreamGuard {
    /// Records that this member accepted an append.
    pub fn record_append(&self) {
        *self.contact.last_append.lock().expect("no code panics while it holds this") =
            Some((self.from, Instant::now()));
    }
}

impl Drop for AppendStreamGuard {
    fn drop(&mut self) {
        self.contact.ended.send_replace(Some(self.from));
    }
}
