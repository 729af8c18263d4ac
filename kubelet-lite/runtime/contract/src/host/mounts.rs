//! The mount table, and the removal of directories that hold mounts.

use std::path::{Path, PathBuf};
use std::{fs, io};

use base::order::Order;
use nix::errno::Errno;

use super::kernel;

/// Unmounts `path`, if it is a mount point. Idempotent.
pub fn unmount(path: &Path) -> io::Result<()> {
    match kernel::detach(path) {
        Ok(()) | Err(Errno::EINVAL | Errno::ENOENT) => Ok(()),
        Err(errno) => Err(errno.into()),
    }
}

/// Mount points at and below `directory`, the deepest first.
pub fn mounts_below(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let table = fs::read("/proc/self/mountinfo")
        .map_err(|error| io::Error::other(format!("/proc/self/mountinfo: {error}")))?;
    let mut below: Vec<PathBuf> = String::from_utf8_lossy(&table)
        .lines()
        .filter_map(|line| line.split(' ').nth(4))
        .map(|point| PathBuf::from(unescape(point)))
        .filter(|point| point.starts_with(directory))
        .collect();
    below.order();
    below.reverse();
    Ok(below)
}

/// Decodes the octal escapes of blanks and backslashes in the mount table.
fn unescape(point: &str) -> String {
    ["\\040", "\\011", "\\012", "\\134"]
        .iter()
        .zip([" ", "\t", "\n", "\\"])
        .fold(point.to_owned(), |text, (escape, plain)| text.replace(escape, plain))
}

/// Removes a directory with all mounts in it. Never descends into a mount that stays. Idempotent.
pub fn remove_directory(directory: &Path) -> io::Result<()> {
    let directory = match fs::canonicalize(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        path => path?,
    };
    let points = mounts_below(&directory)?;
    points.iter().try_for_each(|point| unmount(point))?;
    if !points.is_empty()
        && let Some(point) = mounts_below(&directory)?.first()
    {
        return Err(io::Error::other(format!("{} is still mounted", point.display())));
    }
    super::tree::remove(&directory)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mount_table_is_unescaped() {
        assert_eq!(unescape("/a\\040b\\134c"), "/a b\\c");
    }
}
