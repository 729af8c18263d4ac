//! The ids of data directories: this member's own, and those that it has seen behind the other members' ids.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use serde::{Deserialize, Serialize};

use super::ids::unix_millis;
use crate::data_dir::{io_error, replace_file};
use crate::disk::Disk;
use crate::open_error::OpenError;
use crate::raft::types::Membership;
use crate::work;

/// The id of a directory whose member has applied no leader's entry.
pub(crate) const BLANK: u64 = 0;
/// Ids from here on sort by age: these ones are followed by 42 bits of time and 12 random ones. Those of 0.3.0 are random.
pub(super) const FIRST_DATED: u64 = u64::MAX << 54;

/// The data directories that stand behind the member ids of a cluster.
///
/// Member and cluster ids follow from flags and snapshots, so a wiped or restored directory can have those of a
/// former one. A directory therefore draws an id once its member has applied a leader's entry, and members
/// note each other's. Every call names both ends' directories, and is refused if the callee knows better.
///
/// The task in [`standing`](super::standing) decides what is noted; this type only keeps it.
#[derive(Debug)]
pub(crate) struct Directories {
    /// `None` while the file is damaged. The member then names no directory, until a peer tells it its own.
    known: Mutex<Option<Known>>,
    /// `None` for a member in memory.
    file: Option<(Arc<dyn Disk>, PathBuf)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Known {
    pub own: u64,
    /// By member id. Former members stay.
    pub peers: BTreeMap<u64, u64>,
}

#[derive(Serialize, Deserialize)]
struct File {
    directories: Known,
    /// CRC32C of `directories` as JSON.
    checksum: u32,
}

impl Known {
    /// A directory with a new id, which has met nobody.
    pub fn drawn() -> Self {
        let own = FIRST_DATED | (unix_millis() << 12) | rand::random_range(0..1 << 12);
        Self { own, ..Self::default() }
    }

    fn checksum(&self) -> u32 {
        crc32c::crc32c(&serde_json::to_vec(self).expect("numbers are valid JSON"))
    }
}

impl Directories {
    pub fn in_memory() -> Self {
        Self { known: Mutex::new(Some(Known::default())), file: None }
    }

    pub fn open(disk: Arc<dyn Disk>, path: PathBuf) -> Result<Self, OpenError> {
        let bytes = base::file::optional(std::fs::read(&path)).map_err(io_error("read", &path))?;
        let known = bytes.map_or(Some(Known::default()), |bytes| parse(&path, &bytes));
        Ok(Self { known: Mutex::new(known), file: Some((disk, path)) })
    }

    fn lock(&self) -> MutexGuard<'_, Option<Known>> {
        self.known.lock().expect("no code panics while it holds the directories")
    }

    pub fn known(&self) -> Option<Known> {
        self.lock().clone()
    }

    /// This member's directory; `None` if that is unknown.
    pub fn own(&self) -> Option<u64> {
        self.lock().as_ref().map(|known| known.own)
    }

    /// The directory that was noted for the member `id`.
    pub fn of_peer(&self, id: u64) -> Option<u64> {
        self.lock().as_ref()?.peers.get(&id).copied()
    }

    /// The members that were peers, and are none of `members`.
    pub fn former(&self, members: &Membership) -> Vec<u64> {
        // 0.3.0 has left a blank directory with the note of a leader that it never followed.
        let known = self.known().filter(|known| known.own != BLANK).unwrap_or_default();
        known.peers.into_keys().filter(|id| members.get_node(id).is_none()).collect()
    }

    /// Replaces what is known, once that is durable: a peer must never know more than a restart does.
    pub async fn save(&self, known: Known) -> io::Result<()> {
        let has_changed = self.lock().as_ref() != Some(&known);
        if let Some((disk, path)) = self.file.clone().filter(|_| has_changed) {
            let file = File { checksum: known.checksum(), directories: known.clone() };
            let bytes = serde_json::to_vec(&file).expect("numbers are valid JSON");
            work::blocking_io(move || replace_file(&*disk, &path, &bytes)).await?;
        }
        *self.lock() = Some(known);
        Ok(())
    }
}

fn parse(path: &Path, bytes: &[u8]) -> Option<Known> {
    let file = serde_json::from_slice::<File>(bytes).ok();
    let whole = file.filter(|file| file.checksum == file.directories.checksum());
    if whole.is_none() {
        tracing::warn!(file = %path.display(), "a file is damaged, and is rebuilt from the other members");
    }
    whole.map(|file| file.directories)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::OsDisk;

    #[tokio::test]
    async fn a_damaged_file_gives_no_wrong_id() {
        let dir = crate::scratch::in_memory();
        let path = dir.path().join("directories.json");
        let open = || Directories::open(OsDisk::shared(), path.clone()).expect("it is readable");
        assert_eq!(open().own(), Some(BLANK));
        let known = Known { own: u64::MAX, peers: [(2, 77)].into() };
        open().save(known.clone()).await.expect("it is written");
        assert_eq!(open().known(), Some(known));
        let whole = std::fs::read(&path).expect("it is readable");
        for at in 0..whole.len() {
            let mut bytes = whole.clone();
            bytes[at] ^= 1;
            std::fs::write(&path, bytes).expect("it is written");
            assert_eq!(open().known(), None, "byte {at}");
        }
    }
}
