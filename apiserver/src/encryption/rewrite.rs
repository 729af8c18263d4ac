//! Values that the first key has not written: they are rewritten if another key reads them, and keep the
//! server from starting if none does.
//!
//! The former values stay in the store's history and files. [`REWRITE_KEY`] tells the store's owner when they
//! can be erased. It is set before the first write too, so that a crash after the last one is not forgotten.

use apiserver_core::cache::{DamagedObject, read_value};
use apiserver_core::encryption::{MARK, REWRITE_BEGUN, REWRITE_DONE, REWRITE_KEY, is_encrypted};
use apiserver_core::journal::{Editor, Journal, Record, Search};
use apiserver_core::registry::Registry;
use async_trait::async_trait;
use bytes::Bytes;
use futures::future::try_join_all;
use store_contract::{
    Compare, KeyRange, KeyValue, PutRequest, RangeRequest, RequestOp, Store, Txn,
};

use super::Encrypted;
use super::keys::{Keys, Provider};
use super::kms;
use super::pages::Pages;
use super::table::Refusal;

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
            && let Ok(value) = kv.value.read()
            && let Some(rest) = String::from_utf8_lossy(&value).strip_prefix(MARK)
        {
            let provider: Vec<&str> = rest.split(':').take(3).collect();
            return Some((String::from_utf8_lossy(&key).into_owned(), provider.join(":")));
        }
    }
    None
}

impl Encrypted {
    /// Returns the number of values that had a former key.
    pub(super) async fn rewrite(
        &self,
        keys: &Keys,
        journal: &Journal,
    ) -> Result<usize, ChangeError> {
        let mut rewritten = 0;
        let prefixes: Vec<String> = keys.prefixes().cloned().collect();
        for prefix in prefixes {
            rewritten += self.rewrite_prefix(keys, prefix).await?;
        }
        rewritten += journal
            .rewrite(&Search::all(), &mut Resealer { layer: self, keys, has_begun: false })
            .await?;
        // The key is missing at the first start with encryption, when deleted objects are still in clear.
        let read = RangeRequest { range: KeyRange::single(REWRITE_KEY), ..RangeRequest::default() };
        let progress = self.store.range(read).await?.kvs.first().map(read_value).transpose()?;
        let is_done = progress.is_some_and(|progress| progress == REWRITE_DONE);
        if rewritten > 0 || !is_done {
            self.note_progress(REWRITE_DONE).await?;
        }
        Ok(rewritten)
    }

    async fn note_progress(&self, progress: &'static str) -> Result<(), ChangeError> {
        Ok(note(&*self.store, progress).await?)
    }

    async fn rewrite_prefix(&self, keys: &Keys, prefix: String) -> Result<usize, ChangeError> {
        let mut rewritten = 0;
        let mut pages = Pages::new(&*self.store, prefix);
        while let Some(page) = pages.next().await? {
            let mut writes = Vec::new();
            for kv in &page {
                writes.extend(self.plan(keys, kv).await?.map(|txn| self.txn(txn)));
            }
            if rewritten == 0 && !writes.is_empty() {
                self.note_progress(REWRITE_BEGUN).await?;
            }
            rewritten += try_join_all(writes).await?.len();
        }
        Ok(rewritten)
    }

    /// The write of a value with a former key. If it has changed meanwhile, it has the new key.
    async fn plan(&self, keys: &Keys, kv: &KeyValue) -> Result<Option<Txn>, ChangeError> {
        if keys.providers(&kv.key).next().is_none() {
            return Ok(None);
        }
        let (place, stored) = (self.encryption.place(&kv.key), read_value(kv)?);
        let (position, value) = keys
            .open(&kv.key, &place, &stored)
            .await?
            .ok_or_else(|| ChangeError::NoKey(String::from_utf8_lossy(&kv.key).into_owned()))?;
        let put =
            PutRequest { key: kv.key.clone(), value, lease: kv.lease, ..PutRequest::default() };
        let txn = Txn {
            compare: vec![Compare::unchanged(kv)],
            success: vec![RequestOp::Put(put)],
            failure: Vec::new(),
        };
        Ok(is_outdated(keys, &kv.key, position, &stored).then_some(txn))
    }
}

/// True if a value that the provider at `position` reads is not as the first would write it.
fn is_outdated(keys: &Keys, key: &[u8], position: usize, stored: &Bytes) -> bool {
    let kms = keys.providers(key).next().and_then(Provider::kms);
    position > 0 || kms.is_some_and(|kms| kms.is_stale(stored))
}

async fn note(store: &dyn Store, progress: &'static str) -> Result<(), store_contract::Error> {
    let put =
        PutRequest { key: REWRITE_KEY.into(), value: progress.into(), ..PutRequest::default() };
    store.put(put).await.map(drop)
}

/// Gives the journal's former values the first key. One that no key opens stays, for that key may come back.
struct Resealer<'a> {
    layer: &'a Encrypted,
    keys: &'a Keys,
    has_begun: bool,
}

#[async_trait]
impl Editor for Resealer<'_> {
    async fn edit(&mut self, record: &Record) -> Result<Option<Bytes>, store_contract::Error> {
        let (Record { key, former, .. }, encryption) = (record, &self.layer.encryption);
        if self.keys.providers(key).next().is_none() {
            return Ok(None);
        }
        let plain = match self.keys.open(key, &encryption.place(key), former).await? {
            Some((position, plain)) if is_outdated(self.keys, key, position, former) => plain,
            // From before the encryption, and the configuration has no `identity`.
            None if !is_encrypted(former) => former.clone(),
            Some(_) | None => return Ok(None),
        };
        if !std::mem::replace(&mut self.has_begun, true) {
            note(&*self.layer.store, REWRITE_BEGUN).await?;
        }
        encryption.conceal(key, plain).await.map(Some)
    }
}

/// The failure of a change of keys.
#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error("other servers are changing their encryption keys at the same time; try again")]
    Raced,
    #[error(transparent)]
    Store(#[from] store_contract::Error),
    #[error(transparent)]
    Kms(#[from] kms::Error),
    #[error(transparent)]
    Damaged(#[from] DamagedObject),
    #[error("no provider reads {0}; put its key back into the configuration")]
    NoKey(String),
}
