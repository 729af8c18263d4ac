//! The check that the kernel has the file system of containers.

use nix::mount::{MsFlags, mount};

use crate::containers::Unsupported;

/// Fails with a reason if the kernel does not support overlayfs.
pub fn overlayfs() -> Result<(), Unsupported> {
    let is_listed = || match std::fs::read_to_string("/proc/filesystems") {
        Ok(known) => Ok(known.split_whitespace().any(|name| name == "overlay")),
        Err(error) => Err(Unsupported::FileSystemsUnreadable(error.to_string())),
    };
    if is_listed()? {
        return Ok(());
    }
    // Fails for lack of layers, after the kernel has loaded the module; also in a user namespace.
    _ = mount(Some("overlay"), "/", Some("overlay"), MsFlags::MS_SILENT, None::<&str>);
    if is_listed()? {
        return Ok(());
    }
    Err(Unsupported::NoOverlay)
}
