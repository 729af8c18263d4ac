//! The account of what a salvage gives up.

use std::collections::BTreeSet;

use bytes::Bytes;
use openraft::EntryPayload;

use crate::command::{Command, Envelope};
use crate::raft::types::{Entry, Proposal};
use crate::types::{RequestOp, Txn};

/// Added to the revision after a loss, so that no revision that a client has seen gets another
/// meaning. It is more than any log holds.
pub const REVISION_BUMP: i64 = 1_000_000_000;

/// The entries from the first hole in the log on. Readable ones after the hole are lost too: their
/// compares name revisions that the missing entries have made.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Loss {
    /// Number of entries that are known to be lost.
    pub entries: u64,
    /// Number of those whose content is unknown.
    pub unreadable: u64,
    /// True if the log ends in a gap, which may have held further entries.
    pub is_open_ended: bool,
    /// The keys that the readable entries may have written or deleted, each with the end of its range.
    pub keys: BTreeSet<(Bytes, Bytes)>,
    /// Number of readable entries that changed users, roles or authentication.
    pub auth_changes: u64,
    /// Number of readable entries that granted or revoked a lease.
    pub lease_changes: u64,
}

impl Loss {
    /// Adds what a lost entry would have changed.
    pub(super) fn note(&mut self, entry: Entry) {
        let EntryPayload::Normal(Proposal(encoded)) = entry.payload else { return };
        let Ok(envelope) = Envelope::decode(encoded) else {
            self.unreadable += 1;
            return;
        };
        match envelope.command {
            Command::Put(put) => self.note_operation(RequestOp::Put(put)),
            Command::DeleteRange(delete) => self.note_operation(RequestOp::DeleteRange(delete)),
            Command::Txn(txn) | Command::Cleanup(txn) => self.note_operation(RequestOp::Txn(txn)),
            Command::Auth(_) => self.auth_changes += 1,
            Command::LeaseGrant { .. } | Command::LeaseRevoke { .. } => self.lease_changes += 1,
            Command::Compact { .. }
            | Command::LeaseCheckpoint(_)
            | Command::Alarm { .. }
            | Command::Downgrade { .. } => {}
        }
    }

    fn note_operation(&mut self, operation: RequestOp) {
        match operation {
            RequestOp::Put(put) => {
                self.keys.insert((put.key, Bytes::new()));
            }
            RequestOp::DeleteRange(delete) => {
                self.keys.insert((delete.range.key, delete.range.end));
            }
            RequestOp::Txn(Txn { success, failure, .. }) => {
                success.into_iter().chain(failure).for_each(|nested| self.note_operation(nested));
            }
            RequestOp::Range(_) => {}
        }
    }
}
