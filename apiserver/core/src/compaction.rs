//! Periodic compaction of the store's history, as upstream does it.
//!
//! All apiservers of a cluster share one key whose version counts the rounds. The server that
//! writes the next round compacts to the revision that the previous round recorded; the others only
//! read the new state. So history covers between one and two intervals.
//!
//! A round comes early if history grows faster than the quota or the memory budget allow. None is written
//! once all changes are compacted.
//!
//! A store without space refuses that key too. It is compacted to its newest revision instead, as soon as
//! it refuses a write.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use store_contract::{
    Compare, CompareResult, CompareTarget, KeyRange, PutRequest, RangeRequest, RequestOp,
    ResponseOp, Store, Txn,
};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::cache::Reflector;

/// The shared key, with upstream's name and contents.
pub const KEY: &[u8] = b"compact_rev_key";

/// Time between rounds, as upstream.
pub const INTERVAL: Duration = Duration::from_secs(5 * 60);

/// Least time between rounds that the memory budget calls for: paged lists and watchers that have fallen
/// behind need the history.
const LEAST_INTERVAL: Duration = Duration::from_secs(75);

/// Least time between compactions of a full store, each of which takes a little space in its log.
const FULL_PAUSE: Duration = Duration::from_secs(2);

/// The revision in the shared key's value, to which the store is compacted; 0 for none.
pub fn revision_of(value: &[u8]) -> i64 {
    std::str::from_utf8(value).ok().and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// The shared key as this server last saw it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Round {
    /// Version of the shared key.
    version: i64,
    /// Revision to compact to if this server writes the next round.
    revision: i64,
}

/// Compacts at least once in each `interval`, and when `full` is notified; never if the interval is zero.
pub async fn run(
    store: Arc<dyn Store>,
    reflector: Arc<Reflector>,
    interval: Duration,
    full: Arc<Notify>,
    cancel: CancellationToken,
) {
    if interval.is_zero() {
        return;
    }
    let (mut round, mut emptied) = (Round::default(), 0);
    loop {
        let stepped = tokio::select! {
            () = cancel.cancelled() => return,
            () = full.notified() => Err(store_contract::Error::NoSpace),
            () = next_round(&reflector, interval) => {
                reflector.growth.begin_round();
                // Beyond the reflector, all caches would have to be loaded again.
                let revision = round.revision.min(reflector.revision());
                step(&*store, Round { revision, ..round }).await
            }
        };
        let outcome = match stepped {
            Err(store_contract::Error::NoSpace) => {
                let outcome = drop_history(&*store, emptied).await;
                cancel.run_until_cancelled(tokio::time::sleep(FULL_PAUSE)).await;
                outcome.map(|revision| emptied = revision)
            }
            stepped => stepped.map(|next| round = next),
        };
        if let Err(error) = outcome {
            tracing::warn!(%error, "the store's history was not compacted");
        }
    }
}

/// Waits until a round is due.
async fn next_round(reflector: &Reflector, interval: Duration) {
    let growth = &reflector.growth;
    let by_time = async {
        tokio::time::sleep(interval).await;
        while reflector.compacted() > growth.last_change() {
            tokio::time::sleep(interval).await;
        }
    };
    let by_memory = async {
        tokio::time::sleep(LEAST_INTERVAL).await;
        growth.changes.passed().await;
    };
    tokio::select! {
        () = by_time => {}
        () = by_memory => {}
        () = growth.bytes.passed() => {}
    }
}

/// Compacts to the newest revision, unless that is `emptied` still, and returns it. Needs no space.
async fn drop_history(store: &dyn Store, emptied: i64) -> Result<i64, store_contract::Error> {
    let read = RangeRequest { range: KeyRange::single(KEY), ..RangeRequest::default() };
    let revision = store.range(read).await?.header.revision;
    if revision != emptied {
        compact(store, revision).await?;
        tracing::info!(revision, "the store is full, so its history was dropped");
    }
    Ok(revision)
}

/// Another server may have compacted further already.
async fn compact(store: &dyn Store, revision: i64) -> Result<(), store_contract::Error> {
    match store.compact(revision).await {
        Ok(_) | Err(store_contract::Error::Compacted { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

async fn step(store: &dyn Store, round: Round) -> Result<Round, store_contract::Error> {
    let key = Bytes::from_static(KEY);
    let read = RangeRequest { range: KeyRange::single(key.clone()), ..RangeRequest::default() };
    let put = PutRequest {
        key: key.clone(),
        value: round.revision.to_string().into(),
        ..PutRequest::default()
    };
    let txn = Txn {
        compare: vec![Compare {
            range: KeyRange::single(key),
            result: CompareResult::Equal,
            target: CompareTarget::Version(round.version),
        }],
        success: vec![RequestOp::Put(put)],
        failure: vec![RequestOp::Range(read)],
    };
    let answer = store.txn(txn).await?;
    let revision = answer.header.revision;
    if answer.succeeded {
        if round.revision > 0 {
            compact(store, round.revision).await?;
        }
        return Ok(Round { version: round.version + 1, revision });
    }
    let version = answer
        .responses
        .into_iter()
        .find_map(|response| match response {
            ResponseOp::Range(range) => range.kvs.first().map(|kv| kv.version),
            ResponseOp::Put(_) | ResponseOp::DeleteRange(_) | ResponseOp::Txn(_) => None,
        })
        .unwrap_or(0);
    Ok(Round { version, revision })
}
