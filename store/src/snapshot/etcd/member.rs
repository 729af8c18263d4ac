//! The place of a member that etcd's tool has restored in its new cluster, from its log.

use std::collections::BTreeMap;
use std::path::Path;

use super::DatabaseFile;
use super::log::Tail;
use super::messages::Member;
use crate::mvcc::Identity;
use crate::raft::types::{MemberNode, Membership};
use crate::snapshot::SnapshotError;

/// The past of a `member` folder of etcd.
#[derive(Debug)]
pub(crate) enum EtcdHistory {
    /// No leader was elected since its log was created, so its database is all that it has.
    Restored(EtcdMember),
    HasRun,
    /// The log is missing, or does not name the member among those of its cluster.
    Unknown,
}

impl EtcdHistory {
    pub fn read(database: &Path, wal: &Path) -> Result<Self, SnapshotError> {
        let file = DatabaseFile::open(database)?;
        let file = file.ok_or_else(|| SnapshotError::NotASnapshot { path: database.to_owned() })?;
        let saved = file.saved_index()?;
        let tail = Tail::read(wal)?;
        let Some(metadata) = tail.metadata else { return Ok(Self::Unknown) };
        // A damaged log seems to end early, before the entries that the database has.
        if tail.has_run || saved > tail.last_index {
            return Ok(Self::HasRun);
        }
        // The restore of etcd 3.4 writes the members only to the log.
        let members = tail.added;
        if members.iter().all(|member| member.id != metadata.member_id) {
            return Ok(Self::Unknown);
        }
        let identity = Identity { cluster_id: metadata.cluster_id, member_id: metadata.member_id };
        Ok(Self::Restored(EtcdMember { identity, members }))
    }
}

#[derive(Debug)]
pub(crate) struct EtcdMember {
    pub identity: Identity,
    members: Vec<Member>,
}

impl EtcdMember {
    /// The peer URLs of each other member.
    pub fn peers(&self) -> Vec<Vec<String>> {
        let others = self.members.iter().filter(|member| member.id != self.identity.member_id);
        others.map(|other| other.peer_urls.clone()).collect()
    }

    /// Without client URLs, which show that a member has started with its new directory.
    pub fn membership(&self) -> Membership {
        let node = |member: &Member| MemberNode {
            name: member.name.clone(),
            peer_urls: member.peer_urls.clone(),
            ..MemberNode::default()
        };
        let nodes: BTreeMap<u64, MemberNode> =
            self.members.iter().map(|member| (member.id, node(member))).collect();
        let voters = nodes.keys().copied().collect();
        Membership::new(vec![voters], nodes).expect("there is a voter, and each has a node")
    }
}
