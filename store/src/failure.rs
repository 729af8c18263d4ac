//! The reasons for which a member stops by itself.

use crate::peer::REMOVED;
use crate::raft::log::UNREADABLE;
use crate::types::Damaged;

/// Why a member has failed for good.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// The text begins with etcd's.
    #[error(
        "{}; to use it again, add its peer URLs with `member add` and start it, which sets its store aside",
        REMOVED
    )]
    Removed,
    /// The others know this member, and its data directory is empty. The text ends with etcd's.
    #[error(
        "the data directory is empty, though this member has run; start it with --initial-cluster-state existing, \
         and it rejoins under a new ID: member {0:x} has already been bootstrapped"
    )]
    Forgotten(u64),
    /// Members with another history have a quorum, or a leader whose call shows that this is an old copy.
    #[error(
        "the other members have another history than this data directory: they or it were restored, or created anew"
    )]
    Outsider,
    /// The check at its start found another hash than these members have.
    #[error("this member differs from members {0:x?}")]
    Diverged(Vec<u64>),
    /// An entry needs a value that cannot be repaired.
    #[error("{0}")]
    DamagedValue(String),
    /// Entries that have left memory cannot be read from the WAL.
    #[error("{0}")]
    UnreadableEntries(String),
    /// The WAL cannot be written.
    #[error("{0}")]
    Wal(String),
    /// Raft cannot run for another reason.
    #[error("{0}")]
    Raft(String),
}

impl Failure {
    /// Classifies an error that has passed through openraft, which keeps only the text of its storage's errors.
    pub fn from_raft(message: String) -> Self {
        let is_quoted = |damaged: &Damaged| message.contains(&damaged.to_string());
        if message.contains(UNREADABLE) {
            Self::UnreadableEntries(message)
        } else if [Damaged::Repairing, Damaged::Lost].iter().any(is_quoted) {
            Self::DamagedValue(message)
        } else {
            Self::Raft(message)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_the_storage_are_recognized_within_those_of_raft() {
        let check = |cause: &str, expected: fn(String) -> Failure| {
            let message = format!("when Read Logs: {cause}");
            assert_eq!(Failure::from_raft(message.clone()), expected(message));
        };
        check(UNREADABLE, Failure::UnreadableEntries);
        check(&Damaged::Lost.to_string(), Failure::DamagedValue);
        check(&Damaged::Repairing.to_string(), Failure::DamagedValue);
        check("cannot sync /damaged/values", Failure::Raft);
    }
}
