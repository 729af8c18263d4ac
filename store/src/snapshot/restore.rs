//! Restore: creates a member's data directory from a snapshot file.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::order::CollectOrdered;

use super::any::load_any;
use super::bootstrap::{self, BootstrapError};
use super::decode::Loaded;
use super::encode;
use super::error::SnapshotError;
use super::etcd::EtcdMember;
use super::files::SnapshotDir;
use super::format::Meta;
use super::progress::{OnProgress, writing};
use super::restoring::{self, Restoring};
use crate::alarm::Alarms;
use crate::config::InitialMember;
use crate::disk::sync_above;
use crate::membership::{cluster_id, member_id};
use crate::mvcc::{Identity, State};
use crate::open_error::OpenError;
use crate::raft::types::{MemberNode, Membership, SnapshotMeta, StoredMembership, log_id};
use crate::values::Values;

/// Options of a restore, as etcdutl's flags of the same names.
#[derive(Clone, Debug)]
pub struct RestoreOptions {
    /// Accept a file whose sha256 is missing or wrong. The content is still checked.
    pub skip_hash_check: bool,
    pub name: String,
    /// Shown until the started member publishes its own.
    pub client_urls: Vec<String>,
    /// `--initial-advertise-peer-urls`.
    pub peer_urls: Vec<String>,
    /// The initial members of the new cluster, each restored from the same file. Empty: this one
    /// alone, in a cluster with random ids.
    pub initial_cluster: Vec<InitialMember>,
    /// `--initial-cluster-token`.
    pub token: String,
    /// `--wal-dir`: created, must not exist yet. The member must be started with the same option.
    /// `None` keeps the log in the data directory.
    pub wal_dir: Option<PathBuf>,
    /// Amount to add to the latest revision, so that no client sees it decrease. All history counts
    /// as compacted then (`--mark-compacted`), and watchers start anew.
    pub bump_revision: u64,
}

impl Default for RestoreOptions {
    fn default() -> Self {
        Self {
            skip_hash_check: false,
            name: "default".into(),
            client_urls: Vec::new(),
            peer_urls: Vec::new(),
            initial_cluster: Vec::new(),
            token: "etcd-cluster".into(),
            wal_dir: None,
            bump_revision: 0,
        }
    }
}

/// The result of a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Restored {
    pub cluster_id: u64,
    pub member_id: u64,
    pub revision: i64,
    pub keys: u64,
}

