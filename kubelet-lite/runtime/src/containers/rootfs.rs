//! A container's root file system: an overlay mount of its changes over the image's layers.

use std::fs;
use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::mount::{MsFlags, mount};
use rustix::fs::{AtFlags, CWD, Gid, Mode, OFlags, ResolveFlags, Uid, chownat, mkdirat, openat};

use super::directory::ContainerDirectory;
use runtime_contract::host::kernel::openat2;
use runtime_contract::host::user_namespace::{Ids, overlay_attributes};

/// Longest mount options, in bytes: the kernel takes one page.
const OPTIONS_LIMIT: usize = 4000;

#[derive(Debug, thiserror::Error)]
pub(crate) enum MountError {
    /// The kernel or the underlying file system does not support it; the image is copied instead.
    #[error("mount overlayfs: {0}")]
    OverlayRefused(Errno),
    #[error("{operation} {path:?}: {source}")]
    Io { operation: &'static str, path: PathBuf, source: io::Error },
}

/// Mounts the container's root over `layers`, the topmost first.
pub(crate) fn mount_overlay(
    directory: &ContainerDirectory,
    layers: &[PathBuf],
) -> Result<(), MountError> {
    for path in [directory.rootfs(), directory.upper(), directory.work()] {
        fs::create_dir_all(&path).map_err(failed("create", &path))?;
    }
    // Any user of the container may search its root.
    fs::set_permissions(directory.upper(), std::os::unix::fs::PermissionsExt::from_mode(0o755))
        .map_err(failed("create", &directory.upper()))?;
    let upper = (directory.upper(), directory.work());
    let options = options(layers, &upper.0, &upper.1);
    if options.len() < OPTIONS_LIMIT && layers.iter().all(|layer| is_plain(layer)) {
        overlay(&directory.rootfs(), &options)?;
        let_user_delete(&upper.1);
        return Ok(());
    }
    // Many layers or special characters: name them by descriptor, 17 characters each.
    let mut open = vec![];
    for layer in layers {
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let fd = openat(CWD, layer, flags, Mode::empty());
        open.push(fd.map_err(|errno| failed("open", layer)(errno.into()))?);
    }
    let named: Vec<PathBuf> =
        open.iter().map(|fd| PathBuf::from(format!("/proc/self/fd/{}", fd.as_raw_fd()))).collect();
    overlay(&directory.rootfs(), &self::options(&named, &upper.0, &upper.1))?;
    let_user_delete(&upper.1);
    Ok(())
}

/// The kernel closes its directories to everybody but root. Without root, the user could not delete them after
/// a crash. Best effort.
fn let_user_delete(work: &Path) {
    if Ids::users().is_complete() {
        return;
    }
    for directory in ["work", "work/incompat", "work/incompat/volatile"] {
        let mode = std::os::unix::fs::PermissionsExt::from_mode(0o700);
        let _ = fs::set_permissions(work.join(directory), mode);
    }
}

/// A container's changes are lost with it, so they need no sync: `volatile` saves one of the whole
/// underlying file system at each removal. Kernels before 5.10 do not support it.
fn overlay(target: &Path, options: &str) -> Result<(), MountError> {
    let try_with = |options: &str| {
        mount(Some("overlay"), target, Some("overlay"), MsFlags::empty(), Some(options))
    };
    match try_with(&format!("{options},volatile")) {
        Err(Errno::EINVAL) => try_with(options).map_err(MountError::OverlayRefused),
        other => other.map_err(MountError::OverlayRefused),
    }
}

fn options(layers: &[PathBuf], upper: &Path, work: &Path) -> String {
    let layers: Vec<String> = layers.iter().map(|layer| layer.display().to_string()).collect();
    let attributes = overlay_attributes();
    format!(
        "lowerdir={},upperdir={},workdir={}{attributes}",
        layers.join(":"),
        upper.display(),
        work.display()
    )
}

/// False for paths with characters that have a meaning in overlayfs' mount options.
fn is_plain(path: &Path) -> bool {
    path.to_str().is_some_and(|path| !path.contains([':', ',', '\\']))
}

/// Creates a directory with its parents, and resolves links within `root`. New ones belong to `owner`, or else
/// to this process.
pub(crate) fn create_directory(root: &Path, path: &Path, owner: Option<u32>) -> io::Result<()> {
    use rustix::io::Errno;
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let root = openat(CWD, root, flags, Mode::empty())?;
    let open = |path: &Path| openat2(&root, path, flags, Mode::empty(), ResolveFlags::IN_ROOT);
    let mut directory = open(Path::new("."))?;
    let mut prefix = PathBuf::from("/");
    for name in path {
        prefix.push(name);
        directory = match open(&prefix) {
            Err(Errno::NOENT) => {
                match mkdirat(&directory, name, Mode::from_raw_mode(0o755)) {
                    Err(Errno::EXIST) => {} // Another container of the volume was first.
                    made => made?,
                }
                let made = open(&prefix)?;
                if let Some(id) = owner {
                    let (user, group) = (Uid::from_raw(id), Gid::from_raw(id));
                    chownat(&made, c"", Some(user), Some(group), AtFlags::EMPTY_PATH)?;
                }
                made
            }
            other => other?,
        };
    }
    Ok(())
}

/// Mounts a new tmpfs for a pod's shared memory.
pub(crate) fn mount_shm(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)?;
    let flags = MsFlags::MS_NOEXEC | MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    Ok(mount(Some("shm"), path, Some("tmpfs"), flags, Some("mode=1777,size=67108864"))?)
}

fn failed(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> MountError {
    let path = path.to_owned();
    move |source| MountError::Io { operation, path, source }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_characters_are_not_put_into_options() {
        assert!(is_plain(Path::new("/var/lib/coracle")));
        for odd in ["/a:b", "/a,b", "/a\\b"] {
            assert!(!is_plain(Path::new(odd)), "{odd}");
        }
    }
}
