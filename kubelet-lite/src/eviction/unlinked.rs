//! Deleted files that containers hold open. They take space, and no walk of directories finds them.

use std::collections::{BTreeSet, HashMap};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use base::order::CollectOrdered;

/// Descriptors that are looked at in one process. Deleted files behind further ones do not count.
const MAX_DESCRIPTORS: usize = 65_536;

/// Bytes by device and inode.
type Files = HashMap<(u64, u64), u64>;

/// The files of each process that has some, with the sources of its mounts.
#[derive(Default)]
pub struct Unlinked(Vec<(BTreeSet<String>, Files)>);

impl Unlinked {
    /// Blocking. Empty on a host without `/proc`.
    pub fn on_disk_of(root: &Path) -> Self {
        let Some(disk) = size_of_disk(root) else { return Self::default() };
        let of_process = |entry: fs::DirEntry| {
            entry.file_name().to_str()?.parse::<u32>().ok()?;
            let files = Some(files(&entry.path(), disk)).filter(|files| !files.is_empty())?;
            let mounts = fs::read(entry.path().join("mountinfo")).ok()?;
            let mounts = String::from_utf8_lossy(&mounts);
            let sources = mounts.lines().filter_map(|line| line.split(' ').nth(3));
            Some((sources.map(str::to_owned).collect_set(), files))
        };
        Self(fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(of_process).collect())
    }

    /// A pod's processes are those that have its hosts file or a termination log mounted. That holds under every
    /// runtime, also without cgroups.
    pub fn bytes_of(&self, uid: &str) -> u64 {
        let marks = [format!("/{uid}/etc-hosts"), format!("/{uid}/containers/")];
        let is_mark = |source: &String| marks.iter().any(|mark| source.contains(mark));
        let own = self.0.iter().filter(|(sources, _)| sources.iter().any(is_mark));
        let files: HashMap<_, _> = own.flat_map(|(_, files)| files).collect();
        files.into_values().sum()
    }
}

fn files(process: &Path, disk: u64) -> Files {
    let file = |entry: fs::DirEntry| {
        let path = entry.path();
        // The link first, so that no file on a hanging mount is touched for nothing.
        fs::read_link(&path).ok()?.as_os_str().as_encoded_bytes().strip_suffix(b" (deleted)")?;
        let found = fs::metadata(&path).ok().filter(|found| found.is_file())?;
        (size_of_disk(&path)? == disk).then(|| ((found.dev(), found.ino()), found.blocks() * 512))
    };
    let entries = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
    entries.take(MAX_DESCRIPTORS).filter_map(file).collect()
}

/// In blocks. It tells disks apart: an overlay has a device number of its own, but the size of its upper disk.
fn size_of_disk(path: &Path) -> Option<u64> {
    rustix::fs::statvfs(path).ok().map(|disk| disk.f_blocks)
}
