//! The cache of public blobs and manifests that a user's clusters share.
//!
//! ```text
//! <key>.blob       content as a registry delivered it; the key is a hash of the registry's name and the digest
//! <random>.part    an entry that is being written; locked by its process
//! ```
//!
//! Every cluster can write here, so none trusts what it finds: content is copied out and then verified. So the
//! cache needs neither `fsync` nor a lock for readers. The entry of a tag has a digest, which cannot be verified, and
//! is believed only on request. Any entry may vanish at any time.
//! A failure of the cache never fails a pull, which then asks the registry.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use base::file;
use base::order::Order;
use data_encoding::HEXLOWER;
use runtime_contract::host::untrusted;
use sha2::{Digest, Sha256};

use super::digest;
use super::error::Error;
use super::limits::read_document;

/// Limits of the cache, beyond which the least recently used blobs go. The images of deleted clusters get as much room
/// again.
const MAX_BYTES: u64 = 20 << 30;
const MAX_ENTRIES: usize = 10_000;
/// The cache takes at most one part in so many of the space that would be free without it.
const FREE_SPACE_DIVISOR: u64 = 4;
const COMPLETE: &str = "blob";
const PARTIAL: &str = "part";

/// A directory of cached content, which need not exist. All work is blocking file IO.
#[derive(Clone, Debug)]
pub struct Cache {
    directory: PathBuf,
    pub(super) trusts_tags: bool,
    pub(super) takes_layers: bool,
}

struct Entry {
    path: PathBuf,
    bytes: u64,
    used: SystemTime,
}

impl Cache {
    pub fn new(directory: PathBuf) -> Self {
        Self { directory, trusts_tags: false, takes_layers: true }
    }

    /// Chooses whether the cache's tags stand in for a registry that is out of reach.
    pub fn trusting_tags(self, trusts_tags: bool) -> Self {
        Self { trusts_tags, ..self }
    }

    /// Leaves new layers out, for a cluster whose shared store has them already.
    pub fn without_layers(self) -> Self {
        Self { takes_layers: false, ..self }
    }

    /// The cache below a user's directory of caches, unless that belongs to somebody else, as under `sudo -E`.
    pub fn below(caches: &Path) -> Option<Self> {
        let directory = caches.join("coracle/images");
        let owner = directory.ancestors().find_map(|path| path.metadata().ok())?.uid();
        (owner == nix::unistd::geteuid().as_raw()).then(|| Self::new(directory))
    }

    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Creates a missing directory, closed to other users.
    pub fn create(&self) -> Result<(), Error> {
        let created = DirBuilder::new().recursive(true).mode(0o700).create(&self.directory);
        created.map_err(Error::io("create", &self.directory))
    }

    /// Removes all entries, and returns their size. Other files in the directory stay.
    pub fn clear(&self) -> Result<u64, Error> {
        let entries = self.sweep()?;
        entries.iter().try_for_each(|entry| remove(&entry.path))?;
        Ok(total_bytes(&entries))
    }

    /// Opens an entry, and counts that as a use. The caller has to verify the content.
    pub(super) fn open(&self, registry: &str, digest: &str) -> Option<File> {
        let path = self.path(registry, digest);
        let opened = untrusted::open(&path).ok()?;
        if let Err(error) = opened.set_modified(SystemTime::now()) {
            tracing::debug!(?path, %error, "cannot record the use of a cached blob");
        }
        Some(opened)
    }

    /// A verified manifest or index.
    pub(super) fn document(&self, registry: &str, digest: &str) -> Option<Vec<u8>> {
        let read = read_document(self.open(registry, digest)?, digest);
        let intact = read.ok().filter(|bytes| digest::of_bytes(bytes) == digest);
        if intact.is_none() {
            self.discard(registry, digest);
        }
        intact
    }

    /// Removes an entry that has failed its verification.
    pub(super) fn discard(&self, registry: &str, digest: &str) {
        tracing::warn!(digest, "a damaged blob of the image cache is downloaded again");
        if let Err(error) = remove(&self.path(registry, digest)) {
            tracing::warn!(%error, "a damaged blob stays in the image cache");
        }
    }

    /// Adds an entry of `bytes` bytes, unless it is larger than the cache.
    pub(super) fn add(
        &self,
        registry: &str,
        digest: &str,
        mut content: impl Read,
        bytes: u64,
    ) -> Result<(), Error> {
        self.create()?;
        if !self.make_room(bytes)? {
            return Ok(());
        }
        let partial = self.directory.join(format!("{:064x}.{PARTIAL}", rand::random::<u128>()));
        let written = File::create_new(&partial).and_then(|mut target| {
            target.lock()?;
            io::copy(&mut content, &mut target)?;
            fs::rename(&partial, self.path(registry, digest))
        });
        remove(&partial)?;
        // A sweep may have taken the file before it was locked.
        file::optional(written).map(drop).map_err(Error::io("write", partial))
    }

