//! The part of the store that a state has, and its way out of a store and into a new one.

use anyhow::Context;
use serde_json::Value;
use store::{KeyRange, PutRequest, RangeRequest, RequestOp, Store, Txn};

use super::State;
use super::file::Entries;

pub(super) const REGISTRY: &str = "/registry/";
pub(super) const LEASES: &[u8] = b"/registry/leases/";
const EVENTS: &[u8] = b"/registry/events/";
/// The API server's note that it runs.
const SERVERS: &[u8] = b"/registry/masterleases/";
/// Node ports, whose values are the names of their Services.
const ALLOCATIONS: &[u8] = b"/registry/allocations/";
/// etcd's limit of operations in a transaction.
const BATCH_ENTRIES: usize = 128;
/// A batch ends before it would pass this, unless it has a single entry.
const BATCH_BYTES: usize = 1 << 20;

pub(super) fn is_object(key: &[u8]) -> bool {
    !key.starts_with(ALLOCATIONS)
}

/// True for a Lease that somebody holds, and would lose with a reset.
pub(super) fn is_held(key: &[u8], value: &[u8]) -> bool {
    let has_holder =
        |lease: Value| !objects::fields::text(&lease, "spec.holderIdentity").is_empty();
    key.starts_with(LEASES) && serde_json::from_slice(value).is_ok_and(has_holder)
}

/// All entries at one revision.
pub(super) async fn current(store: &dyn Store) -> anyhow::Result<Entries> {
    let request = RangeRequest { range: KeyRange::prefix(REGISTRY), ..RangeRequest::default() };
    let found = store.range(request).await.context("cannot read the store")?.kvs.into_iter();
    let kept = found.filter(|kv| !kv.key.starts_with(SERVERS));
    kept.map(|kv| Ok((kv.key, kv.value.read()?))).collect()
}

/// The entries that last. Events hang on leases of the store, and the holder of a Lease will be gone.
pub(super) async fn lasting(store: &dyn Store) -> anyhow::Result<Entries> {
    let mut entries = current(store).await?;
    entries.retain(|key, value| !key.starts_with(EVENTS) && !is_held(key, value));
    Ok(entries)
}

impl State {
    /// Fills a store that nobody watches yet.
    pub async fn load(&self, store: &dyn Store) -> anyhow::Result<()> {
        let mut entries = self.entries.iter().peekable();
        while entries.peek().is_some() {
            let (mut success, mut bytes) = (Vec::new(), 0);
            while let Some((key, value)) = entries.next_if(|(_, value)| {
                success.is_empty()
                    || success.len() < BATCH_ENTRIES && bytes + value.len() <= BATCH_BYTES
            }) {
                bytes += value.len();
                let (key, value) = (key.clone(), value.clone());
                success.push(RequestOp::Put(PutRequest { key, value, ..PutRequest::default() }));
            }
            let txn = Txn { success, ..Txn::default() };
            store.txn(txn).await.context("cannot load the saved state")?;
        }
        Ok(())
    }
}
