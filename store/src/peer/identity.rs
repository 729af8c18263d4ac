//! Identity of callers on the peer port. Every call names its cluster, sender and receiver, and is
//! checked, as in etcd.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use store_state::failpoint;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Code, Status};

const CLUSTER: &str = "cluster";
const FROM: &str = "from";
const TO: &str = "to";
const MEMBERSHIP: &str = "membership";
const FORCED_AT: &str = "forced-at";
const DIRECTORY: &str = "directory";
const TO_DIRECTORY: &str = "to-directory";
const MEMBERS: &str = "members-bin";
/// In a refusal as removed: the voters of the membership that lacks the caller.
const VOTERS: &str = "voters";

/// etcd's text for a caller that was removed from the cluster.
pub(crate) const REMOVED: &str = "the member has been permanently removed from the cluster";

/// The identity that a caller sends along.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallerIdentity {
    /// 0: unknown, from a member that is about to join.
    pub cluster_id: u64,
    pub from: u64,
    /// 0: any member at that address.
    pub to: u64,
    /// Log index of the caller's effective membership, if that contains the caller; otherwise the
    /// greatest number.
    pub membership: u64,
    /// The [`forced_at`](crate::raft::types::forced_at) of that membership.
    pub forced_at: Option<u64>,
    /// The id of the caller's data directory, unless that is unknown.
    pub directory: Option<u64>,
    /// The directory that the caller has met behind `to`.
    pub to_directory: Option<u64>,
    /// The peer URLs of the caller's members, by id, for a callee that knows none of them. Only appends have them, and
    /// none up to release 0.3.0.
    pub members: Option<Arc<BTreeMap<u64, Vec<String>>>>,
}

/// The identity of the called member.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LocalIdentity {
    pub cluster_id: u64,
    pub member_id: u64,
    /// Log index of the effective membership here.
    pub membership: u64,
    /// The [`forced_at`](crate::raft::types::forced_at) of that membership.
    pub forced_at: Option<u64>,
    pub knows_caller: bool,
    /// The id of this member's data directory, unless that is unknown.
    pub directory: Option<u64>,
    /// The directory that this member has met behind the caller's id.
    pub callers_directory: Option<u64>,
}

impl CallerIdentity {
    /// A caller that is in no cluster, and may only ask for the members.
    pub const ANONYMOUS: Self = Self {
        cluster_id: 0,
        from: 0,
        to: 0,
        membership: 0,
        forced_at: None,
        directory: None,
        to_directory: None,
        members: None,
    };

    pub fn put(&self, metadata: &mut MetadataMap) {
        let fields = [
            (CLUSTER, Some(self.cluster_id)),
            (FROM, Some(self.from)),
            (TO, Some(self.to)),
            (MEMBERSHIP, Some(self.membership)),
            (FORCED_AT, self.forced_at),
            (DIRECTORY, self.directory),
            (TO_DIRECTORY, self.to_directory),
        ];
        for (name, number) in fields {
            let Some(number) = number else { continue };
            let text = format!("{number:016x}");
            let value = MetadataValue::try_from(text).expect("hexadecimal digits are ASCII");
            metadata.insert(name, value);
        }
        if let Some(members) = &self.members {
            let json = serde_json::to_vec(&**members).expect("numbers and URLs are valid JSON");
            metadata.insert_bin(MEMBERS, MetadataValue::from_bytes(&json));
        }
    }

    pub fn take(metadata: &MetadataMap) -> Result<Self, Status> {
        let field = |name: &'static str| {
            let text = metadata.get(name).and_then(|value| value.to_str().ok());
            text.and_then(|text| u64::from_str_radix(text, 16).ok()).ok_or_else(|| {
                Status::invalid_argument(format!("the request lacks the caller's {name:?}"))
            })
        };
        let optional = |name| metadata.contains_key(name).then(|| field(name)).transpose();
        let members = metadata.get_bin(MEMBERS).and_then(|value| value.to_bytes().ok());
        Ok(Self {
            cluster_id: field(CLUSTER)?,
            from: field(FROM)?,
            to: field(TO)?,
            membership: field(MEMBERSHIP)?,
            forced_at: optional(FORCED_AT)?,
            directory: optional(DIRECTORY)?,
            to_directory: optional(TO_DIRECTORY)?,
            members: members.and_then(|json| serde_json::from_slice(&json).ok()).map(Arc::new),
        })
    }

    /// Checks if the member `local` may answer this caller.
    ///
    /// Memberships are totally ordered, and ids are never reused. So a caller that belonged to a
    /// membership and is missing from a later one was removed; one with a later membership than
    /// this member's, or with none, is new and accepted.
    pub(crate) fn check(&self, local: &LocalIdentity) -> Result<(), Status> {
        if self.cluster_id != local.cluster_id {
            return Err(Status::failed_precondition(format!(
                "cluster ID mismatch: the caller belongs to cluster {:x}, this member to {:x}. \
                 Members that are restored from different snapshots form different clusters",
                self.cluster_id, local.cluster_id
            )));
        }
        if self.to != 0 && self.to != local.member_id {
            return Err(Status::failed_precondition(format!(
                "member ID mismatch: the caller looks for member {:x}, this is member {:x}",
                self.to, local.member_id
            )));
        }
        let differ =
            |one: Option<u64>, other| one.zip(other).is_some_and(|(one, other)| one != other);
        let is_removed = !local.knows_caller && self.membership < local.membership;
        let is_mismatch = differ(self.to_directory, local.directory)
            || !is_removed && differ(self.directory, local.callers_directory)
            // A history that the caller has left by force or by a restore cannot remove it.
            || is_removed && self.forced_at > local.forced_at;
        let bugs = [failpoint!(OldDirectoryAccepted), failpoint!(BlankMemberVotes)];
        if is_mismatch && !bugs.contains(&true) {
            return Err(Status::failed_precondition(format!(
                "data directory mismatch: members {:x} and {:x} have different histories, because the data \
                 directory of one was wiped or restored since they last met",
                self.from, local.member_id
            )));
        }
        if is_removed {
            return Err(Status::new(Code::PermissionDenied, REMOVED));
        }
        Ok(())
    }
}

