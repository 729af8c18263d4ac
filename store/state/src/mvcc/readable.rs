//! The check, before a write is proposed, that the stored values which it needs can be read.
//!
//! Once in the log it is applied whatever happens: a compare with a lost value would stop the member,
//! `ignore_value` would carry the loss to a new revision, and a response that cannot be sent would report
//! an error for a change that was made.

use super::compare::{choose, holds};
use super::range::evaluate;
use super::state::State;
use crate::types::*;

pub fn check_put_values(state: &State, put: &PutRequest) -> Result<(), Damaged> {
    match put.prev_kv || put.ignore_value {
        true => read_all(state.get(&put.key).map(|kv| &**kv)),
        false => Ok(()),
    }
}

pub fn check_delete_values(state: &State, delete: &DeleteRangeRequest) -> Result<(), Damaged> {
    match delete.prev_kv {
        true => read_all(state.live(&delete.range).map(|kv| &**kv)),
        false => Ok(()),
    }
}

pub fn check_txn_values(state: &State, txn: &Txn) -> Result<(), Damaged> {
    check_compares(state, txn)?;
    check_branch(state, txn)
}

/// In both branches, since another write may change the choice.
fn check_compares(state: &State, txn: &Txn) -> Result<(), Damaged> {
    for compare in &txn.compare {
        if matches!(compare.target, CompareTarget::Value(_)) {
            holds(state, compare)?;
        }
    }
    txn.success.iter().chain(&txn.failure).try_for_each(|op| match op {
        RequestOp::Txn(nested) => check_compares(state, nested),
        RequestOp::Range(_) | RequestOp::Put(_) | RequestOp::DeleteRange(_) => Ok(()),
    })
}

/// Only in the branch that is chosen now: the API server's every update reads its key in the other one.
fn check_branch(state: &State, txn: &Txn) -> Result<(), Damaged> {
    choose(state, txn)?.1.iter().try_for_each(|op| match op {
        RequestOp::Put(put) => check_put_values(state, put),
        RequestOp::DeleteRange(delete) => check_delete_values(state, delete),
        RequestOp::Txn(nested) => check_branch(state, nested),
        // The state machine refuses the whole transaction.
        RequestOp::Range(range) if state.check_revision(range.revision).is_err() => Ok(()),
        RequestOp::Range(range) => read_all(&evaluate(state, Header::default(), range)?.kvs),
    })
}

fn read_all<'s>(records: impl IntoIterator<Item = &'s KeyValue>) -> Result<(), Damaged> {
    records.into_iter().try_for_each(|kv| kv.value.read().map(drop))
}
