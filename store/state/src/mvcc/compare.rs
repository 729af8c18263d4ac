//! Evaluation of transaction compares.

use super::state::State;
use crate::types::*;

/// The branch of `txn` that the state selects.
pub(super) fn choose<'a>(state: &State, txn: &'a Txn) -> Result<(bool, &'a [RequestOp]), Damaged> {
    for compare in &txn.compare {
        if !holds(state, compare)? {
            return Ok((false, &txn.failure));
        }
    }
    Ok((true, &txn.success))
}

/// The branches that `txn` and the transactions nested in its chosen branch take, in the order in
/// which they are reached. Every compare is evaluated before any operation, as in etcd.
pub(super) fn path(state: &State, txn: &Txn, taken: &mut Vec<bool>) -> Result<(), Damaged> {
    let (succeeded, ops) = choose(state, txn)?;
    taken.push(succeeded);
    for op in ops {
        if let RequestOp::Txn(nested) = op {
            path(state, nested, taken)?;
        }
    }
    Ok(())
}

/// True if `compare` holds for its key, or for every key of its range.
///
/// On a missing key a value comparison is false, any other compares with 0.
pub(super) fn holds(state: &State, compare: &Compare) -> Result<bool, Damaged> {
    let mut found = false;
    for kv in state.live(&compare.range) {
        found = true;
        if !holds_for(compare, kv)? {
            return Ok(false);
        }
    }
    let compares_value = matches!(compare.target, CompareTarget::Value(_));
    Ok(found || (!compares_value && holds_for(compare, &KeyValue::default())?))
}

fn holds_for(compare: &Compare, kv: &KeyValue) -> Result<bool, Damaged> {
    let ordering = match &compare.target {
        CompareTarget::Version(version) => kv.version.cmp(version),
        CompareTarget::CreateRevision(revision) => kv.create_revision.cmp(revision),
        CompareTarget::ModRevision(revision) => kv.mod_revision.cmp(revision),
        CompareTarget::Value(value) => kv.value.read()?.cmp(value),
        CompareTarget::Lease(lease) => kv.lease.cmp(lease),
    };
    Ok(match compare.result {
        CompareResult::Equal => ordering.is_eq(),
        CompareResult::NotEqual => ordering.is_ne(),
        CompareResult::Greater => ordering.is_gt(),
        CompareResult::Less => ordering.is_lt(),
    })
}
