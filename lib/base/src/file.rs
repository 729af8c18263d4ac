//! Atomic replacement of files, and listings that tell a missing directory from a failed one.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

pub const PRIVATE: u32 = 0o600;
pub const PUBLIC: u32 = 0o644;
pub const EXECUTABLE: u32 = 0o755;

/// Failure that a finished change survives. Readers never see half a file in either case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Survives {
    /// The end of the process. Nothing is synced: after a power loss the file may be old, empty or missing, so its
    /// reader must be able to rebuild it.
    ProcessCrash,
    /// A power loss: the file and its directory are synced.
    PowerLoss,
}

/// Replaces `path` with a file of `contents` that has exactly `mode`, whatever the umask is.
pub fn replace(path: &Path, contents: &[u8], mode: u32, survives: Survives) -> io::Result<()> {
    replace_with(path, mode, survives, |file| file.write_all(contents))
}

/// Replaces `path` with what `fill` writes. After a failure `path` is unchanged and no temporary file is left,
/// unless only the final sync failed.
pub fn replace_with<T, E: From<io::Error>>(
    path: &Path,
    mode: u32,
    survives: Survives,
    fill: impl FnOnce(&mut File) -> Result<T, E>,
) -> Result<T, E> {
    let (temporary, mut file) = create_beside(path)?;
    let written = fill(&mut file).and_then(|filled| {
        file.set_permissions(Permissions::from_mode(mode))?;
        if survives == Survives::PowerLoss {
            file.sync_all()?;
        }
        // An executable that is still open for writing cannot be started.
        drop(file);
        rename(&temporary, path, survives)?;
        Ok(filled)
    });
    if written.is_err() {
        // The first error is the one to report.
        let _ = fs::remove_file(&temporary);
    }
    written
}

/// A new private file in the directory of `path`. Its name starts with a dot, so that [`list`] leaves it out.
fn create_beside(path: &Path) -> io::Result<(PathBuf, File)> {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    // Ends, because each round tries another name and only so many were left behind by crashes.
    loop {
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let temporary = parent(path).join(format!(".new-{}-{number}", std::process::id()));
        match OpenOptions::new().write(true).create_new(true).mode(PRIVATE).open(&temporary) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            opened => return Ok((temporary, opened?)),
        }
    }
}

/// Takes the rights of its group and of other users from a file that is to get a secret. A terminal, a pipe or a device
/// stays as it is.
pub fn make_private(file: &File) -> io::Result<()> {
    let found = file.metadata()?;
    let mode = found.permissions().mode();
    if !found.is_file() || mode & 0o077 == 0 {
        return Ok(());
    }
    file.set_permissions(Permissions::from_mode(mode & PRIVATE)).map_err(|error| {
        let message = format!(
            "other users could read the key in that file, whose mode cannot be changed ({error}); choose a file of your own"
        );
        io::Error::new(error.kind(), message)
    })
}

/// [`make_private`] for the file to which the shell has redirected standard output, with the mode of the umask.
pub fn make_output_private() -> io::Result<()> {
    make_private(&io::stdout().as_fd().try_clone_to_owned()?.into())
}

/// Renames `from` to `to`, which it replaces atomically.
pub fn rename(from: &Path, to: &Path, survives: Survives) -> io::Result<()> {
    fs::rename(from, to)?;
    settle(to, survives)
}

/// Removes a file, which need not be there.
pub fn remove(path: &Path, survives: Survives) -> io::Result<()> {
    optional(fs::remove_file(path))?.map_or(Ok(()), |()| settle(path, survives))
}

fn settle(path: &Path, survives: Survives) -> io::Result<()> {
    match survives {
        Survives::ProcessCrash => Ok(()),
        Survives::PowerLoss => sync_directory(parent(path)),
    }
}

/// Makes the names in a directory survive a power loss.
pub fn sync_directory(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}

/// The directory of `path`; `.` for a bare name.
pub fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new("."))
}

/// The path with a further extension.
pub fn with_ending(path: &Path, ending: &str) -> std::path::PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{ending}"));
    name.into()
}

/// Turns "not found" into `None`, and keeps every other error.
pub fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Sorted names in a directory, without the temporary files of [`replace`]. Only a missing directory is empty.
pub fn list(directory: &Path) -> io::Result<Vec<OsString>> {
    let entries = optional(fs::read_dir(directory))?.into_iter().flatten();
    let mut names = entries.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
    names.retain(|name| !name.as_encoded_bytes().starts_with(b".new-"));
    names.sort();
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_replaced_with_its_mode() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        for (mode, survives) in [(PRIVATE, Survives::PowerLoss), (0o666, Survives::ProcessCrash)] {
            replace(&path, &mode.to_be_bytes(), mode, survives).unwrap();
            assert_eq!(fs::read(&path).unwrap(), mode.to_be_bytes());
            assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, mode);
        }
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_failure_leaves_the_old_file_and_no_other() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        fs::write(&path, "old").unwrap();
        let failed: io::Result<()> = replace_with(&path, PUBLIC, Survives::PowerLoss, |file| {
            file.write_all(b"half")?;
            assert_eq!(list(directory.path())?, ["file"]);
            Err(ErrorKind::StorageFull.into())
        });
        assert_eq!(failed.unwrap_err().kind(), ErrorKind::StorageFull);
        assert_eq!(fs::read(&path).unwrap(), b"old");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn only_a_missing_directory_is_empty() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("name");
        assert!(list(&path).unwrap().is_empty());
        fs::write(&path, "").unwrap();
        assert_eq!(list(&path).unwrap_err().kind(), ErrorKind::NotADirectory);
    }
}
