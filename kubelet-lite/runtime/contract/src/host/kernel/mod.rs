//! The calls for the files of real containers that only Linux has.
//!
//! Hollow pods need none of them. On another system each fails, since a weaker call would not keep a pod in its volume.

use std::path::Path;

#[cfg_attr(target_os = "linux", path = "linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "elsewhere.rs")]
mod calls;

pub use self::calls::*;

/// A change of the mount table at one place.
#[derive(Clone, Copy, Debug)]
pub enum Mounting<'a> {
    Tmpfs {
        options: &'a str,
    },
    /// With `nosuid` and `nodev`.
    RestrictedTmpfs {
        options: Option<&'a str>,
    },
    HugePages {
        page_bytes: u64,
    },
    Bind {
        source: &'a Path,
    },
    /// With the mounts below the source.
    RecursiveBind {
        source: &'a Path,
    },
    Shared,
    RecursiveShared,
    RecursiveSlave,
    RecursivePrivate,
}

/// The bounds within which a path is resolved.
#[derive(Clone, Copy, Debug)]
pub enum Within {
    /// The directory, as if it were the root.
    Root,
    /// The directory's mount.
    Mount,
    /// The directory, by no link.
    DirectoryWithoutLinks,
    /// The directory's mount, by no link.
    MountWithoutLinks,
}
