//! Replies of the state machine, as the proposer of a command takes them.

pub(crate) use store_state::Reply;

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
