//! Application of one command to the state.
//!
//! A batch changes the state at once and remembers what it changed; [`Batch::finish`] gives the
//! changes one revision. Everything that may be refused is checked before the first change, so a
//! batch never has to be undone.

use std::sync::Arc;

use bytes::Bytes;

use crate::values::Keeper;

use super::machine::seal;
use super::range::evaluate;
use super::state::{Change, Changes, Lease, Side, State, value_before};
use crate::Error;
use crate::types::*;

pub(super) struct Batch<'a> {
    state: &'a mut State,
    keeper: &'a mut Keeper,
    /// Template of headers, with the revision before the batch.
    header: Header,
    changes: Vec<Change>,
}

impl<'a> Batch<'a> {
    pub(super) fn new(state: &'a mut State, keeper: &'a mut Keeper, header: Header) -> Self {
        Self { state, keeper, header, changes: Vec::new() }
    }

    pub(super) fn state(&self) -> &State {
        self.state
    }

    /// A header with the revision as this batch has left it so far.
    pub(super) fn header(&self) -> Header {
        let changed = i64::from(!self.changes.is_empty());
        Header { revision: self.header.revision + changed, ..self.header }
    }

    /// The revision that this batch's changes get.
    fn next_revision(&self) -> i64 {
        self.header.revision + 1
    }

    /// Closes the batch: a batch without changes consumes no revision.
    pub(super) fn finish(self) -> Option<Arc<Changes>> {
        let revision = self.next_revision();
        let changes = seal(self.changes)?;
        self.state.revision = revision;
        self.state.remember(revision, Arc::clone(&changes));
        Some(changes)
    }

    /// Checks everything that could refuse the branches of `path`.
    pub(super) fn check_branch(
        &self,
        txn: &Txn,
        path: &mut impl Iterator<Item = bool>,
    ) -> Result<(), Error> {
        for op in branch(txn, path).1 {
            match op {
                RequestOp::Range(request) => self.state.check_revision(request.revision)?,
                RequestOp::Put(request) => self.check_put(request)?,
                RequestOp::DeleteRange(_) => {}
                RequestOp::Txn(nested) => self.check_branch(nested, path)?,
            }
        }
        Ok(())
    }

    fn check_put(&self, request: &PutRequest) -> Result<(), Error> {
        let keeps_something = request.ignore_value || request.ignore_lease;
        if keeps_something && self.state.get(&request.key).is_none() {
            return Err(Error::KeyNotFound);
        }
        self.check_lease(request)
    }

    fn check_lease(&self, request: &PutRequest) -> Result<(), Error> {
        match request.lease != 0 && self.state.lease(request.lease).is_none() {
            true => Err(Error::LeaseNotFound),
            false => Ok(()),
        }
    }

    /// Runs the branches of `path`. `before` is the state without this batch, if a range names a revision.
    /// Only the response can fail: every write is applied.
    pub(super) fn txn(
        &mut self,
        before: Option<&State>,
        txn: &Txn,
        path: &mut impl Iterator<Item = bool>,
    ) -> Result<TxnResponse, Damaged> {
        let (succeeded, ops) = branch(txn, path);
        let (mut responses, mut outcome) = (Vec::with_capacity(ops.len()), Ok(()));
        for op in ops {
            let response = match op {
                RequestOp::Range(request) => self.range(before, request).map(ResponseOp::Range),
                RequestOp::Put(request) => Ok(ResponseOp::Put(self.put_checked(request.clone()))),
                RequestOp::DeleteRange(request) => {
                    Ok(ResponseOp::DeleteRange(self.delete_range(request)))
                }
                RequestOp::Txn(nested) => self.txn(before, nested, path).map(ResponseOp::Txn),
            };
            outcome = outcome.and(response.map(|response| responses.push(response)));
        }
        outcome.map(|()| TxnResponse { header: self.header(), succeeded, responses })
    }

    fn range(
        &self,
        before: Option<&State>,
        request: &RangeRequest,
    ) -> Result<RangeResponse, Damaged> {
        let state = before.filter(|_| request.revision > 0).unwrap_or(&*self.state);
        evaluate(state, self.header(), request)
    }

    pub(super) fn put(&mut self, request: PutRequest) -> Result<PutResponse, Error> {
        // As in etcd, a missing lease is named first here, and last in a transaction.
        self.check_lease(&request)?;
        self.check_put(&request)?;
        Ok(self.put_checked(request))
    }

    fn put_checked(&mut self, request: PutRequest) -> PutResponse {
        let wants_previous = request.prev_kv;
        let change = self.replace(request);
        let prev_kv = change.event.prev_kv.as_deref().filter(|_| wants_previous).cloned();
        self.changes.push(change);
        PutResponse { header: self.header(), prev_kv }
    }

