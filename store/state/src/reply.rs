//! Replies of the state machine to the proposer of a command.

use crate::types::*;

/// The reply to an applied command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    Put(PutResponse),
    DeleteRange(DeleteRangeResponse),
    Txn(TxnResponse),
    LeaseGranted(LeaseGranted),
    Header(Header),
    Token { header: Header, token: String },
}