/// Errors of a restore.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// etcdutl's text.
    #[error("data-dir {dir:?} not empty or could not be read")]
    NotEmpty { dir: PathBuf },
    /// etcdutl's text.
    #[error("wal-dir {dir:?} exists")]
    WalExists { dir: PathBuf },
    #[error("another process restores into {dir}; wait for it, or end it", dir = .dir.display())]
    UnderWay { dir: PathBuf },
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    #[error("revision {revision} cannot be raised by {by}")]
    Revision { revision: i64, by: u64 },
    #[error("{0}; nothing was restored: use another snapshot")]
    Snapshot(SnapshotError),
    #[error("cannot {action} {path}: {source}", path = .path.display())]
    Io { action: &'static str, path: PathBuf, source: io::Error },
    #[error(transparent)]
    DataDir(#[from] OpenError),
}

impl From<SnapshotError> for RestoreError {
    fn from(error: SnapshotError) -> Self {
        Self::Snapshot(error)
    }
}

/// Makes the data directory of a member of a new cluster from a snapshot of either format.
///
/// Revisions go on where the snapshot ends, history back to its compaction included. Cluster and
/// member get new ids, so that members of the old cluster are not mistaken for peers; alarms stay
/// behind, because they name members of the old cluster. Nothing is written unless the file is
/// whole and the directory empty, and nothing is left if writing fails. A restore that is cut off
/// leaves nothing that a member would start with; the next one into the same directory starts over.
///
/// Members of one cluster restored apart are alike: ids follow from URLs, token and the snapshot's
/// content, and each log begins with the same membership.
pub fn restore(
    path: impl AsRef<Path>,
    data_dir: impl AsRef<Path>,
    options: RestoreOptions,
    on_progress: OnProgress<'_>,
) -> Result<Restored, RestoreError> {
    let data_dir = data_dir.as_ref();
    let (mut identity, membership) = initial_members(&options)?;
    restoring::inspect(data_dir)?;
    // It may be the root of a disk, or left by an interrupted restore.
    let present_wal = options.wal_dir.as_ref().filter(|dir| dir.exists());
    if let Some(dir) = present_wal
        && !crate::data_dir::entries(dir).is_ok_and(|mut entries| entries.next().is_none())
    {
        return Err(RestoreError::WalExists { dir: dir.clone() });
    }
    // The file has no name, so the directory stays empty.
    let existing = data_dir.ancestors().find(|dir| dir.is_dir());
    let values = Values::temporary(existing.unwrap_or(Path::new(".")));
    let mut loaded = load_any(path.as_ref(), !options.skip_hash_check, &values, on_progress)?;
    bump(&mut loaded.state, options.bump_revision)?;
    forget_alarms(&mut loaded.state);
    identity.cluster_id = restored_cluster_id(identity.cluster_id, &membership, &loaded.state);
    begin_log(&mut loaded, identity, membership);
    let wal_dir = options.wal_dir.as_deref();
    let outcome = Restoring::begin(data_dir).and_then(|restoring| {
        make_wal_dir(wal_dir)?;
        write(restoring, data_dir, &loaded, on_progress)
    });
    if outcome.is_err() && present_wal.is_none() {
        // It was created here and is empty.
        let _ = wal_dir.map(std::fs::remove_dir);
    }
    outcome?;
    Ok(Restored {
        cluster_id: identity.cluster_id,
        member_id: identity.member_id,
        revision: loaded.meta.revision,
        keys: loaded.meta.keys,
    })
}

/// Makes the empty `data_dir` what [`restore`] makes of the snapshot that etcd's tool has restored as `database`.
/// Blocks.
pub(crate) fn take_over(
    database: &Path,
    etcd: &EtcdMember,
    data_dir: &Path,
) -> Result<(), RestoreError> {
    let mut loaded = load_any(database, false, &Values::temporary(data_dir), &|_| {})?;
    let mut identity = etcd.identity;
    forget_alarms(&mut loaded.state);
    identity.cluster_id =
        restored_cluster_id(identity.cluster_id, &etcd.membership(), &loaded.state);
    begin_log(&mut loaded, identity, etcd.membership());
    write(Restoring::begin(data_dir)?, data_dir, &loaded, &|_| {})
}

/// Makes `loaded` the state of a new log, whose first entry is `membership`. Its term and index are 0, as in a
/// cluster that was just created.
fn begin_log(loaded: &mut Loaded, identity: Identity, membership: Membership) {
    let first = Some(log_id(0, 0));
    let applied = SnapshotMeta {
        last_log_id: first,
        last_membership: StoredMembership::new(first, membership),
    };
    loaded.meta = Meta::new(identity, &applied, &loaded.state);
}

fn write(
    restoring: Restoring,
    data_dir: &Path,
    loaded: &Loaded,
    on_progress: OnProgress<'_>,
) -> Result<(), RestoreError> {
    // Otherwise a power loss could remove the directory with all its content.
    sync_above(data_dir).map_err(io_error("sync the directories above", data_dir))?;
    let snapshots = restoring.snapshots();
    let home = SnapshotDir::new(snapshots.clone());
    let mut on_written = writing(encode::size(&loaded.meta, &loaded.state), on_progress);
    let written = home.write(&loaded.meta, &loaded.state, &mut on_written);
    written.map_err(io_error("write a snapshot into", &snapshots))?;
    restoring.finish(loaded.meta.identity())
}

/// Mixes the restored state into etcd's cluster id, so that members with other data are refused by every release.
fn restored_cluster_id(of_members: u64, members: &Membership, state: &State) -> u64 {
    // An only member gives way to a leader with its cluster id, which an earlier restore of this snapshot must not have.
    if members.nodes().count() == 1 {
        return rand::random::<u64>().max(1);
    }
    let users = serde_json::to_vec(&state.side.auth).expect("users and roles are plain data");
    let content = u64::from(state.hash_everything()) << 32 | u64::from(crc32c::crc32c(&users));
    cluster_id(&[of_members, state.revision.unsigned_abs(), content]).max(1)
}

/// The identity of the member and the membership of its new cluster. All its members compute the
/// same.
fn initial_members(options: &RestoreOptions) -> Result<(Identity, Membership), BootstrapError> {
    let node = |name: &str, peer_urls: &[String], client_urls: &[String]| MemberNode {
        name: name.to_owned(),
        peer_urls: peer_urls.to_owned(),
        client_urls: client_urls.to_owned(),
        ..MemberNode::default()
    };
    if options.initial_cluster.is_empty() {
        let identity = new_identity();
        let node = node(&options.name, &options.peer_urls, &options.client_urls);
        return Ok((identity, voters(BTreeMap::from([(identity.member_id, node)]))));
    }
    let peer_urls = bootstrap::check_urls(&options.peer_urls)?;
    bootstrap::verify(&options.name, &peer_urls, &options.initial_cluster)?;
    let id = |urls: &[String]| member_id(urls, &options.token, None);
    let mut nodes = BTreeMap::new();
    for member in &options.initial_cluster {
        let id = id(&member.peer_urls);
        // Each member publishes its client URLs when it starts.
        let node = node(&member.name, &member.peer_urls, &[]);
        if nodes.insert(id, node).is_some() {
            return Err(BootstrapError::SameId(id));
        }
    }
    let ids: Vec<u64> = nodes.keys().copied().collect();
    let identity = Identity { cluster_id: cluster_id(&ids), member_id: id(&peer_urls) };
    Ok((identity, voters(nodes)))
}

/// Random ids.
fn new_identity() -> Identity {
    let id = || rand::random::<u64>().max(1); // 0 means "none".
    Identity { cluster_id: id(), member_id: id() }
}

fn voters(nodes: BTreeMap<u64, MemberNode>) -> Membership {
    let ids: BTreeSet<u64> = nodes.keys().copied().collect_set();
    Membership::new(vec![ids], nodes).expect("voters that are also nodes are a valid membership")
}

/// Raises the revision by `by` and compacts everything before, as etcdutl does: reads of and
/// watches from any older revision are refused. etcd counts from its last record, here it is the
/// store's revision, which is not less.
fn bump(state: &mut State, by: u64) -> Result<(), RestoreError> {
    let revision = state.revision;
    let raised = i64::try_from(by).ok().and_then(|by| revision.checked_add(by));
    // Leaves one revision for the first write.
    let raised = raised.filter(|raised| *raised < i64::MAX);
    state.revision = raised.ok_or(RestoreError::Revision { revision, by })?;
    if by > 0 {
        state.compact_loaded(state.revision);
    }
    Ok(())
}

fn forget_alarms(state: &mut State) {
    Arc::make_mut(&mut state.side).alarms = Alarms::default();
}

/// Creates the empty log directory of the new cluster.
fn make_wal_dir(dir: Option<&Path>) -> Result<(), RestoreError> {
    let Some(dir) = dir else { return Ok(()) };
    make_private(dir).and_then(|()| sync_above(dir)).map_err(io_error("create directory", dir))
}

/// The data may contain secrets.
pub(crate) fn make_private(dir: &Path) -> io::Result<()> {
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(dir)
}

pub(super) fn io_error(
    action: &'static str,
    path: &Path,
) -> impl Copy + Fn(io::Error) -> RestoreError {
    move |source| RestoreError::Io { action, path: path.to_owned(), source }
}
