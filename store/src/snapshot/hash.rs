//! `hashkv` for snapshot files.

use std::path::Path;

use super::decode::load;
use super::error::SnapshotError;
use super::etcd::DatabaseFile;
use crate::Error;
use crate::values::Values;

/// The result of `hashkv`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileHash {
    pub hash: u32,
    /// The revision up to which history was hashed.
    pub revision: i64,
    pub compact_revision: i64,
}

#[derive(Debug, thiserror::Error)]
pub enum FileHashError {
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The revision is compacted, or in the future.
    #[error(transparent)]
    Revision(#[from] Error),
}

/// The hash that users see. An empty store hashes to 0, which JSON would leave out.
pub(crate) fn shown_hash(hash: u32) -> u32 {
    hash.max(1)
}

/// Hashes the history in a file up to `revision` (0: the latest). For etcd's format the result
/// equals that of etcdutl and of an etcd with the same history; for the store's own format that of
/// `endpoint hashkv` on a member.
pub fn hash_kv(path: impl AsRef<Path>, revision: i64) -> Result<FileHash, FileHashError> {
    let path = path.as_ref();
    let Some(file) = DatabaseFile::open(path)? else {
        let state = load(path, &Values::temporary(base::file::parent(path)))?.state;
        state.check_revision(revision)?;
        let revision = if revision > 0 { revision } else { state.revision };
        let (hash, compact_revision) = (shown_hash(state.hash(revision)), state.compacted);
        return Ok(FileHash { hash, revision, compact_revision });
    };
    let found = file.hash_kv(revision)?;
    if revision > found.latest {
        return Err(Error::FutureRevision { current_revision: found.latest }.into());
    }
    if revision > 0 && revision < found.compacted {
        return Err(Error::Compacted { compact_revision: found.compacted }.into());
    }
    let revision = if revision > 0 { revision } else { found.latest };
    Ok(FileHash { hash: found.hash, revision, compact_revision: found.compacted })
}
