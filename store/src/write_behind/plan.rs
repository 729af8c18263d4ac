//! The difference between two states, as batches of changes of the database. No IO, no clock.
//!
//! New revisions are appended, which is the pattern in which sled does well. Only after a compaction or
//! an installed snapshot are both states walked, since the changes between them may be gone.

use std::cmp::Ordering;
use std::io;
use std::sync::Arc;

use super::engine::LEAF_FANOUT;
use super::layout::*;
use crate::mvcc::State;

/// Approximate memory of a record in sled, beyond its key and content.
const RECORD_BYTES: usize = 128;

/// A key and its new record; `None` removes it.
pub(super) type Op = (Vec<u8>, Option<Vec<u8>>);

/// Takes a change, and the number of unchanged records between it and the change before.
type Emit<'e> = dyn FnMut(Op, usize) -> io::Result<()> + 'e;

/// Cuts the changes from `old` and `strays` to `new` into batches that take about `batch_bytes` of
/// sled's memory. Returns the last one, and passes the others to `commit`.
pub(super) fn batches(
    old: &State,
    strays: Vec<Vec<u8>>,
    new: &State,
    batch_bytes: usize,
    mut commit: impl FnMut(Vec<Op>) -> io::Result<()>,
) -> io::Result<Vec<Op>> {
    let (mut batch, mut bytes) = (Vec::new(), 0);
    let mut emit = |(key, record): Op, unchanged: usize| {
        // A leaf is read and written whole.
        bytes += RECORD_BYTES * (1 + unchanged.min(LEAF_FANOUT));
        bytes += key.len() + record.as_ref().map_or(0, Vec::len);
        batch.push((key, record));
        if bytes < batch_bytes {
            return Ok(());
        }
        bytes = 0;
        commit(std::mem::take(&mut batch))
    };
    strays.into_iter().try_for_each(|key| emit((key, None), 0))?;
    difference(old, new, &mut emit)?;
    Ok(batch)
}

fn difference(old: &State, new: &State, emit: &mut Emit<'_>) -> io::Result<()> {
    // These come first, because they leave the old state readable.
    for (at, changes) in new.changes_from(new.compacted.max(old.revision + 1)) {
        emit((changes_key(at), Some(changes_record(at, changes)?)), 0)?;
    }
    if !only_appends(old, new) {
        merge(
            [old, new].map(|state| state.base().map(|kv| (&kv.key, kv))),
            // After a snapshot was installed, an equal value has another place.
            |old, new| old.mod_revision == new.mod_revision && old.value.is_same(&new.value),
            |key, kv| Ok((base_key(key), kv.map(base_record).transpose()?)),
            emit,
        )?;
        let last = old.revision;
        merge(
            [old, new].map(|state| {
                state.changes_from(state.compacted).take_while(move |(at, _)| *at <= last)
            }),
            |old, new| Arc::ptr_eq(old, new),
            |at, all| Ok((changes_key(at), all.map(|all| changes_record(at, all)).transpose()?)),
            emit,
        )?;
    }
    merge(
        [old, new].map(|state| state.leases()),
        |old, new| (old.ttl, old.remaining_ttl) == (new.ttl, new.remaining_ttl),
        |id, lease| Ok((lease_key(id), lease.map(|it| lease_record(id, it.ttl, it.remaining_ttl)))),
        emit,
    )
}

/// True if `new` has the base and the history of `old`. A state from a snapshot shares no revision.
fn only_appends(old: &State, new: &State) -> bool {
    let [before, after] = [old, new].map(|state| state.changes_from(old.revision).next());
    old.compacted == new.compacted
        && before.zip(after).is_some_and(|((_, before), (_, after))| Arc::ptr_eq(before, after))
}

/// Emits a `change` for each key in which two ordered sequences differ.
fn merge<K: Ord, V, I: Iterator<Item = (K, V)>>(
    old_and_new: [I; 2],
    is_same: impl Fn(&V, &V) -> bool,
    change: impl Fn(K, Option<V>) -> io::Result<Op>,
    emit: &mut Emit<'_>,
) -> io::Result<()> {
    let [mut old, mut new] = old_and_new.map(Iterator::peekable);
    let mut unchanged = 0;
    loop {
        let order = match (old.peek(), new.peek()) {
            (Some((old, _)), Some((new, _))) => old.cmp(new),
            (Some(_), None) => Ordering::Less,
            (None, _) => Ordering::Greater,
        };
        let (before, after) = (old.next_if(|_| order.is_le()), new.next_if(|_| order.is_ge()));
        let op = match (before, after) {
            (None, None) => return Ok(()),
            (Some((_, before)), Some((_, after))) if is_same(&before, &after) => {
                unchanged += 1;
                continue;
            }
            (_, Some((key, after))) => change(key, Some(after)),
            (Some((key, _)), None) => change(key, None),
        };
        emit(op?, std::mem::take(&mut unchanged))?;
    }
}
