//! Interface to snapshot files, implemented by the binary on top of the store.

use std::path::{Path, PathBuf};

use crate::Hash;

/// Output of `snapshot status`.
#[derive(Clone, Debug)]
pub struct SnapshotStatus {
    pub hash: u32,
    pub revision: i64,
    pub total_keys: i64,
    /// Bytes.
    pub total_size: i64,
    pub version: String,
}

/// Format of a snapshot file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotFormat {
    /// The store's own.
    Coracle,
    /// etcd's database file.
    Etcd,
}

/// Arguments of `snapshot restore`, named as etcdutl's flags.
#[derive(Clone, Debug)]
pub struct Restore {
    pub snapshot: PathBuf,
    pub data_dir: PathBuf,
    pub skip_hash_check: bool,
    pub bump_revision: u64,
    pub member: RestoredAs,
}

/// The command that the restored directory is for.
#[derive(Clone, Debug)]
pub enum RestoredAs {
    /// `coracle up --data-dir`.
    Host,
    /// A member of a store cluster: `coracle store --data-dir` or `etcd --data-dir`.
    Member {
        name: String,
        /// As on the command line: `a=http://10.0.0.1:2380,b=…`.
        initial_cluster: String,
        token: String,
        peer_urls: Vec<String>,
        /// Directory of the write-ahead log, if not in the data directory.
        wal_dir: Option<PathBuf>,
    },
}

/// Progress of a long operation.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    pub step: &'static str,
    /// Bytes.
    pub done: u64,
    pub total: u64,
}

/// Reads and writes snapshot files. Progress callbacks must not block.
pub trait SnapshotFiles {
    /// Verifies a file of either format and describes it.
    fn status(&self, snapshot: &Path) -> anyhow::Result<SnapshotStatus>;

    /// Makes a data directory from a snapshot of either format; refuses one that is not empty.
    fn restore(&self, restore: &Restore, on_progress: &dyn Fn(Progress)) -> anyhow::Result<()>;

    /// Writes the snapshot `from`, of either format, to `to`.
    fn convert(
        &self,
        from: &Path,
        to: &Path,
        format: SnapshotFormat,
        skip_hash_check: bool,
        on_progress: &dyn Fn(Progress),
    ) -> anyhow::Result<()>;

    /// Detects the format of a file.
    fn format(&self, snapshot: &Path) -> anyhow::Result<SnapshotFormat>;

    /// Hashes the history in a file up to a revision, 0 for the latest.
    fn hash_kv(&self, file: &Path, revision: i64) -> anyhow::Result<Hash>;

    /// Gives space that is free inside a store that does not run back to the file system.
    fn defragment(&self, data_dir: &Path) -> anyhow::Result<()> {
        anyhow::bail!(
            "the store in {} gives free space back by itself while it runs, and at once when \
             `etcdctl defrag` asks it to; there is nothing to be done while it does not run",
            data_dir.display()
        )
    }
}
