//! The data of volumes on its way into a backup, and back.
//!
//! [`save`] takes volumes as of one instant. Between a node and a backup, they travel as a tar stream:
//!
//! ```text
//! wait         any number of these, while the node copies
//! copied       only from `save`: the pods run again
//! volume/...   a directory, with owners, modes, links and extended attributes
//! end          since tar's reader takes a stream that is cut between entries for whole; the next volume may follow
//! changed      instead of `end`, if the files are of no single instant
//! failed       instead of any of these, with the reason
//! ```

mod archive;
mod copy;
#[cfg(test)]
mod copy_test;
mod directory;
mod item;
mod room;
mod saving;
mod sparse;
mod stream;
#[cfg(test)]
mod transfer_test;
mod unpacker;
mod walk;

pub use archive::Archive;
pub use directory::{Content, Directory, HOST_PATH_PREFIX, unpack};
pub use room::Room;
pub use saving::{Measurement, measure_bytes};
pub(crate) use saving::{Method, measure, save};
pub use stream::{Consistency, VOLUME, await_copy, end, read};
pub use unpacker::Unpacker;
pub use walk::Owner;
