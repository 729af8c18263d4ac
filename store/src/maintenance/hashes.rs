//! Hashes of the stored data, for `Hash` and `HashKV`.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::Error;
use crate::embedded::Embedded;
use crate::mvcc::State;
use crate::types::Header;

/// The hash of the key space at a revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KvHash {
    pub header: Header,
    pub hash: u32,
    /// The revision that was hashed.
    pub revision: i64,
    /// The compact revision at that time, -1 before the first compaction. Hashes are comparable
    /// only if this is equal too.
    pub compact_revision: i64,
}

/// The hash of a compaction's revision as it was before that compaction. It holds the old state
/// until it is computed.
#[derive(Debug)]
pub struct CompactionHash {
    revision: i64,
    previous_compaction: i64,
    hash: LazyLock<u32, Box<dyn FnOnce() -> u32 + Send>>,
    is_computed: AtomicBool,
}

impl CompactionHash {
    pub(crate) fn new(before: State, revision: i64) -> Self {
        Self {
            revision,
            previous_compaction: before.compacted,
            hash: LazyLock::new(Box::new(move || before.hash(revision))),
            is_computed: AtomicBool::new(false),
        }
    }

    fn get(&self) -> u32 {
        let hash = *self.hash;
        self.is_computed.store(true, Ordering::Relaxed);
        hash
    }
}

impl Embedded {
    /// [`Self::hash_kv`] for clients. As in etcd, a compaction does not change the hash of its own
    /// revision until the member restarts.
    pub(crate) async fn hash_kv_for_client(&self, revision: i64) -> Result<KvHash, Error> {
        self.check_running()?;
        let last = self.published.compaction_hash.load_full();
        // A snapshot from the leader may have brought a later compaction.
        let is_kept = revision > 0 && revision >= self.published.state.load().compacted;
        let Some(last) = last.filter(|last| is_kept && last.revision == revision) else {
            return self.hash_kv(revision).await;
        };
        let header = self.published.header(self.published.state.load().revision);
        let compact_revision = last.previous_compaction;
        let hash = self.compute(move || last.get()).await?;
        Ok(KvHash { header, hash, revision, compact_revision })
    }

    /// Computes the hash of the last compaction, and so lets go of the state before it.
    pub(super) async fn finish_compaction_hash(&self) -> Result<(), Error> {
        let last = self.published.compaction_hash.load_full();
        if let Some(last) = last.filter(|last| !last.is_computed.load(Ordering::Relaxed)) {
            self.compute(move || last.get()).await?;
        }
        Ok(())
    }

    /// Hashes the key space at `revision`, 0 for the latest. Local, as in etcd: a lagging member
    /// has fewer revisions.
    pub async fn hash_kv(&self, revision: i64) -> Result<KvHash, Error> {
        self.check_running()?;
        let state = self.published.state.load_full();
        state.check_revision(revision)?;
        let revision = if revision > 0 { revision } else { state.revision };
        let header = self.published.header(state.revision);
        let compact_revision = state.compacted;
        let hash = self.compute(move || state.hash(revision)).await?;
        Ok(KvHash { header, hash, revision, compact_revision })
    }

    /// Hashes everything that is stored.
    pub async fn hash(&self) -> Result<(Header, u32), Error> {
        self.check_running()?;
        let state = self.published.state.load_full();
        let header = self.published.header(state.revision);
        let hash = self.compute(move || state.hash_everything()).await?;
        Ok((header, hash))
    }

    /// Runs a long computation without blocking requests.
    async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Error> {
        let done = crate::work::blocking(work).await;
        done.map_err(|error| Error::Fatal { reason: error.to_string() })
    }
}
