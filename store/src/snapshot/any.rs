//! Snapshot files of either format: detection, status and loading.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::decode::{self, Loaded};
use super::error::SnapshotError;
use super::etcd::{DatabaseFile, HashCheck};
use super::format::Meta;
use super::progress::OnProgress;
use crate::mvcc::Side;
use crate::raft::types::{MemberNode, Membership, StoredMembership};
use crate::values::Values;

/// Snapshot file formats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SnapshotFormat {
    /// This store's own: a checksum for each piece, and smaller.
    #[default]
    Coracle,
    /// etcd's database file, which etcdutl restores too.
    Etcd,
}

/// The result of `snapshot status`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotStatus {
    pub format: SnapshotFormat,
    /// CRC32C of the content; for etcd's format the value that etcdutl shows.
    pub hash: u32,
    pub revision: i64,
    /// Live keys.
    pub total_keys: i64,
    /// Bytes of the file, for etcd's format of its pages.
    pub total_size: i64,
    /// The etcd version that the writer is compatible with, or the storage version of an etcd file;
    /// empty before etcd 3.6.
    pub version: String,
}

/// Detects the format by the beginning of the file. The content is not checked.
pub fn format_of(path: impl AsRef<Path>) -> Result<SnapshotFormat, SnapshotError> {
    match DatabaseFile::open(path.as_ref())? {
        Some(_) => Ok(SnapshotFormat::Etcd),
        None => decode::peek(path.as_ref()).map(|_| SnapshotFormat::Coracle),
    }
}

/// Verifies the whole file and summarizes it. Keeps only the keys in memory.
pub fn status(path: impl AsRef<Path>) -> Result<SnapshotStatus, SnapshotError> {
    let path = path.as_ref();
    let Some(file) = DatabaseFile::open(path)? else {
        let found = decode::check(path)?;
        return Ok(SnapshotStatus {
            format: SnapshotFormat::Coracle,
            hash: found.hash,
            revision: found.meta.revision,
            total_keys: found.meta.keys as i64,
            total_size: found.size as i64,
            version: found.meta.version,
        });
    };
    file.check_hash(HashCheck::IfThere, &|_| {})?;
    let found = file.scan()?;
    Ok(SnapshotStatus {
        format: SnapshotFormat::Etcd,
        hash: found.hash,
        revision: found.revision,
        total_keys: found.keys as i64,
        total_size: found.size as i64,
        version: found.version,
    })
}

/// Reads a file of either format. Without `check_hash` its sha256 may be missing or wrong; the
/// content is still checked.
pub(super) fn load_any(
    path: &Path,
    check_hash: bool,
    values: &Values,
    on_progress: OnProgress<'_>,
) -> Result<Loaded, SnapshotError> {
    let Some(file) = DatabaseFile::open(path)? else {
        return decode::load_telling(path, check_hash, values, on_progress);
    };
    let check = if check_hash { HashCheck::Demanded } else { HashCheck::Skipped };
    file.check_hash(check, on_progress)?;
    let imported = file.import(values, on_progress)?;
    let (mut voters, mut nodes) = (BTreeSet::new(), BTreeMap::new());
    for member in imported.members {
        if !member.is_learner {
            voters.insert(member.id);
        }
        let (name, peer_urls, client_urls) = (member.name, member.peer_urls, member.client_urls);
        nodes.insert(
            member.id,
            MemberNode { name, peer_urls, client_urls, ..MemberNode::default() },
        );
    }
    // For information only. Every voter is a node here, which is all that is asked of them.
    let membership = Membership::new(vec![voters], nodes)
        .map_or_else(|_| StoredMembership::default(), |found| StoredMembership::new(None, found));
    let (term, index) = imported.last_log;
    let meta = Meta {
        // etcd's file has no cluster id.
        cluster_id: 0,
        member_id: 0,
        last_log: index.checked_sub(1).map(|index| (term, index)),
        membership,
        revision: imported.state.revision,
        compacted: imported.state.compacted,
        keys: imported.state.key_count() as u64,
        version: imported.version,
        side: Side::clone(&imported.state.side),
    };
    Ok(Loaded { meta, state: imported.state })
}
