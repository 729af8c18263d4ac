//! Archives of images: OCI layouts and the output of `docker save`.
//!
//! An archive is first extracted into the staging directory, since its documents refer to each other
//! in any order. Layers are moved from there, not copied. A layer that the store has under the digest
//! in its file name is not extracted, and from an uncompressed file it is not even read.

mod docker;
mod files;
mod layout;
mod skipping;

pub(super) use files::read;
pub(super) use layout::INDEX_DEPTH;

/// Progress of an import.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// Bytes of the archive, read and in all.
    Reading {
        done: u64,
        total: u64,
    },
    Unpacking {
        done: usize,
        layers: usize,
    },
}
