//! Limit on the number of updaters: the oldest are folded into one entry.

use std::collections::BTreeMap;

use base::order::Order;

use super::entry::{Entry, Operation};

/// Manager of the entries that old updates are folded into, one for each version.
const ANCIENT: &str = "ancient-changes";

/// Maximum number of updaters with entries of their own, as upstream. Appliers are not counted.
const MAX_UPDATERS: usize = 10;

/// Folds the oldest updaters of each version together until no more than `MAX_UPDATERS` are left.
pub(super) fn fold(entries: &mut Vec<Entry<'_>>) {
    let is_update = |entry: &Entry<'_>| entry.operation == Operation::Update;
    let mut excess = entries.iter().filter(|entry| is_update(entry)).count();
    excess = excess.saturating_sub(MAX_UPDATERS);
    if excess == 0 {
        return;
    }
    entries.order_by_key(|entry| (is_update(entry), entry.time.clone(), entry.identifier()));
    let start = entries.partition_point(|entry| !is_update(entry));
    // Position of the entry of each version that takes up the others.
    let mut oldest: BTreeMap<String, usize> = BTreeMap::new();
    for position in start..entries.len() {
        let version = entries[position].api_version.clone().into_owned();
        let Some(&into) = oldest.get(&version) else {
            oldest.insert(version, position);
            continue;
        };
        let fields = std::mem::take(&mut entries[position].fields);
        let time = entries[position].time.clone();
        let bucket = &mut entries[into];
        bucket.manager = ANCIENT.into();
        bucket.subresource = "".into();
        bucket.fields.unite(fields);
        bucket.time = time; // The later of the two.
        excess -= 1;
        if excess == 0 {
            break;
        }
    }
    unite_equal(entries);
}

/// An entry that is ancient since today may meet one that has long been.
fn unite_equal(entries: &mut Vec<Entry<'_>>) {
    for position in 1..entries.len() {
        let (before, after) = entries.split_at_mut(position);
        if let Some(same) = before.iter_mut().find(|entry| entry.has_owner(&after[0])) {
            same.fields.unite(std::mem::take(&mut after[0].fields));
        }
    }
    entries.retain(|entry| !entry.fields.is_empty());
}
