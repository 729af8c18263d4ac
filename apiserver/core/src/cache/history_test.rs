//! A store that has only a history, for tests that choose their revisions and must not wait.

use std::sync::Mutex;

use async_trait::async_trait;
use store_contract::*;
use tokio::sync::mpsc;

/// More than any test writes.
const MAX_REVISIONS: usize = 1000;

#[derive(Default)]
pub(super) struct History(Mutex<State>);

#[derive(Default)]
struct State {
    revisions: Vec<(i64, Vec<Event>)>,
    compacted: i64,
    watchers: Vec<mpsc::Sender<WatchItem>>,
}

impl History {
    pub fn add(&self, revision: i64, events: Vec<Event>) {
        let mut state = self.0.lock().unwrap();
        for watcher in state.watchers.iter().filter(|watcher| !watcher.is_closed()) {
            let item = WatchItem::Events { revision, events: events.clone().into() };
            watcher.try_send(item).unwrap();
        }
        state.revisions.push((revision, events));
    }

    /// As in etcd, the revision itself loses the values that it has replaced.
    pub fn forget_before(&self, revision: i64) {
        let mut state = self.0.lock().unwrap();
        state.compacted = state.compacted.max(revision);
        for (_, events) in state.revisions.iter_mut().filter(|(at, _)| *at == revision) {
            events.iter_mut().for_each(|event| event.prev_kv = None);
        }
    }

    /// Number of watches that were ever opened.
    pub fn watches(&self) -> usize {
        self.0.lock().unwrap().watchers.len()
    }
}

#[async_trait]
impl Store for History {
    async fn watch(&self, request: WatchRequest) -> Result<Watcher, Error> {
        let (sender, items) = mpsc::channel(MAX_REVISIONS);
        let mut state = self.0.lock().unwrap();
        if request.start_revision < state.compacted {
            sender.try_send(WatchItem::Compacted { compact_revision: state.compacted }).unwrap();
        }
        for (at, events) in state.revisions.iter().filter(|(at, _)| *at >= request.start_revision) {
            let item = WatchItem::Events { revision: *at, events: events.clone().into() };
            sender.try_send(item).unwrap();
        }
        state.watchers.push(sender);
        Ok(Watcher::new(0, items))
    }

    async fn range(&self, _: RangeRequest) -> Result<RangeResponse, Error> {
        Err(Error::Stopped)
    }

    async fn txn(&self, _: Txn) -> Result<TxnResponse, Error> {
        Err(Error::Stopped)
    }

    async fn put(&self, _: PutRequest) -> Result<PutResponse, Error> {
        Err(Error::Stopped)
    }

    async fn delete_range(&self, _: DeleteRangeRequest) -> Result<DeleteRangeResponse, Error> {
        Err(Error::Stopped)
    }

    async fn compact(&self, _: i64) -> Result<Header, Error> {
        Err(Error::Stopped)
    }

    async fn lease_grant(&self, _: i64, _: i64) -> Result<LeaseGranted, Error> {
        Err(Error::Stopped)
    }

    async fn lease_revoke(&self, _: i64) -> Result<Header, Error> {
        Err(Error::Stopped)
    }

    async fn lease_keep_alive(&self, _: i64) -> Result<LeaseGranted, Error> {
        Err(Error::Stopped)
    }

    async fn lease_time_to_live(&self, _: i64, _: bool) -> Result<LeaseStatus, Error> {
        Err(Error::Stopped)
    }

    async fn leases(&self) -> Result<Vec<i64>, Error> {
        Err(Error::Stopped)
    }

    async fn members(&self) -> Result<Vec<Member>, Error> {
        Err(Error::Stopped)
    }

    async fn status(&self) -> Result<Status, Error> {
        Err(Error::Stopped)
    }

    fn current_revision(&self) -> i64 {
        0
    }
}
