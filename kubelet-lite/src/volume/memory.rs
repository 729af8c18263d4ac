//! The tmpfs of a volume that may hold secrets: Secret, projected and downward API volumes. Blocking.
//!
//! Earlier releases wrote these to the disk. A running container would not see a tmpfs that is mounted over its
//! volume, and its token would expire, so such a volume stays on the disk until the pod has a new sandbox.

use std::path::Path;
use std::{fs, io};

use nix::errno::Errno;

use super::directory::is_mount_point;
use super::spec::Volume;
use crate::layout::Layout;
use crate::pod::types::Pod;
use crate::runtime::host::kernel::{Mounting, mount};
use crate::runtime::host::mounts::remove_directory;

/// The first Linux whose tmpfs can be mounted for a pod with `hostUsers: false`.
const IDMAPPED_TMPFS: (u32, u32) = (6, 3);

pub fn is_wanted(volume: &Volume) -> bool {
    volume.secret.is_some() || volume.projected.is_some() || volume.downward_api.is_some()
}

/// Mounts a tmpfs on an empty directory. Idempotent.
pub fn provide(pod: &Pod, path: &Path) -> io::Result<()> {
    if is_mount_point(path)? || fs::read_dir(path)?.next().is_some() {
        return Ok(());
    }
    if pod.spec.host_users == Some(false)
        && is_before(&fs::read_to_string("/proc/sys/kernel/osrelease")?, IDMAPPED_TMPFS)
    {
        tracing::warn!(path = %path.display(), "on disk: with hostUsers: false, a tmpfs needs Linux 6.3");
        return Ok(());
    }
    let tmpfs = |options| mount(path, Mounting::Tmpfs { options });
    match tmpfs("mode=755,noswap") {
        // `noswap` needs Linux 6.4 and root.
        Err(Errno::EINVAL | Errno::EPERM) => tmpfs("mode=755"),
        mounted => mounted,
    }
    .map_err(|errno| io::Error::other(format!("cannot mount a tmpfs: {}", errno.desc())))
}

/// Removes the volumes that are on the disk, of a pod without containers. True if there were any.
pub fn remove_from_disk(layout: &Layout, pod: &Pod) -> io::Result<bool> {
    let mut has_removed = false;
    for volume in pod.spec.volumes.iter().filter(|volume| is_wanted(volume)) {
        let path = layout.volume(pod.uid(), volume);
        if base::file::optional(is_mount_point(&path))? == Some(false) {
            remove_directory(&path)?;
            has_removed = true;
        }
    }
    Ok(has_removed)
}

fn is_before(release: &str, version: (u32, u32)) -> bool {
    let mut numbers = release.split(|sign: char| !sign.is_ascii_digit()).map(str::parse::<u32>);
    matches!((numbers.next(), numbers.next()), (Some(Ok(major)), Some(Ok(minor))) if (major, minor) < version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_are_compared_by_number() {
        for (release, is_old) in
            [("6.1.0-18-amd64\n", true), ("5.19.2", true), ("6.3-rc1", false), ("6.12.1", false)]
        {
            assert_eq!(is_before(release, IDMAPPED_TMPFS), is_old, "{release}");
        }
    }
}
