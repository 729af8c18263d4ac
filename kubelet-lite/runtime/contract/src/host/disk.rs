//! Disk space of a directory tree.

use std::collections::HashSet;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Bytes below a directory as `du -x` counts them. Blocking.
pub fn usage(root: &Path) -> u64 {
    let Ok(device) = root.symlink_metadata().map(|root| root.dev()) else { return 0 };
    let (mut open, mut linked, mut blocks) = (vec![root.to_owned()], HashSet::new(), 0);
    while let Some(directory) = open.pop() {
        for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
            match entry.metadata() {
                Ok(file) if file.is_dir() && file.dev() != device => {}
                Ok(file) if file.is_dir() => {
                    open.push(entry.path());
                    blocks += file.blocks();
                }
                Ok(file) if file.nlink() == 1 || linked.insert(file.ino()) => {
                    blocks += file.blocks()
                }
                Ok(_) | Err(_) => {}
            }
        }
    }
    blocks * 512
}
