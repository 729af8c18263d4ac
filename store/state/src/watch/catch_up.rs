//! Feeds a slow or historical watcher from history until it is synced with the hub.

use std::sync::Weak;

use tokio::sync::mpsc;

use super::hub::{Attach, Hub, item};
use super::index::WatcherId;
use crate::mvcc::State;
use crate::types::*;

/// Revisions read from one published state before the newest one is loaded. Bounds the time that a
/// slow watcher keeps an old state in memory.
const REVISIONS_PER_STATE: usize = 256;

pub(super) struct CatchUp {
    pub(super) hub: Weak<Hub>,
    pub(super) id: WatcherId,
    pub(super) range: KeyRange,
    /// First revision not sent yet.
    pub(super) next: i64,
    pub(super) sender: mpsc::Sender<WatchItem>,
}

enum Step {
    Send(Vec<WatchItem>),
    Compacted(i64),
    Done,
}

impl CatchUp {
    /// Queues the first revisions at once, so that the receiver finds them together, and leaves the
    /// rest to a task.
    pub(super) fn start(mut self, state: &State) {
        if self.next >= state.compacted {
            for (revision, changes) in state.changes_from(self.next).take(REVISIONS_PER_STATE) {
                let item = item(&self.range, revision, changes);
                if item.is_some_and(|item| self.sender.try_send(item).is_err()) {
                    break;
                }
                self.next = revision + 1;
            }
        }
        base::task::spawn(self.run());
    }

    /// Runs until the watcher is synced or dropped, or its next revision is compacted.
    pub(super) async fn run(mut self) {
        loop {
            let items = match self.step() {
                Step::Done => return,
                Step::Compacted(compact_revision) => {
                    // The receiver may be dropped already.
                    let _ = self.sender.send(WatchItem::Compacted { compact_revision }).await;
                    if let Some(hub) = self.hub.upgrade() {
                        hub.end(self.id);
                    }
                    return;
                }
                Step::Send(items) => items,
            };
            for item in items {
                if self.sender.send(item).await.is_err() {
                    if let Some(hub) = self.hub.upgrade() {
                        hub.end(self.id);
                    }
                    return;
                }
            }
        }
    }

    /// Reads the next items. Holds neither lock nor state when it returns.
    fn step(&mut self) -> Step {
        let Some(hub) = self.hub.upgrade() else { return Step::Done };
        let state = hub.state();
        if failpoint!(EventsLostToCompaction) {
            self.next = self.next.max(state.compacted);
        }
        if self.next < state.compacted {
            return Step::Compacted(state.compacted);
        }
        let mut items = Vec::new();
        let mut seen = 0;
        for (revision, changes) in state.changes_from(self.next).take(REVISIONS_PER_STATE) {
            items.extend(item(&self.range, revision, changes));
            self.next = revision + 1;
            seen += 1;
        }
        if seen < REVISIONS_PER_STATE {
            self.next = self.next.max(state.revision + 1);
        }
        if !items.is_empty() || seen == REVISIONS_PER_STATE {
            return Step::Send(items);
        }
        match hub.try_attach(self.id, self.next) {
            Attach::Done => Step::Done,
            Attach::Progress(revision) => Step::Send(vec![WatchItem::Progress { revision }]),
            // A state is published before the hub is notified, so the next step reads more.
            Attach::Behind => Step::Send(Vec::new()),
        }
    }
}
