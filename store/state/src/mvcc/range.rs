//! Evaluation of range requests on one state.

use super::check::check_range;
use super::compare::choose;
use super::counts::Counts;
use super::sort::{is_sorted, sort};
use super::state::State;
use crate::Error;
use crate::types::*;

/// So many keys beyond a page are counted one by one, before [`Counts`] is asked for the whole range.
const SHORT_REST: usize = 256;

/// Answers `request` from `state`. `header` is the template of the response header.
pub fn read_range(
    state: &State,
    header: Header,
    request: &RangeRequest,
) -> Result<RangeResponse, Error> {
    read(state, None, header, request)
}

/// Like [`read_range`] on a member's published state, whose `counts` spare it the keys beyond the limit.
pub fn read_page(
    state: &State,
    counts: &Counts,
    header: Header,
    request: &RangeRequest,
) -> Result<RangeResponse, Error> {
    read(state, Some(counts), header, request)
}

fn read(
    state: &State,
    counts: Option<&Counts>,
    header: Header,
    request: &RangeRequest,
) -> Result<RangeResponse, Error> {
    check_range(request)?;
    state.check_revision(request.revision)?;
    let header = Header { revision: state.revision, ..header };
    Ok(collect(state, counts, request).finish(header)?)
}

/// Answers a transaction that writes nothing in either branch.
pub fn read_only_txn(
    state: &State,
    counts: &Counts,
    header: Header,
    txn: &Txn,
) -> Result<TxnResponse, Error> {
    let header = Header { revision: state.revision, ..header };
    let (succeeded, ops) = choose(state, txn)?;
    let responses = ops
        .iter()
        .map(|op| match op {
            RequestOp::Range(range) => {
                read_page(state, counts, header, range).map(ResponseOp::Range)
            }
            RequestOp::Txn(txn) => read_only_txn(state, counts, header, txn).map(ResponseOp::Txn),
            RequestOp::Put(_) | RequestOp::DeleteRange(_) => {
                unreachable!("the caller checked that the transaction only reads")
            }
        })
        .collect::<Result<_, _>>()?;
    Ok(TxnResponse { header, succeeded, responses })
}

/// Like [`read_range`], without the checks.
///
/// As in etcd, `count` counts every key of the range at that revision whatever the limit and the
/// filters, and a limit applies after filters and after an order that was asked for.
pub(super) fn evaluate(
    state: &State,
    header: Header,
    request: &RangeRequest,
) -> Result<RangeResponse, Damaged> {
    collect(state, None, request).finish(header)
}

fn collect<'a>(state: &State, counts: Option<&Counts>, request: &'a RangeRequest) -> Collector<'a> {
    let historical = request.revision > 0 && request.revision < state.revision;
    let mut collector = Collector::new(request);
    let mut beyond = 0;
    let mut goes_on = |kv: &KeyValue| {
        beyond += usize::from(collector.is_full());
        collector.offer(kv);
        counts.is_none() || beyond <= SHORT_REST
    };
    let is_counted = if historical {
        state.at(&request.range, request.revision).all(goes_on)
    } else {
        state.live(&request.range).all(|kv| goes_on(kv))
    };
    if let Some(counts) = counts.filter(|_| !is_counted) {
        let revision = if historical { request.revision } else { state.revision };
        collector.count = counts.count(state, &request.range, revision);
    }
    collector
}

/// Collects a range's response. Clones only the returned entries where possible.
struct Collector<'a> {
    request: &'a RangeRequest,
    /// Entries to keep while collecting: one more than the limit, to know `more`.
    keep: usize,
    kvs: Vec<KeyValue>,
    count: i64,
}

impl<'a> Collector<'a> {
    fn new(request: &'a RangeRequest) -> Self {
        let keep = match usize::try_from(request.limit) {
            _ if request.count_only => 0,
            Ok(limit) if limit > 0 && !needs_all(request) => limit.saturating_add(1),
            _ => usize::MAX,
        };
        Self { request, keep, kvs: Vec::new(), count: 0 }
    }

    fn is_full(&self) -> bool {
        self.kvs.len() >= self.keep
    }

    fn offer(&mut self, kv: &KeyValue) {
        self.count += 1;
        if self.is_full() || !passes(self.request, kv) {
            return;
        }
        let mut kv = kv.clone();
        if self.request.keys_only && !sorts_by_value(self.request) {
            kv.value = Value::default();
        }
        self.kvs.push(kv);
    }

    fn finish(self, header: Header) -> Result<RangeResponse, Damaged> {
        let Self { request, mut kvs, count, .. } = self;
        if is_sorted(request) {
            sort(&mut kvs, request)?;
        }
        let limit = usize::try_from(request.limit).unwrap_or(0);
        let more = limit > 0 && kvs.len() > limit;
        if more {
            kvs.truncate(limit);
        }
        if request.keys_only && sorts_by_value(request) {
            kvs.iter_mut().for_each(|kv| kv.value = Value::default());
        }
        Ok(RangeResponse { header, kvs, more, count })
    }
}

fn passes(request: &RangeRequest, kv: &KeyValue) -> bool {
    let within =
        |value: i64, min: i64, max: i64| (min == 0 || value >= min) && (max == 0 || value <= max);
    within(kv.mod_revision, request.min_mod_revision, request.max_mod_revision)
        && within(kv.create_revision, request.min_create_revision, request.max_create_revision)
}

/// True if the limit applies only after everything is collected and sorted.
///
/// As in etcd, a sort target without an order sorts only the first keys (one more than the limit);
/// filters also need all keys first.
fn needs_all(request: &RangeRequest) -> bool {
    let filters = request.min_mod_revision != 0
        || request.max_mod_revision != 0
        || request.min_create_revision != 0
        || request.max_create_revision != 0;
    is_sorted(request) && (request.sort_order != SortOrder::None || filters)
}

fn sorts_by_value(request: &RangeRequest) -> bool {
    request.sort_target == SortTarget::Value
}
