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

/// Unwraps the kind of reply that a command has.
macro_rules! reply {
    ($reply:expr, $kind:path) => {
        match $reply {
            $kind(response) => Ok(response),
            other => unreachable!("a command was answered by {other:?}"),
        }
    };
}
pub(crate) use reply;
