//! The file system of the data directory.

use std::path::Path;

use kubelet_lite::config::MIN_FREE_DISK_BYTES;
use nix::sys::statfs::{self, FsType};
use nix::sys::statvfs::FsFlags;
use nix::unistd::{AccessFlags, access};

use super::finding::{Finding, quoted};

const CHECK: &str = "disk";
/// Less is used up by a few images.
const ROOMY_BYTES: u64 = 1 << 30;
/// File systems that cannot hold the changes of an overlay.
const NO_UPPER: [(FsType, &str); 4] = [
    (statfs::OVERLAYFS_SUPER_MAGIC, "overlayfs"),
    (statfs::NFS_SUPER_MAGIC, "NFS"),
    (statfs::ECRYPTFS_SUPER_MAGIC, "eCryptfs"),
    // Windows' drives under WSL 2.
    (FsType(0x0102_1997), "9p"),
];
const ZFS: FsType = FsType(0x2fc1_2fc1);
/// The first release of OpenZFS that can hold them.
const ZFS_WITH_UPPER: (u32, u32) = (2, 2);
const ELSEWHERE: &str =
    "coracle up --data-dir DIR  # on a local disk, or a volume of the container";

struct Facts {
    is_writable: bool,
    free_bytes: u64,
    /// The name of the file system, if it cannot hold the changes of an overlay.
    unsuited: Option<&'static str>,
    is_noexec: bool,
}

pub fn check(data_dir: &Path) -> Finding {
    let nearest = data_dir.ancestors().find(|path| path.exists()).unwrap_or(data_dir);
    let found = match statfs::statfs(nearest) {
        Ok(found) => found,
        Err(errno) => {
            let cause = format!("cannot examine {}: {}", nearest.display(), errno.desc());
            return Finding::problem(CHECK, cause, ELSEWHERE);
        }
    };
    let zfs = std::fs::read_to_string("/sys/module/zfs/version").unwrap_or_default();
    let facts = Facts {
        is_writable: nearest.is_dir() && access(nearest, AccessFlags::W_OK).is_ok(),
        free_bytes: found.blocks_available().saturating_mul(found.block_size() as u64),
        unsuited: unsuited(found.filesystem_type(), &zfs),
        is_noexec: found.flags().contains(FsFlags::ST_NOEXEC),
    };
    judge(nearest, &facts)
}

fn unsuited(kind: FsType, zfs_version: &str) -> Option<&'static str> {
    let mut numbers =
        zfs_version.split(|letter: char| !letter.is_ascii_digit()).flat_map(str::parse);
    if kind == ZFS && numbers.next().zip(numbers.next()).is_some_and(|own| own < ZFS_WITH_UPPER) {
        return Some("ZFS before 2.2");
    }
    NO_UPPER.iter().find(|(known, _)| *known == kind).map(|(_, name)| *name)
}

fn judge(path: &Path, facts: &Facts) -> Finding {
    let (name, free) = (path.display(), facts.free_bytes >> 20);
    let usage = format!("df -h {}  # then make room", quoted(path));
    match (facts.unsuited, facts.free_bytes) {
        _ if !facts.is_writable => {
            let cause = format!("{name} is not a directory that this user may write");
            Finding::problem(CHECK, cause, "coracle up --data-dir DIR  # or run this as its owner")
        }
        (_, ..MIN_FREE_DISK_BYTES) => Finding::problem(
            CHECK,
            format!("{name} has {free} MiB free, so the node evicts its pods"),
            usage,
        ),
        (Some(kind), _) if facts.is_noexec => {
            let cause = format!("{name} is on {kind} and mounted noexec, so no container starts");
            Finding::problem(CHECK, cause, ELSEWHERE)
        }
        (Some(kind), _) => {
            let cause =
                format!("{name} is on {kind}, so each container gets a whole copy of its image");
            Finding::warning(CHECK, cause, ELSEWHERE)
        }
        (None, ..ROOMY_BYTES) => {
            Finding::warning(CHECK, format!("{name} has only {free} MiB free"), usage)
        }
        (None, _) => Finding::ok(CHECK, format!("{name} has {} GiB free", free >> 10)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkup::finding::Status;

    #[test]
    fn zfs_holds_an_overlay_from_version_2_2_on() {
        let versions = ["2.1.11-1\n", "2.2.0-0ubuntu1", "2.10.1", ""];
        assert_eq!(versions.map(|one| unsuited(ZFS, one).is_none()), [false, true, true, true]);
    }

    #[test]
    fn what_keeps_pods_from_running_is_a_problem() {
        let (ext4, overlay) = (statfs::EXT4_SUPER_MAGIC, statfs::OVERLAYFS_SUPER_MAGIC);
        for (is_writable, free_mebibytes, kind, is_noexec, expected) in [
            (true, 5000, ext4, true, Status::Ok),
            (true, 500, ext4, false, Status::Warning),
            (true, 99, ext4, false, Status::Problem),
            (false, 5000, ext4, false, Status::Problem),
            (true, 5000, overlay, false, Status::Warning),
            (true, 5000, FsType(0x0102_1997), false, Status::Warning),
            (true, 5000, overlay, true, Status::Problem),
        ] {
            let (free_bytes, unsuited) = (free_mebibytes << 20, unsuited(kind, ""));
            let facts = Facts { is_writable, free_bytes, unsuited, is_noexec };
            let finding = judge(Path::new("/data"), &facts);
            assert_eq!(finding.status, expected, "{finding}");
        }
    }
}
