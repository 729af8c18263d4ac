//! Values that the first key has not written: they are rewritten if another key reads them, and keep the
//! server from starting if none does.

use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use store::{
    Compare, CompareResult, CompareTarget, KeyRange, KeyValue, PutRequest, RangeRequest, RequestOp,
    Store, Txn,
};

use super::Encrypted;
use super::keys::{Keys, MARK};
use crate::registry::Registry;

/// Values that are read, and rewritten, at a time.
const PAGE: i64 = 64;
/// Interval of retries, and of checks of a file that is reloaded.
const CHECK_EVERY: Duration = Duration::from_secs(10);

/// A key in the store whose value no provider reads, and the provider that wrote it. A server that went
/// on would show the object as missing.
pub async fn find_undecryptable(registry: &Registry) -> Option<(String, String)> {
    for key in registry
        .reflector
        .caches()
        .values()
        .flat_map(|cache| cache.unreadable())
        .collect::<Vec<_>>()
    {
        if let Ok(Some(kv)) = registry.storage.get(&key).await
            && let Some(rest) = String::from_utf8_lossy(&kv.value).strip_prefix(MARK)
        {
            let provider: Vec<&str> = rest.split(':').take(3).collect();
            return Some((String::from_utf8_lossy(&key).into_owned(), provider.join(":")));
        }
    }
    None
}

impl Encrypted {
    /// Rewrites at the start, and after each change of the keys.
    pub async fn keep_current(self) {
        let mut done: Option<Arc<Keys>> = None;
        loop {
            let keys = self.encryption.keys();
            if !done.as_ref().is_some_and(|done| Arc::ptr_eq(done, &keys)) {
                match self.rewrite(&keys).await {
                    Ok(rewritten) => {
                        tracing::info!(
                            rewritten,
                            "all objects are stored with their first encryption provider"
                        );
                        done = Some(keys);
                    }
                    Err(error) => tracing::warn!(%error, "objects with a former key remain"),
                }
            }
            if done.is_some() && !self.encryption.reloads {
                return;
            }
            tokio::time::sleep(CHECK_EVERY).await;
        }
    }

    async fn rewrite(&self, keys: &Keys) -> Result<usize, RewriteError> {
        let mut rewritten = 0;
        for (prefixes, _) in &keys.0 {
            for prefix in prefixes {
                rewritten += self.rewrite_range(keys, KeyRange::prefix(prefix.clone())).await?;
            }
        }
        Ok(rewritten)
    }

    async fn rewrite_range(&self, keys: &Keys, mut range: KeyRange) -> Result<usize, RewriteError> {
        let mut rewritten = 0;
        loop {
            let request =
                RangeRequest { range: range.clone(), limit: PAGE, ..RangeRequest::default() };
            let page = self.store.range(request).await?;
            let mut writes = Vec::new();
            for kv in &page.kvs {
                writes.extend(self.plan(keys, kv)?.map(|txn| self.txn(txn)));
            }
            rewritten += try_join_all(writes).await?.len();
            match page.kvs.last() {
                Some(last) if page.more => range.key = [&last.key[..], b"\0"].concat().into(),
                _ => return Ok(rewritten),
            }
        }
    }

    /// The write of a value with a former key. If it has changed meanwhile, it has the new key.
    fn plan(&self, keys: &Keys, kv: &KeyValue) -> Result<Option<Txn>, RewriteError> {
        let place = self.encryption.place(&kv.key);
        let (position, value) = (keys.providers(&kv.key).enumerate())
            .find_map(|(position, provider)| Some((position, provider.open(&place, &kv.value)?)))
            .ok_or_else(|| RewriteError::NoKey(String::from_utf8_lossy(&kv.key).into_owned()))?;
        let unchanged = Compare {
            range: KeyRange::single(kv.key.clone()),
            result: CompareResult::Equal,
            target: CompareTarget::ModRevision(kv.mod_revision),
        };
        let put =
            PutRequest { key: kv.key.clone(), value, lease: kv.lease, ..PutRequest::default() };
        let txn = Txn {
            compare: vec![unchanged],
            success: vec![RequestOp::Put(put)],
            failure: Vec::new(),
        };
        Ok((position > 0).then_some(txn))
    }
}

#[derive(Debug, thiserror::Error)]
enum RewriteError {
    #[error(transparent)]
    Store(#[from] store::Error),
    #[error("no provider reads {0}; put its key back into the configuration")]
    NoKey(String),
}
