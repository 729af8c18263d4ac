//! The difference between two states, as changes of the database. No engine, no clock.
//!
//! Both states are walked in the order of their records. That reads no value, and holds for any two
//! states of a member, whatever compactions and snapshots lie between them.

use std::cmp::Ordering;
use std::io;
use std::sync::Arc;

use super::engine::Op;
use super::layout::*;
use crate::mvcc::State;
use crate::values::Values;

/// Takes a change, and the number of unchanged records between it and the change before.
pub(super) type Emit<'e> = dyn FnMut(Op, usize) -> io::Result<()> + 'e;

/// Emits the changes that turn the records of `old` into those of `new`, and counts the latter.
pub(super) fn difference(
    old: &State,
    new: &State,
    values: &Values,
    emit: &mut Emit<'_>,
) -> io::Result<u64> {
    let base = merge(
        [old, new].map(|state| state.base().map(|kv| (&kv.key, kv))),
        // After a snapshot was installed, an equal value has another place.
        |old, new| old.mod_revision == new.mod_revision && old.value.as_ptr() == new.value.as_ptr(),
        |key, kv| op(base_key(key), kv.map(|kv| base_record(kv, values))),
        emit,
    )?;
    let changes = merge(
        [old, new].map(|state| state.changes_from(state.compacted.max(0))),
        |old, new| Arc::ptr_eq(old, new),
        |at, changes| op(changes_key(*at), changes.map(|all| changes_record(*at, all, values))),
        emit,
    )?;
    let leases = merge(
        [old, new].map(|state| state.leases()),
        |old, new| (old.ttl, old.remaining_ttl) == (new.ttl, new.remaining_ttl),
        |id, lease| {
            op(lease_key(*id), lease.map(|lease| lease_record(*id, lease.ttl, lease.remaining_ttl)))
        },
        emit,
    )?;
    Ok(base + changes + leases)
}

fn op(key: Vec<u8>, record: Option<Vec<u8>>) -> Op {
    match record {
        Some(record) => Op::Put(key, record),
        None => Op::Remove(key),
    }
}

/// Emits a `change` for each key in which two ordered sequences differ. Returns the new one's length.
fn merge<K: Ord, V, I: Iterator<Item = (K, V)>>(
    old_and_new: [I; 2],
    is_same: impl Fn(&V, &V) -> bool,
    change: impl Fn(&K, Option<&V>) -> Op,
    emit: &mut Emit<'_>,
) -> io::Result<u64> {
    let [mut old, mut new] = old_and_new.map(Iterator::peekable);
    let (mut count, mut unchanged) = (0, 0);
    loop {
        let order = match (old.peek(), new.peek()) {
            (Some((old, _)), Some((new, _))) => old.cmp(new),
            (Some(_), None) => Ordering::Less,
            (None, _) => Ordering::Greater,
        };
        let (before, after) = (old.next_if(|_| order.is_le()), new.next_if(|_| order.is_ge()));
        count += u64::from(after.is_some());
        let op = match (before, after) {
            (None, None) => return Ok(count),
            (Some((_, before)), Some((_, after))) if is_same(&before, &after) => {
                unchanged += 1;
                continue;
            }
            (_, Some((key, after))) => change(&key, Some(&after)),
            (Some((key, _)), None) => change(&key, None),
        };
        emit(op, std::mem::take(&mut unchanged))?;
    }
}
