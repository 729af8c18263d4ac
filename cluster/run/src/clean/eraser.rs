//! The deletion of a data directory whose cluster and pods have been stopped.

use std::ffi::OsString;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use kubelet_lite::runtime::host::{mounts, tree};
use local::data_dir::{self, FORMAT};

use crate::host::rootless;
use crate::host::sudo_user::KubeconfigCopy;

/// Runs the hidden command behind `coracle rm`, whose only argument is the directory.
pub fn run(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    let mut arguments = arguments.into_iter();
    let (Some(directory), None) = (arguments.next(), arguments.next()) else {
        eprintln!("eraser: expected one argument, a data directory");
        return local::exit::usage();
    };
    local::exit::of_result(erase(Path::new(&directory)))
}

fn erase(directory: &Path) -> anyhow::Result<()> {
    ensure!(data_dir::exists(directory), "{} is no data directory of Coracle", directory.display());
    let _lock = data_dir::hold(directory)?;
    require_no_mounts(directory)?;
    if let Some(copy) = KubeconfigCopy::for_sudo_user(directory) {
        copy.remove();
    }
    rootless::enter_for_files(&data_dir::runtime_path(directory));
    empty(directory)?;
    // A mount point, a link, and a place that an administrator has made for this user stay.
    let stays = [
        ErrorKind::ResourceBusy,
        ErrorKind::DirectoryNotEmpty,
        ErrorKind::NotADirectory,
        ErrorKind::PermissionDenied,
    ];
    match fs::remove_dir(directory) {
        Err(error) if stays.contains(&error.kind()) => Ok(()),
        removed => removed.with_context(|| format!("cannot remove {}", directory.display())),
    }
}

/// Refuses a directory with a mount inside. Those of pods have ended with them, so it is somebody's disk.
pub fn require_no_mounts(directory: &Path) -> anyhow::Result<()> {
    let directory = directory.canonicalize()?;
    match mounts::mounts_below(&directory)?.iter().find(|point| **point != directory) {
        Some(point) => bail!(
            "{} is still mounted, and its files would be deleted; unmount it",
            point.display()
        ),
        None => Ok(()),
    }
}

/// Removes all that is in a data directory.
pub fn empty(directory: &Path) -> anyhow::Result<()> {
    for path in contents(directory)? {
        let is_tree = path.is_dir() && !path.is_symlink();
        let removed = if is_tree { tree::remove(&path) } else { fs::remove_file(&path) };
        removed.with_context(|| format!("cannot remove {}", path.display()))?;
    }
    Ok(())
}

/// With the marker of a data directory last, so that an interrupted removal can be repeated.
pub fn contents(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let entries =
        fs::read_dir(directory).with_context(|| format!("cannot read {}", directory.display()))?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<anyhow::Result<Vec<_>>>()?;
    paths.retain(|path| !path.ends_with("lost+found"));
    paths.sort_by_key(|path| path.ends_with(FORMAT));
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_removed_and_not_followed() -> anyhow::Result<()> {
        let (directory, outside) = (tempfile::tempdir()?, tempfile::tempdir()?);
        fs::write(outside.path().join("marker"), "")?;
        fs::create_dir_all(directory.path().join("store/wal"))?;
        std::os::unix::fs::symlink(outside.path(), directory.path().join("volumes"))?;
        require_no_mounts(directory.path())?;
        empty(directory.path())?;
        assert!(contents(directory.path())?.is_empty() && outside.path().join("marker").exists());
        Ok(())
    }
}
