//! The bin of released local volumes: a directory beside them, which they enter and leave by a rename.
//!
//! ```text
//! volumes/pvc-…  ◄──►  volumes/.bin/SECONDS-pvc-…  ──►  volumes/.bin/removing-SECONDS-pvc-…  ──►  gone
//! ```
//!
//! A volume is renamed before its removal, so none that a crash has left half removed can return. All is blocking.

use std::io::ErrorKind::{DirectoryNotEmpty, IsADirectory};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use base::file::{list, optional, parent, sync_directory};
use base::order::Order;
use objects::local_volume::PREFIX;

use crate::eviction::{Policy, Signal};
use crate::runtime::host::tree;

/// The name of the bin, among the volumes.
pub const DIRECTORY: &str = ".bin";
const REMOVING: &str = "removing-";
/// The list is an annotation of the Node, with some 80 bytes for each.
const MAX_VOLUMES: usize = 500;
/// The distance that the bin keeps from the thresholds of eviction, or a twentieth of a smaller disk.
const SPARED_BYTES: u64 = 1 << 30;
const SPARED_INODES: u64 = 50_000;

#[derive(Clone, Debug)]
pub struct Bin {
    volumes: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Kept {
    /// Unix time of the release.
    since: i64,
    /// The name that the directory had.
    name: String,
}

impl Kept {
    fn parse(entry: &str) -> Option<Self> {
        let (since, name) = entry.split_once('-').filter(|(_, name)| name.starts_with(PREFIX))?;
        Some(Self { since: since.parse().ok()?, name: name.to_owned() })
    }

    fn entry(&self) -> String {
        format!("{}-{}", self.since, self.name)
    }

    /// The name of its PersistentVolume, which k3s's directories only begin with.
    pub fn volume(&self) -> &str {
        self.name.split('_').next().unwrap_or_default()
    }

    pub fn until(&self, max_age: Duration) -> i64 {
        self.since.saturating_add_unsigned(max_age.as_secs())
    }
}

impl Bin {
    pub fn of(volumes: &Path) -> Self {
        Self { volumes: volumes.to_owned() }
    }

    fn directory(&self) -> PathBuf {
        self.volumes.join(DIRECTORY)
    }

    pub fn path(&self, kept: &Kept) -> PathBuf {
        self.directory().join(kept.entry())
    }

    /// The oldest first.
    pub fn contents(&self) -> io::Result<Vec<Kept>> {
        let entries = list(&self.directory())?;
        let mut all = Vec::from_iter(entries.iter().filter_map(|it| Kept::parse(it.to_str()?)));
        all.order();
        Ok(all)
    }

    pub fn latest(&self, volume: &str) -> io::Result<Option<Kept>> {
        Ok(self.contents()?.into_iter().rfind(|kept| kept.volume() == volume))
    }

    /// Moves a volume's directory here, if it exists. Of a borrowed volume, only the link moves.
    pub fn put(&self, path: &Path, now: i64) -> io::Result<()> {
        let Some(found) = optional(path.symlink_metadata())? else { return Ok(()) };
        if !found.is_dir() && !found.is_symlink() {
            return Err(io::ErrorKind::NotADirectory.into());
        }
        fs::DirBuilder::new().recursive(true).mode(0o700).create(self.directory())?;
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        rename(path, &self.path(&Kept { since: now, name }))
    }

    /// Moves a volume back to its place. False if it is not here, or if a backup has filled that place. It then stays
    /// under another name.
    pub fn take(&self, volume: &str) -> io::Result<bool> {
        let Some(kept) = self.latest(volume)? else { return Ok(false) };
        match rename(&self.path(&kept), &self.volumes.join(&kept.name)) {
            Err(error) if matches!(error.kind(), DirectoryNotEmpty | IsADirectory) => {
                let aside = Kept { name: format!("{volume}.replaced"), ..kept };
                rename(&self.path(&kept), &self.path(&aside)).map(|()| false)
            }
            moved => Ok(optional(moved)?.is_some()),
        }
    }

