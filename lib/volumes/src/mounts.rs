//! The signs that a disk is not mounted, for a host that has never had a volume on it.
//!
//! A restore would otherwise fill the root file system, and the later mount would hide the files. A disk that has
//! [`DEEDS`] is always taken as mounted, so that directory overrides these signs.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::DEEDS;

/// The directories below which disks are mounted by convention.
const MOUNT_PLACES: [&str; 2] = ["/media", "/mnt"];

/// Refuses a disk that lies on an unmounted file system of `/etc/fstab`.
pub fn require_listed(disk: &Path) -> io::Result<()> {
    let deeds = disk.join(DEEDS);
    if deeds.try_exists()? {
        return Ok(());
    }
    // A container may have neither table.
    let Ok(listed) = fs::read("/etc/fstab") else { return Ok(()) };
    let Ok(mounted) = fs::read("/proc/self/mounts") else { return Ok(()) };
    let listed = String::from_utf8_lossy(&listed);
    let mounted = String::from_utf8_lossy(&mounted);
    match unmounted_above(disk, &listed, &mounted) {
        None => Ok(()),
        Some(point) => Err(io::Error::other(format!(
            "/etc/fstab lists {}, which is not mounted; mount it, or create the directory {} to go on without it",
            point.display(),
            deeds.display()
        ))),
    }
}

/// True for a missing directory below `/mnt` or `/media` that would be created on the root file system.
pub fn needs_mount(disk: &Path) -> bool {
    let device = |path: &Path| path.metadata().ok().map(|found| found.dev());
    MOUNT_PLACES.iter().any(|place| disk.starts_with(place))
        && !disk.exists()
        && nearest_existing(disk).and_then(device) == device(Path::new("/"))
}

/// Refuses a disk with either sign.
pub fn require_present(disk: &Path) -> io::Result<()> {
    require_listed(disk)?;
    if needs_mount(disk) {
        return Err(io::Error::other(format!(
            "{} does not exist; mount that disk, or create the directory",
            disk.display()
        )));
    }
    Ok(())
}

/// `path` or its innermost ancestor that exists, if only as a link that leads nowhere.
pub fn nearest_existing(path: &Path) -> Option<&Path> {
    path.ancestors().find(|part| part.symlink_metadata().is_ok())
}

/// A mount point at or above `disk` that `listed` has and `mounted` lacks. Both are tables in the form of fstab(5).
fn unmounted_above(disk: &Path, listed: &str, mounted: &str) -> Option<PathBuf> {
    let real_disk = resolve(disk);
    let mounted = mount_points(mounted);
    // A chroot has no line for its root.
    let listed = mount_points(listed).into_iter().filter(|point| point.parent().is_some());
    // Only these are resolved, since another may be a server's that does not answer.
    let above = listed.filter(|point| disk.starts_with(point) || real_disk.starts_with(point));
    above.map(|point| resolve(&point)).find(|point| !mounted.contains(point))
}

fn mount_points(table: &str) -> Vec<PathBuf> {
    let lines = table.lines().filter(|line| !line.trim_start().starts_with('#'));
    let points = lines.filter_map(|line| line.split_whitespace().nth(1));
    points.map(|point| PathBuf::from(point.replace("\\040", " "))).collect()
}

/// Follows the links in the part of `path` that exists.
fn resolve(path: &Path) -> PathBuf {
    let resolved = path.ancestors().find_map(|part| {
        let real = part.canonicalize().ok()?;
        Some(real.join(path.strip_prefix(part).ok()?))
    });
    resolved.unwrap_or_else(|| path.to_owned()).components().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_unmounted_if_only_fstab_has_a_file_system_above_it() {
        let listed = "UUID=1 / ext4 defaults 0 1\n# /dev/sdd /pool/old ext4\n/swap none swap sw\n\
                      /dev/sdb /pool/ssd/ ext4\n/dev/sdc\t/pool/big\\040disk xfs nofail\n";
        for (disk, mounted, expected) in [
            ("/pool/ssd", "", Some("/pool/ssd")),
            ("/pool/ssd/volumes", "", Some("/pool/ssd")),
            ("/pool/ssd/volumes", "/dev/sdb /pool/ssd ext4 rw 0 0", None),
            ("/pool/big disk/volumes", "/dev/sdb /pool/ssd ext4 rw 0 0", Some("/pool/big disk")),
            ("/pool/ssd2", "", None),
            ("/pool/old", "", None),
        ] {
            let found = unmounted_above(Path::new(disk), listed, mounted);
            assert_eq!(found, expected.map(PathBuf::from), "{disk} {mounted}");
        }
    }

    #[test]
    fn a_link_hides_no_mount_point() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let real = root.path().canonicalize()?.join("real");
        let link = root.path().join("link");
        fs::create_dir(&real)?;
        std::os::unix::fs::symlink(&real, &link)?;
        let table = |point: &Path| format!("/dev/sdb {} ext4", point.display());
        let disk = link.join("volumes");
        for listed in [table(&real), table(&link)] {
            assert_eq!(unmounted_above(&disk, &listed, "").as_ref(), Some(&real));
            assert_eq!(unmounted_above(&disk, &listed, &table(&real)), None);
        }
        Ok(())
    }
}
