//! The mount table, and the removal of directories that hold mounts.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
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
    let mut below: Vec<PathBuf> = table
        .split(|byte| *byte == b'\n')
        .filter_map(|line| line.split(|byte| *byte == b' ').nth(4))
        .map(unescape)
        .filter(|point| point.starts_with(directory))
        .collect();
    below.order();
    below.reverse();
    Ok(below)
}

/// Decodes the octal escapes of blanks and backslashes in the mount table.
fn unescape(mut rest: &[u8]) -> PathBuf {
    let mut bytes = Vec::new();
    loop {
        let (byte, after) = match rest {
            [b'\\', high @ b'0'..=b'3', middle @ b'0'..=b'7', low @ b'0'..=b'7', after @ ..] => {
                ((high - b'0') * 64 + (middle - b'0') * 8 + (low - b'0'), after)
            }
            [byte, after @ ..] => (*byte, after),
            [] => return OsString::from_vec(bytes).into(),
        };
        bytes.push(byte);
        rest = after;
    }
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
        let point = unescape(b"/a\\040b\\134c\xfc");
        assert_eq!(point.into_os_string().into_vec(), b"/a b\\c\xfc");
    }
}
