//! The place of a stopped etcd member in its cluster, from its log and its database.

use std::collections::BTreeMap;
use std::path::Path;

use super::DatabaseFile;
use super::log::Tail;
use super::messages::Member;
use crate::mvcc::Identity;
use crate::raft::types::{MemberNode, Membership};
use crate::snapshot::SnapshotError;

#[derive(Debug)]
pub(crate) struct EtcdMember {
    pub identity: Identity,
    /// The last entry in its database; `None` if it was restored and has not run since.
    pub applied_index: Option<u64>,
    /// Entries that may have been acknowledged, and that its database lacks.
    pub unsaved_entries: u64,
    members: Vec<Member>,
}

impl EtcdMember {
    /// `None` if the files do not name the member among those of its cluster.
    pub fn read(database: &Path, wal: &Path) -> Result<Option<Self>, SnapshotError> {
        let file = DatabaseFile::open(database)?;
        let file = file.ok_or_else(|| SnapshotError::NotASnapshot { path: database.to_owned() })?;
        let (saved, saved_members) = file.position()?;
        let mut tail = Tail::read(wal)?;
        let Some(metadata) = tail.metadata.take() else { return Ok(None) };
        let identity = Identity { cluster_id: metadata.cluster_id, member_id: metadata.member_id };
        let member = if tail.has_run {
            let unsaved_entries = tail.entries_after(saved, saved_members.len());
            Self { identity, applied_index: Some(saved), unsaved_entries, members: saved_members }
        } else {
            // The restore of etcd 3.4 writes the members only to the log.
            Self { identity, applied_index: None, unsaved_entries: 0, members: tail.added }
        };
        let has_voter = member.members.iter().any(|listed| !listed.is_learner);
        let is_listed = member.members.iter().any(|listed| listed.id == identity.member_id);
        Ok(Some(member).filter(|member| member.unsaved_entries > 0 || has_voter && is_listed))
    }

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
        let voters =
            self.members.iter().filter(|member| !member.is_learner).map(|voter| voter.id).collect();
        Membership::new(vec![voters], nodes).expect("there is a voter, and each has a node")
    }
}
