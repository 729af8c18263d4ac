//! The order of a range's keys.

use base::order::Order;

use crate::types::*;

/// False for the order of keys, which the maps have already.
pub(super) fn is_sorted(request: &RangeRequest) -> bool {
    request.sort_target != SortTarget::Key || request.sort_order == SortOrder::Descend
}

/// Sorts stably. As in etcd, an order by value has all values in memory meanwhile.
pub(super) fn sort(kvs: &mut Vec<KeyValue>, request: &RangeRequest) -> Result<(), Damaged> {
    let directed = |ordering: std::cmp::Ordering| match request.sort_order {
        SortOrder::None | SortOrder::Ascend => ordering,
        SortOrder::Descend => ordering.reverse(),
    };
    let number: fn(&KeyValue) -> i64 = match request.sort_target {
        SortTarget::Version => |kv| kv.version,
        SortTarget::CreateRevision => |kv| kv.create_revision,
        SortTarget::ModRevision => |kv| kv.mod_revision,
        SortTarget::Key => {
            kvs.sort_by(|a, b| directed(a.key.cmp(&b.key)));
            return Ok(());
        }
        SortTarget::Value => {
            let read = kvs.drain(..).map(|kv| kv.value.read().map(|value| (value, kv)));
            let mut read = read.collect::<Result<Vec<_>, _>>()?;
            read.order_by(|(a, _), (b, _)| directed(a.cmp(b)));
            kvs.extend(read.into_iter().map(|(_, kv)| kv));
            return Ok(());
        }
    };
    kvs.sort_by(|a, b| directed(number(a).cmp(&number(b))));
    Ok(())
}