    /// Evicts entries until `bytes` more fit. False if they never would.
    pub(super) fn make_room(&self, bytes: u64) -> Result<bool, Error> {
        let entries = self.sweep()?;
        let room = room(&self.directory, total_bytes(&entries))?;
        let Some(room) = room.checked_sub(bytes) else { return Ok(false) };
        evictions(entries, room).iter().try_for_each(|entry| remove(&entry.path))?;
        Ok(true)
    }

    /// Removes the partial files of processes that have died, and lists the entries.
    fn sweep(&self) -> Result<Vec<Entry>, Error> {
        let mut entries = vec![];
        for name in file::list(&self.directory).map_err(Error::io("list", &self.directory))? {
            let path = self.directory.join(&name);
            let ending = name.to_str().and_then(own_ending);
            // Another process may have removed it since.
            let Some(found) = path.symlink_metadata().ok().filter(|found| found.is_file()) else {
                continue;
            };
            if ending == Some(COMPLETE) {
                let used = found.modified().map_err(Error::io("read", &path))?;
                entries.push(Entry { path, bytes: found.len(), used });
            } else if ending == Some(PARTIAL)
                && untrusted::open(&path).is_ok_and(|open| open.try_lock_shared().is_ok())
            {
                remove(&path)?;
            }
        }
        Ok(entries)
    }

    /// The registry is part of the key, so that none obtains another's content by naming its digest.
    fn path(&self, registry: &str, digest: &str) -> PathBuf {
        let key = HEXLOWER.encode(&Sha256::digest(format!("{registry} {digest}")));
        self.directory.join(format!("{key}.{COMPLETE}"))
    }
}

/// The bytes that content which nobody needs at present may take in a directory, where it takes `taken` now.
pub(super) fn room(directory: &Path, taken: u64) -> Result<u64, Error> {
    let disk = rustix::fs::statvfs(directory).map_err(io::Error::from);
    let disk = disk.map_err(Error::io("measure", directory))?;
    let free = disk.f_bavail.saturating_mul(disk.f_frsize);
    Ok(MAX_BYTES.min(free.saturating_add(taken) / FREE_SPACE_DIVISOR))
}

/// The ending of a file name that has the form of the cache's.
fn own_ending(name: &str) -> Option<&str> {
    let (key, ending) = name.split_once('.')?;
    (key.len() == 64 && key.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(ending)
}

fn total_bytes(entries: &[Entry]) -> u64 {
    entries.iter().map(|entry| entry.bytes).fold(0, u64::saturating_add)
}

/// The least recently used entries, without which the rest fits into `room` bytes.
fn evictions(mut entries: Vec<Entry>, room: u64) -> Vec<Entry> {
    entries.order_by(|a, b| b.used.cmp(&a.used));
    let mut sum = 0_u64;
    let fitting = entries.iter().take(MAX_ENTRIES).take_while(|entry| {
        sum = sum.saturating_add(entry.bytes);
        sum <= room
    });
    let kept = fitting.count();
    entries.split_off(kept)
}

fn remove(path: &Path) -> Result<(), Error> {
    file::optional(fs::remove_file(path)).map(drop).map_err(Error::io("remove", path))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_least_recently_used_entries_go_first() {
        let entry = |(bytes, second): (u64, u64)| Entry {
            path: PathBuf::new(),
            bytes,
            used: SystemTime::UNIX_EPOCH + Duration::from_secs(second),
        };
        let rows: [(u64, &[u64]); 4] =
            [(60, &[]), (59, &[20]), (30, &[10, 20]), (0, &[30, 10, 20])];
        for (room, expected) in rows {
            let evicted = evictions([(10, 2), (20, 1), (30, 3)].map(entry).into(), room);
            let sizes: Vec<u64> = evicted.iter().map(|entry| entry.bytes).collect();
            assert_eq!(sizes, expected, "{room}");
        }
    }

    #[test]
    fn clearing_spares_running_writers_and_foreign_files() {
        let directory = tempfile::tempdir().unwrap();
        let cache = Cache::new(directory.path().to_owned());
        let digest = digest::of_bytes(b"abc");
        cache.add("a.test", &digest, b"abc".as_slice(), 3).unwrap();
        assert_eq!(cache.document("a.test", &digest).unwrap(), b"abc");
        assert_eq!(cache.document("b.test", &digest), None);

        let names = [format!("{:064}.part", 1), format!("{:064}.part", 2), "own.blob".to_owned()];
        let paths = names.map(|name| directory.path().join(name));
        let files = paths.each_ref().map(|path| File::create(path).unwrap());
        files[0].lock().unwrap();
        assert_eq!(cache.clear().unwrap(), 3);
        assert_eq!(paths.map(|path| path.exists()), [true, false, true]);
    }
}
