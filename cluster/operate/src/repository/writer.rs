//! The data directory that made a backup, described so that a copy of it cannot pass for it.
//!
//! A copy has all files of its original, so no identifier in a file would do. The description is derived from the
//! store's Raft identity, which each restore makes anew, and from what copying leaves behind: host, path and inode.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use base::order::Order;
use local::control_planes::ControlPlanes;
use local::data_dir::volumes::Origin;
use local::data_dir::{self, Entry};
use local::{files, node_name};
use rustix::fs::{AtFlags, CWD, StatxFlags, statx};
use serde::{Deserialize, Serialize};
use settings::Record;

use crate::restore::REVISION_JUMP;

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Writer {
    /// `HOST:DIRECTORY`.
    pub place: String,
    /// Digest of the host's machine ID.
    pub machine: String,
    /// The UID of `kube-system`, which copies share.
    pub cluster: Option<String>,
    /// The store's cluster ID, or a digest of an external etcd's endpoints.
    pub store: Option<String>,
    pub member: String,
    /// True if other data directories write backups of the same store.
    pub has_peers: bool,
    /// The inode of the store's directory, which a rename keeps.
    pub inode: Option<u64>,
    /// Host, device, inode and birth time of the data directory, which outlast both a rename and a new store.
    pub directory_id: Option<String>,
    /// The revision of the backup from which the directory was restored.
    pub restored_from: Option<i64>,
    /// True if the directory was copied or restored beside its original.
    pub is_copy: bool,
    /// The `place` of such a copy, for a server that has joined it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub joined_copy: Option<String>,
}

#[derive(Deserialize)]
struct MemberFile {
    cluster_id: String,
    member_id: String,
}

impl Writer {
    pub fn from_directory(path: &Path, record: &Record) -> anyhow::Result<Self> {
        let machine_id = fs::read_to_string("/etc/machine-id").unwrap_or_default();
        // A damaged file must not cost the backup. A directory that passes for a copy takes over no line.
        let is_copy = Origin::read(path)
            .inspect_err(|error| eprintln!("warning: this directory counts as a copy: {error}"))
            .map_or(true, |origin| origin.is_some_and(|origin| origin.copy_of.is_some()));
        let mut writer = Self {
            place: servers::State::place(path)?,
            machine: files::sha256(format!("coracle backup {}", machine_id.trim()).as_bytes()),
            cluster: data_dir::identity(path),
            directory_id: directory_id(path),
            restored_from: restored_from(path)?,
            is_copy: is_copy || data_dir::is_copy(path),
            joined_copy: servers::State::read(path).ok().and_then(|state| state.joined_copy),
            ..Self::default()
        };
        let store = data_dir::store_path(path);
        if let Some(mut etcd) = record.external_etcd()? {
            etcd.etcd_servers.order();
            let endpoints = etcd.etcd_servers.join(",");
            // These name another etcd on each host.
            let is_local =
                ["//localhost", "//127.", "//[::1]"].iter().any(|it| endpoints.contains(it));
            writer.store = (!is_local).then(|| files::sha256(endpoints.as_bytes()));
            writer.member = writer.place.clone();
            writer.has_peers = true;
        } else if store::Embedded::exists_in(&store) {
            let identity: MemberFile = files::read_json(&store.join("member.json"))?;
            writer.store = Some(identity.cluster_id);
            writer.member = identity.member_id;
            // Isolated control planes are copied together. Once a member is rebuilt, a copy would pass for its peer.
            writer.has_peers = matches!(ControlPlanes::read(path), Ok(ControlPlanes::Servers(_)));
            writer.inode = Some(store.metadata()?.ino());
        }
        Ok(writer)
    }

    /// True if its directory is on this host, and runs or is the `target` of a restore.
    pub fn is_in_use(&self, target: Option<&Path>) -> bool {
        let Some((host, directory)) = self.place.split_once(':') else { return false };
        let directory = Path::new(directory);
        let is_target = target.is_some_and(|it| it == directory || files::is_same(it, directory));
        host == node_name::host_name() && (is_target || data_dir::holder(directory).is_some())
    }

    pub fn shares_store_with(&self, other: &Self) -> bool {
        self.store.is_some() && self.store == other.store
    }

    /// True if `other` is another member of the same cluster. A copied directory keeps its store's identity.
    pub fn is_peer_of(&self, other: &Self) -> bool {
        let is_same_copy = match (&self.joined_copy, &other.joined_copy) {
            (Some(copy), None) => *copy == other.place,
            (None, Some(copy)) => *copy == self.place,
            (own, theirs) => own == theirs,
        };
        self.shares_store_with(other) && self.member != other.member && is_same_copy
    }