    fn replace(&mut self, request: PutRequest) -> Change {
        let revision = self.next_revision();
        let previous = self.state.get(&request.key).cloned();
        let previous_revision = match &previous {
            Some(kv) => kv.mod_revision,
            None => self.state.dead.remove(&request.key).unwrap_or(0),
        };
        let (create_revision, version, old_lease) = match &previous {
            Some(kv) => (kv.create_revision, kv.version + 1, kv.lease),
            None => (revision, 1, 0),
        };
        let kv = KeyValue {
            value: match &previous {
                Some(kv) if request.ignore_value => kv.value.clone(),
                _ => self.keeper.keep(request.value),
            },
            lease: if request.ignore_lease { old_lease } else { request.lease },
            // One allocation for all versions of a key. The request's would pin the whole command.
            key: match &previous {
                Some(kv) => kv.key.clone(),
                None => Bytes::copy_from_slice(&request.key),
            },
            create_revision,
            mod_revision: revision,
            version: version + i64::from(failpoint!(ApplyByChance) && rand::random::<u8>() < 8),
        };
        let kv = Arc::new(kv);
        self.move_lease(&kv.key, old_lease, kv.lease);
        self.state.replace_live(Arc::clone(&kv));
        let event = Event { event_type: EventType::Put, kv, prev_kv: previous };
        Change { event, previous_revision }
    }

    pub(super) fn delete_range(&mut self, request: &DeleteRangeRequest) -> DeleteRangeResponse {
        let found: Vec<Arc<KeyValue>> = self.state.live(&request.range).cloned().collect();
        for kv in &found {
            self.move_lease(&kv.key, kv.lease, 0);
            self.delete(&kv.key);
        }
        DeleteRangeResponse {
            header: self.header(),
            deleted: found.len() as i64,
            prev_kvs: if request.prev_kv {
                found.iter().map(|kv| KeyValue::clone(kv)).collect()
            } else {
                Vec::new()
            },
        }
    }

    /// Deletes a live key. The caller updates its lease.
    pub(super) fn delete(&mut self, key: &Bytes) {
        let revision = self.next_revision();
        let Some(previous) = self.state.remove_live(key) else { return };
        self.state.dead.insert(previous.key.clone(), revision);
        let key = previous.key.clone();
        let kv = KeyValue { key, mod_revision: revision, ..KeyValue::default() };
        let kv = Arc::new(kv);
        let previous_revision = previous.mod_revision;
        let prev_kv = value_before(revision, Some(previous), &self.changes);
        let event = Event { event_type: EventType::Delete, kv, prev_kv };
        self.changes.push(Change { event, previous_revision });
    }

    pub(super) fn compact(&mut self, revision: i64) -> Result<Header, Error> {
        self.state.compact(revision)?;
        Ok(self.header())
    }

    pub(super) fn side_mut(&mut self) -> &mut Side {
        Arc::make_mut(&mut self.state.side)
    }

    pub(super) fn insert_lease(&mut self, id: i64, lease: Lease) {
        self.state.leases.insert(id, Arc::new(lease));
    }

    pub(super) fn note_remaining(&mut self, id: i64, remaining_ttl: i64) {
        if let Some(lease) = self.state.leases.get_mut(&id) {
            Arc::make_mut(lease).remaining_ttl = remaining_ttl.clamp(0, lease.ttl);
        }
    }

    pub(super) fn remove_lease(&mut self, id: i64) -> Option<Arc<Lease>> {
        self.state.leases.remove(&id)
    }

    fn move_lease(&mut self, key: &Bytes, from: i64, to: i64) {
        if from == to {
            return;
        }
        self.state.detach(key, from);
        self.state.attach(key, to);
    }
}

impl State {
    pub(super) fn replace_live(&mut self, kv: Arc<KeyValue>) {
        self.live_bytes += (kv.key.len() + kv.value.len()) as u64;
        if let Some(old) = self.live.insert(kv.key.clone(), kv) {
            self.live_bytes -= (old.key.len() + old.value.len()) as u64;
        }
    }

    /// Adds a revision's changes to history.
    pub(super) fn remember(&mut self, revision: i64, changes: Arc<Changes>) {
        self.superseded_bytes += changes.superseded_bytes();
        self.added_bytes += changes.added_bytes();
        self.history.insert(revision, changes);
    }

    pub(super) fn remove_live(&mut self, key: &[u8]) -> Option<Arc<KeyValue>> {
        let old = self.live.remove(key)?;
        self.live_bytes -= (old.key.len() + old.value.len()) as u64;
        Some(old)
    }

    pub(super) fn attach(&mut self, key: &Bytes, lease: i64) {
        if let Some(lease) = self.leases.get_mut(&lease) {
            Arc::make_mut(lease).keys.insert(key.clone());
        }
    }

    fn detach(&mut self, key: &Bytes, lease: i64) {
        if let Some(lease) = self.leases.get_mut(&lease) {
            Arc::make_mut(lease).keys.remove(key);
        }
    }
}

/// The branch that the next element of `path` names.
fn branch<'t>(txn: &'t Txn, path: &mut impl Iterator<Item = bool>) -> (bool, &'t [RequestOp]) {
    let succeeded = path.next().expect("the path names a branch for every transaction on it");
    (succeeded, if succeeded { &txn.success } else { &txn.failure })
}
