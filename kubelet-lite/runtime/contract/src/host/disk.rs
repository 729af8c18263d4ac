//! Disk space of a directory tree.

use std::collections::HashSet;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::tree::{self, Entry};

/// Bytes of a file, or below a directory as `du -x` counts them. Blocking.
pub fn usage(root: &Path) -> u64 {
    let mut sum = 0;
    // If the tree is missing or changes under the walk, what was found counts.
    count(root, |bytes| {
        sum += bytes;
        Ok(())
    });
    sum
}

/// Passes the bytes of each file that [`usage`] counts to `add`, until that fails. Returns false if some may be
/// missing. Blocking.
pub fn count(root: &Path, mut add: impl FnMut(u64) -> io::Result<()>) -> bool {
    let own = root.symlink_metadata().ok().filter(|root| !root.is_dir());
    if let Some(file) = own {
        return add(file.blocks() * 512).is_ok();
    }
    let (mut linked, mut is_whole) = (HashSet::new(), true);
    let skip = |directory: &File| {
        // The work directory of an overlay has no permissions at all, and no lasting files.
        is_whole &= directory.metadata().is_ok_and(|about| about.mode().trailing_zeros() >= 9);
        true
    };
    let walked = tree::walk_or_skip(root, skip, |Entry { metadata, .. }| {
        let is_new = metadata.is_dir() || metadata.nlink() == 1 || linked.insert(metadata.ino());
        add(if is_new { metadata.blocks() * 512 } else { 0 })
    });
    walked.is_ok() && is_whole
}