    /// Removes the volumes that are due, and the oldest ones while there are too many or `is_short` holds. True if
    /// that has removed any.
    pub fn sweep(
        &self,
        is_due: impl Fn(&Kept) -> bool,
        is_short: impl Fn() -> bool,
    ) -> io::Result<bool> {
        let mut has_removed = self.finish_removals()?;
        let (due, others): (Vec<_>, Vec<_>) = self.contents()?.into_iter().partition(is_due);
        let excess = others.len().saturating_sub(MAX_VOLUMES);
        let early = others.iter().enumerate().take_while(|(at, _)| *at < excess || is_short());
        let early = early.map(|(_, kept)| kept).inspect(|kept| {
            tracing::warn!(
                volume = kept.volume(),
                "a released volume leaves the bin early, to make room"
            );
        });
        for kept in due.iter().chain(early) {
            let doomed = self.directory().join(format!("{REMOVING}{}", kept.entry()));
            optional(rename(&self.path(kept), &doomed))?;
            optional(tree::remove(&doomed))?;
            has_removed = true;
        }
        Ok(has_removed)
    }

    fn finish_removals(&self) -> io::Result<bool> {
        let mut entries = list(&self.directory())?;
        entries.retain(|entry| entry.as_encoded_bytes().starts_with(REMOVING.as_bytes()));
        for entry in &entries {
            optional(tree::remove(&self.directory().join(entry)))?;
        }
        Ok(!entries.is_empty())
    }

    /// True if the bin's disk is near the point at which pods are evicted.
    pub fn is_short_of_space(&self, policy: &Policy) -> bool {
        [(Signal::Disk, SPARED_BYTES), (Signal::Inodes, SPARED_INODES)].into_iter().any(
            |(signal, spared)| {
                signal.measure(&self.volumes).is_some_and(|disk| {
                    let threshold = policy.threshold(signal, disk.capacity);
                    disk.available < threshold.saturating_add(spared.min(disk.capacity / 20))
                })
            },
        )
    }
}

fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_directory(parent(to))?;
    sync_directory(parent(from))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A bin into which these volumes were put, one in each second.
    fn filled(root: &Path, names: &[&str]) -> io::Result<Bin> {
        let bin = Bin::of(root);
        for (name, now) in names.iter().zip(9..) {
            fs::create_dir(root.join(name))?;
            fs::write(root.join(name).join("rows"), name)?;
            bin.put(&root.join(name), now)?;
        }
        Ok(bin)
    }

    fn volumes(bin: &Bin) -> io::Result<Vec<String>> {
        Ok(bin.contents()?.iter().map(|kept| kept.volume().to_owned()).collect())
    }

    #[test]
    fn a_volume_returns_under_its_former_name() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let bin = filled(root.path(), &["pvc-a_shop_data", "pvc-b"])?;
        assert_eq!(volumes(&bin)?, ["pvc-a", "pvc-b"]);
        assert!(bin.take("pvc-a")? && !bin.take("pvc-a")?);
        assert!(root.path().join("pvc-a_shop_data/rows").exists());

        fs::create_dir_all(root.path().join("pvc-b/newer"))?;
        assert!(!bin.take("pvc-b")? && root.path().join("pvc-b/newer").exists());
        assert_eq!(volumes(&bin)?, ["pvc-b.replaced"]);
        Ok(())
    }

    #[test]
    fn the_oldest_go_first_and_only_while_space_is_short() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let bin = filled(root.path(), &["pvc-d", "pvc-c", "pvc-b", "pvc-a"])?;
        assert!(!bin.sweep(|_| false, || false)?);
        let is_short = || bin.contents().is_ok_and(|all| all.len() > 2);
        assert!(bin.sweep(|kept| kept.volume() == "pvc-a", is_short)?);
        assert_eq!(volumes(&bin)?, ["pvc-c", "pvc-b"]);
        Ok(())
    }

    #[test]
    fn a_half_removed_volume_never_returns() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let bin = Bin::of(root.path());
        fs::create_dir_all(bin.directory().join("removing-9-pvc-a/rest"))?;
        assert!(!bin.take("pvc-a")?);
        assert!(bin.sweep(|_| false, || false)?);
        assert!(list(&bin.directory())?.is_empty());
        Ok(())
    }
}
