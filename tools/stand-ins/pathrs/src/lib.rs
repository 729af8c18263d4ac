//! The published crate `pathrs`, with one addition: the mount table that it opens is valid UTF-8.
//!
//! libcontainer reads the whole table as UTF-8, so one mount with another name, which any pod can make, would stop
//! every start of a container. It opens the table through `pathrs` and offers no other way to supply one. The published
//! crate still resolves every path and chooses the `/proc` to use.
//!
//! Unmounting such mounts for the start is no alternative: a pod may need them, and without root the host's are locked.
//!
//! Cargo keeps a patch beside the crate that it patches only if it first meets the patch as a dependency by path. So
//! each crate that depends on libcontainer depends on this one too, or else Cargo reports a conflict of versions.

pub mod procfs;

pub use published_pathrs::*;
