//! Simulated power loss of a killed member.
//!
//! Only synced data is certain to survive. Of the rest a random part is kept: of each file's pages
//! written since its last sync none, some or all; its growth not at all, as zeros, or with some of
//! the pages; and of directory changes a prefix, because file systems journal them in order.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::io::ErrorKind::{AlreadyExists, NotFound};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use base::file::optional;
use rand::RngExt;
use rand::rngs::StdRng;

use super::journal::{Name, PAGE, Pages};
use super::volume::SAVED;
use super::{DiskError, io_error};

/// Extent to which unsynced data is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossMode {
    /// Nothing had been written back yet, as is likely soon after a write.
    All,
    /// A random part.
    Some,
}

/// Statistics of a power loss.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LossStatistics {
    /// Reverted pages, and unsynced ones that were kept.
    pub pages: usize,
    pub pages_kept: usize,
    /// Files that shrank to their synced size.
    pub growths: usize,
    /// Reverted directory changes, and unsynced ones that were kept.
    pub names: usize,
    pub names_kept: usize,
}

/// Reverts unsynced changes of the volume at `root` by its `journal`. No process may use it.
pub fn power_loss(
    root: &Path,
    journal: &Path,
    loss_mode: LossMode,
    rng: &mut StdRng,
) -> Result<LossStatistics, DiskError> {
    let mut lost = LossStatistics::default();
    let inodes = inodes(root)?;
    let journals = journal.join("pages");
    for entry in fs::read_dir(&journals).map_err(io_error("list", &journals))? {
        let path = entry.map_err(io_error("list", &journals))?.path();
        let name = path.file_name().and_then(|name| name.to_str());
        let inode = name.and_then(|name| name.parse::<u64>().ok());
        let bytes = fs::read(&path).map_err(io_error("read", &path))?;
        // A deleted file is gone with the process.
        if let Some(file) = inode.and_then(|inode| inodes.get(&inode))
            && let Some(pages) = super::journal::pages(&bytes)
        {
            lose_pages(file, &pages, loss_mode, rng, &mut lost)
                .map_err(io_error("change", file))?;
        }
        fs::remove_file(&path).map_err(io_error("remove", &path))?;
    }
    let names = journal.join("names");
    let unsynced = super::journal::unsynced_names(&names)?;
    let kept = (share(loss_mode, rng) * unsynced.len() as f64).round() as usize;
    let saved = root.join(SAVED);
    for name in unsynced[kept..].iter().rev() {
        match undo(name, &saved) {
            Ok(()) => lost.names += 1,
            // A later change stands in its way, and so has made it durable too: the synced removal of its
            // directory, or a call that the kill has kept out of the journal.
            Err(error) if matches!(error.kind(), NotFound | AlreadyExists) => {}
            Err(error) => return Err(io_error("undo names in", root)(error)),
        }
    }
    lost.names_kept = unsynced.len() - lost.names;
    // The saved files are no longer needed.
    fs::remove_dir_all(&saved).map_err(io_error("remove", &saved))?;
    fs::create_dir(&saved).map_err(io_error("create directory", &saved))?;
    fs::write(&names, "").map_err(io_error("write", &names))?;
    Ok(lost)
}

/// A path for each inode.
fn inodes(root: &Path) -> Result<BTreeMap<u64, PathBuf>, DiskError> {
    let mut found = BTreeMap::new();
    let mut directories = vec![root.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(&directory).map_err(io_error("list", &directory))? {
            let path = entry.map_err(io_error("list", &directory))?.path();
            let about = path.symlink_metadata().map_err(io_error("look at", &path))?;
            if about.is_dir() {
                directories.push(path);
            } else if about.is_file() {
                found.insert(about.ino(), path);
            }
        }
    }
    Ok(found)
}

/// The share of unsynced pages that is kept: often none or all.
fn share(loss_mode: LossMode, rng: &mut StdRng) -> f64 {
    match (loss_mode, rng.random_range(0..4)) {
        (LossMode::All, _) | (LossMode::Some, 0) => 0.0,
        (LossMode::Some, 1) => 1.0,
        (LossMode::Some, _) => rng.random(),
    }
}

fn lose_pages(
    path: &Path,
    pages: &Pages,
    loss_mode: LossMode,
    rng: &mut StdRng,
    lost: &mut LossStatistics,
) -> io::Result<()> {
    let file = OpenOptions::new().read(true).write(true).open(path)?;
    let size = file.metadata()?.len();
    let share = share(loss_mode, rng);
    for (page, before) in &pages.before {
        if rng.random_bool(share) {
            lost.pages_kept += 1;
            continue;
        }
        restore(&file, *page, before)?;
        lost.pages += 1;
    }
    // The file system may have the new size without the pages, which then read as zeros.
    let loses_size = loss_mode == LossMode::All || rng.random();
    if size > pages.size && loses_size {
        file.set_len(pages.size)?;
        lost.growths += 1;
    } else if size < pages.size {
        // Pages beyond the synced size are either cut off or kept.
        if loses_size {
            for (page, before) in &pages.before {
                restore(&file, *page, before)?;
            }
            file.set_len(pages.size)?;
        } else {
            file.set_len(size)?;
        }
    }
    Ok(())
}

fn restore(file: &File, page: u64, before: &[u8]) -> io::Result<()> {
    let mut content = before.to_vec();
    let at = page * PAGE as u64;
    let end = file.metadata()?.len().max(at + before.len() as u64);
    let inside = usize::try_from(end - at).map_or(PAGE, |length| length.min(PAGE));
    content.resize(inside, 0);
    file.write_all_at(&content, at)
}

fn undo(name: &Name, saved: &Path) -> io::Result<()> {
    match name {
        Name::Create { path } => optional(fs::remove_file(path)).map(drop),
        Name::MakeDirectory { path } => optional(fs::remove_dir_all(path)).map(drop),
        Name::RemoveDirectory { path } => fs::create_dir(path),
        Name::Rename { from, to, saved: replaced } => {
            // Checked first: half an undo would leave no file under a name that always had one.
            let replaced =
                replaced.as_ref().map(|name| saved.join(name).canonicalize()).transpose()?;
            fs::rename(to, from)?;
            replaced.map_or(Ok(()), |file| fs::hard_link(file, to))
        }
        Name::Remove { path, saved: Some(name) } => fs::hard_link(saved.join(name), path),
        // There was no file to save.
        Name::Remove { saved: None, .. } => Ok(()),
    }
}
