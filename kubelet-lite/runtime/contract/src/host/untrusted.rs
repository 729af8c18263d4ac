//! Files that a pod or an image controls: each may be a link, a pipe, a device or huge.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, OFlags};

use super::kernel::{Within, look, look_within};

/// Reads a regular file of up to `limit` bytes, and resolves links within `root`. Blocking.
pub fn read(root: &Path, path: &Path, limit: u64) -> io::Result<Vec<u8>> {
    // Only looked at until its type is known: to open a device can have effects.
    let root = look(CWD, root, OFlags::DIRECTORY)?;
    let found = look_within(&root, path, OFlags::empty(), Within::Root)?;
    let metadata = found.metadata()?;
    if !metadata.is_file() || metadata.len() > limit {
        return Err(io::Error::other(format!("not a regular file of up to {limit} bytes")));
    }
    let mut bytes = Vec::new();
    let file = File::open(path_of(&found))?;
    file.take(limit).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Opens a regular file that is no link, for a reader with a bound of its own. Blocking.
pub fn open(path: &Path) -> io::Result<File> {
    let found = look(CWD, path, OFlags::NOFOLLOW)?;
    match found.metadata()?.is_file() {
        true => File::open(path_of(&found)),
        false => Err(io::Error::other("not a regular file")),
    }
}

/// A path that leads to this very file while it is open, whatever becomes of its name.
pub fn path_of(file: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

/// True if `path` is a regular file with exactly this content. Blocking.
pub fn holds(path: &Path, content: &[u8]) -> bool {
    let (Some(directory), Some(name)) = (path.parent(), path.file_name()) else {
        return false;
    };
    read(directory, Path::new(name), content.len() as u64).is_ok_and(|found| found == content)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use rustix::fs::{FileType, Mode, mknodat};

    use super::*;

    #[test]
    fn only_small_regular_files_within_the_root_are_read() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        std::fs::write(root.join("file"), "four").unwrap();
        symlink("/file", root.join("link")).unwrap();
        mknodat(CWD, root.join("pipe"), FileType::Fifo, Mode::RUSR, 0).unwrap();
        File::create(root.join("huge")).unwrap().set_len(1 << 30).unwrap();
        assert_eq!(read(root, Path::new("link"), 4).unwrap(), b"four");
        for name in ["pipe", "huge", "."] {
            let error = read(root, Path::new(name), 4).unwrap_err();
            assert_eq!(error.to_string(), "not a regular file of up to 4 bytes", "{name}");
        }
        let opens = ["file", "link", "pipe"].map(|name| open(&root.join(name)).is_ok());
        assert_eq!(opens, [true, false, false]);
        assert!(holds(&root.join("file"), b"four"));
        assert!(!holds(&root.join("file"), b"fou") && !holds(&root.join("pipe"), b""));
    }

    #[test]
    fn a_link_upwards_is_followed_while_other_files_are_renamed() {
        let (root, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        std::fs::write(root.path().join("file"), "four").unwrap();
        symlink("../file", root.path().join("link")).unwrap();
        let [here, there] = ["here", "there"].map(|name| elsewhere.path().join(name));
        std::fs::write(&here, "").unwrap();
        let renaming = std::thread::spawn(move || {
            for _ in 0..5000 {
                std::fs::rename(&here, &there).unwrap();
                std::fs::rename(&there, &here).unwrap();
            }
        });
        while !renaming.is_finished() {
            assert_eq!(read(root.path(), Path::new("link"), 4).unwrap(), b"four");
        }
        renaming.join().unwrap();
    }
}
