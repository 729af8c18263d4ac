//! Types of the replicated log.

use std::fmt;

use bytes::Bytes;
use openraft::impls::leader_id_std;
use openraft::vote::RaftLeaderId;
use serde::de::Error as _;
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::Error;
use crate::reply::Reply;

/// An encoded [`crate::command::Command`] in the log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal(pub Bytes);

impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Proposal({} bytes)", self.0.len())
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The answer to a proposal, handed back in this process only.
#[derive(Debug)]
pub enum Answer {
    /// A blank or membership entry.
    None,
    /// The command's answer. `Err` is a refusal: the entry is applied all the same.
    Command(Result<Reply, Error>),
}

// openraft requires serde, to forward answers. Ours never leave the proposing member.
impl Serialize for Answer {
    fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        Err(S::Error::custom("an answer does not leave its member"))
    }
}

impl<'de> Deserialize<'de> for Answer {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(D::Error::custom("an answer does not leave its member"))
    }
}

/// A member as the replicated membership records it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberNode {
    pub name: String,
    pub peer_urls: Vec<String>,
    pub client_urls: Vec<String>,
    /// Added as a voter, but still a learner until it is in sync. So the quorum never depends on a
    /// member that has not started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub joining: bool,
    /// See [`forced_at`]. Every member that is added inherits it, because a membership has no field of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forced_at: Option<u64>,
}

/// When this history was last forced on its members, by a forced start or a restore, in milliseconds since 1970.
///
/// Log indexes order memberships only within one history, and each of those begins another. Of two histories, the one
/// that was forced last is the one that the operator wants.
pub fn forced_at(membership: &Membership) -> Option<u64> {
    membership.nodes().filter_map(|(_, node)| node.forced_at).max()
}

/// The log index of a membership. The first one has 0.
pub fn index_of(membership: &StoredMembership) -> u64 {
    membership.log_id().as_ref().map_or(0, |log_id| log_id.index)
}

impl fmt::Display for MemberNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:?}", self.name, self.peer_urls)
    }
}

openraft::declare_raft_types!(
    /// The store's replication types. Leader ids are term-only, as etcd shows them.
    pub TypeConfig:
        D = Proposal,
        R = Answer,
        NodeId = u64,
        Node = MemberNode,
        Term = u64,
        LeaderId = leader_id_std::LeaderId<u64, u64>,
        AsyncRuntime = super::runtime::Runtime,
);

pub type Entry = openraft::type_config::alias::EntryOf<TypeConfig>;
pub type Payload = openraft::EntryPayload<Proposal, Membership>;
pub type LogId = openraft::type_config::alias::LogIdOf<TypeConfig>;
pub type Vote = openraft::type_config::alias::VoteOf<TypeConfig>;
pub type Membership = openraft::Membership<u64, MemberNode>;
pub type StoredMembership = openraft::type_config::alias::StoredMembershipOf<TypeConfig>;
pub type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<TypeConfig>;
pub type LeaderId = openraft::type_config::alias::LeaderIdOf<TypeConfig>;
pub type Flushed = openraft::storage::IOFlushed<TypeConfig>;

/// A log id of `term` and `index`.
pub fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(LeaderId::new(term, 0).to_committed(), index)
}

/// The term of a log id.
pub fn term_of(log_id: &LogId) -> u64 {
    **log_id.committed_leader_id()
}