/// True if `status` says that this member was removed.
pub(crate) fn says_removed(status: &Status) -> bool {
    status.code() == Code::PermissionDenied && status.message() == REMOVED
}

/// Names the voters for which a refusal as removed speaks.
pub(super) fn put_voters(status: &mut Status, voters: impl Iterator<Item = u64>) {
    let text = voters.map(|id| format!("{id:x}")).collect::<Vec<_>>().join(",");
    let value = MetadataValue::try_from(text).expect("hexadecimal digits are ASCII");
    status.metadata_mut().insert(VOTERS, value);
}

/// The voters that a refusal names. Earlier releases name none.
pub(super) fn take_voters(status: &Status) -> Vec<u64> {
    let text = status.metadata().get(VOTERS).and_then(|value| value.to_str().ok());
    text.unwrap_or_default().split(',').filter_map(|id| u64::from_str_radix(id, 16).ok()).collect()
}

/// True if `voters` have no quorum without `refusers`. A minority that refuses a member was forced to
/// go on alone, and has removed nobody.
pub(super) fn is_outvoted(voters: &[u64], refusers: &BTreeSet<u64>) -> bool {
    let left = voters.iter().filter(|voter| !refusers.contains(voter)).count();
    !voters.is_empty() && left <= voters.len() / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    const CALLER: CallerIdentity = CallerIdentity {
        cluster_id: 1,
        from: 2,
        to: 3,
        membership: 10,
        forced_at: Some(15),
        directory: Some(20),
        to_directory: Some(30),
        members: None,
    };
    const LOCAL: LocalIdentity = LocalIdentity {
        cluster_id: 1,
        member_id: 3,
        membership: 12,
        forced_at: Some(15),
        knows_caller: true,
        directory: Some(30),
        callers_directory: Some(20),
    };

    #[test]
    fn an_identity_survives_the_wire() {
        let members = Some(Arc::new([(u64::MAX, vec!["unix:///ä b".to_owned()])].into()));
        let caller = CallerIdentity { cluster_id: u64::MAX, members, ..CALLER };
        let mut metadata = MetadataMap::new();
        caller.put(&mut metadata);
        assert_eq!(CallerIdentity::take(&metadata).expect("the caller is whole"), caller);
        metadata.remove(FROM);
        assert!(CallerIdentity::take(&metadata).is_err());
    }

    #[test]
    fn a_minority_removes_nobody() {
        for (voters, refusers, expected) in [
            (3, vec![3], false),
            (3, vec![2, 3], true),
            // Members that have joined the one that went on alone.
            (3, vec![3, 8, 9], false),
            // The winner at a witness.
            (2, vec![2], true),
            // A learner.
            (1, vec![2], false),
            (5, vec![4, 5], false),
            (5, vec![3, 4, 5], true),
            (0, vec![2], false),
        ] {
            let mut status = Status::permission_denied(REMOVED);
            put_voters(&mut status, refusers.iter().copied());
            let named = BTreeSet::from_iter(take_voters(&status));
            let voters: Vec<u64> = (1..=voters).collect();
            assert_eq!(is_outvoted(&voters, &named), expected, "{voters:?} {refusers:?}");
        }
    }

    #[test]
    fn foreign_callers_are_refused_with_a_reason() {
        let cases = [
            (CALLER, LOCAL, None),
            (CallerIdentity { to: 0, ..CALLER }, LOCAL, None),
            (CallerIdentity { cluster_id: 9, ..CALLER }, LOCAL, Some("cluster ID mismatch")),
            (CallerIdentity { to: 4, ..CALLER }, LOCAL, Some("member ID mismatch")),
            // Members that have not met.
            (CallerIdentity { directory: None, to_directory: None, ..CALLER }, LOCAL, None),
            (CALLER, LocalIdentity { callers_directory: None, ..LOCAL }, None),
            (
                CallerIdentity { directory: Some(0), ..CALLER },
                LOCAL,
                Some("data directory mismatch"),
            ),
            (
                CALLER,
                LocalIdentity { directory: Some(0), ..LOCAL },
                Some("data directory mismatch"),
            ),
            // Removed at 12, which the caller has not seen.
            (CALLER, LocalIdentity { knows_caller: false, ..LOCAL }, Some(REMOVED)),
            (
                CALLER,
                LocalIdentity { knows_caller: false, forced_at: Some(14), ..LOCAL },
                Some("data directory mismatch"),
            ),
            // Added at 13, which is not applied here yet.
            (
                CallerIdentity { membership: 13, ..CALLER },
                LocalIdentity { knows_caller: false, ..LOCAL },
                None,
            ),
        ];
        for (caller, local, expected) in cases {
            match (caller.check(&local), expected) {
                (Ok(()), None) => {}
                (Err(status), Some(text)) => assert!(status.message().starts_with(text)),
                (outcome, _) => panic!("{caller:?} at {local:?}: {outcome:?}"),
            }
        }
    }
}