    /// True for the same directory, also after a restore into it, a rename, or a change of the host's name.
    pub fn is_directory_of(&self, earlier: &Self) -> bool {
        let is_renamed = self.shares_store_with(earlier)
            && self.member == earlier.member
            && self.inode == earlier.inode;
        let has_same_id = self.directory_id.is_some() && self.directory_id == earlier.directory_id;
        self.machine == earlier.machine
            && (self.place == earlier.place || is_renamed || has_same_id)
    }

    /// True if this is a restored copy, and the backup of `other` at `revision` has later writes of its original.
    pub fn is_copy_behind(&self, other: &Self, revision: i64) -> bool {
        self.cluster == other.cluster
            && !self.is_directory_of(other)
            && self.restored_from.is_some_and(|base| base != revision && follows(revision, base))
    }
}

/// `None` without a birth time, since inodes are reused. The device tells a file system from its snapshots.
fn directory_id(path: &Path) -> Option<String> {
    let metadata = path.metadata().ok()?;
    let born = birth_time(path)?.as_nanos();
    Some(format!("{}:{}:{}:{born}", node_name::host_name(), metadata.dev(), metadata.ino()))
}

/// The time since the epoch. `Metadata::created` always fails with musl, which the packages are built with.
fn birth_time(path: &Path) -> Option<Duration> {
    let status = statx(CWD, path, AtFlags::empty(), StatxFlags::BTIME).ok()?;
    let is_known = StatxFlags::from_bits_retain(status.stx_mask).contains(StatxFlags::BTIME);
    let seconds = u64::try_from(status.stx_btime.tv_sec).ok()?;
    is_known.then(|| Duration::new(seconds, status.stx_btime.tv_nsec))
}

/// Without this revision, a restored copy could overwrite a later backup of its original.
fn restored_from(path: &Path) -> anyhow::Result<Option<i64>> {
    let file = Entry::RestoredFrom.at(path);
    let bytes = files::optional(fs::read(&file)).with_context(files::cannot("read", &file))?;
    let revision = bytes.map(|bytes| String::from_utf8_lossy(&bytes).trim().parse::<i64>());
    revision.transpose().with_context(|| {
        format!(
            "{} is damaged; write the revision of the restored backup into it, or 0",
            file.display()
        )
    })
}

/// True if a store can get from revision `earlier` to `later` without a restore.
pub fn follows(later: i64, earlier: i64) -> bool {
    (0..REVISION_JUMP / 2).contains(&later.saturating_sub(earlier))
}

#[cfg(test)]
mod tests {
    use local::isolated::Isolated;
    use local::nodes::{Member, Roster};

    use super::*;

    #[test]
    fn a_directory_of_unknown_origin_does_not_pass_for_the_original() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = directory.path();
        let writer = || Writer::from_directory(path, &Record::default());
        assert!(!writer()?.is_copy);
        fs::write(path.join(Origin::FILE), "{")?;
        assert!(writer()?.is_copy);
        fs::write(Entry::RestoredFrom.at(path), "")?;
        assert!(writer().is_err());
        Ok(())
    }

    #[test]
    fn only_servers_with_directories_of_their_own_are_peers() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = directory.path();
        let store = data_dir::store_path(path);
        fs::create_dir(&store)?;
        fs::write(store.join("member.json"), r#"{"cluster_id": "1", "member_id": "2"}"#)?;
        fs::write(Entry::Server.at(path), r#"{"others": ["https://192.0.2.2:6443"]}"#)?;
        assert!(Writer::from_directory(path, &Record::default())?.has_peers);

        let nodes = (1..=3).map(|number| (number, Member::default())).collect();
        let isolated = Some(Isolated { prefix: "coracle".into(), control_planes: 3, nodes });
        Roster { isolated, ..Roster::default() }.write(path)?;
        assert!(!Writer::from_directory(path, &Record::default())?.has_peers);
        Ok(())
    }

    #[test]
    fn a_renamed_directory_is_recognized_without_its_store() -> anyhow::Result<()> {
        let root = tempfile::tempdir()?;
        let path = |name: &str| root.path().join(name);
        let writer = |name: &str| Writer::from_directory(&path(name), &Record::default());
        fs::create_dir(path("first"))?;
        let earlier = writer("first")?;
        fs::rename(path("first"), path("moved"))?;
        fs::create_dir(path("moved/new"))?;
        assert!(writer("moved")?.is_directory_of(&earlier));
        fs::create_dir(path("other"))?;
        assert!(!writer("other")?.is_directory_of(&earlier));
        Ok(())
    }
}
