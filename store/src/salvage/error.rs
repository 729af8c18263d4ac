//! Errors of a salvage.

use crate::open_error::OpenError;

#[derive(Debug, thiserror::Error)]
pub enum SalvageError {
    #[error(
        "neither sled, nor a snapshot, nor the beginning of the log is whole; restore a backup"
    )]
    NothingWhole,
    #[error(
        "the state and the log disagree about entry {index}, so they come from different copies of \
         this member; put back the files of one copy, or restore a backup"
    )]
    Diverged { index: u64 },
    #[error("cannot apply entry {index}: {reason}")]
    Entry { index: u64, reason: String },
    #[error(
        "this member is one of several, which count on its votes and entries; rebuild it from the others"
    )]
    HasPeers,
    #[error(transparent)]
    Files(#[from] OpenError),
}
