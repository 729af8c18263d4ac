//! Simulated disk, which loses unsynced data in a power loss.
//!
//! Files are real, in the run's own directory, and hold everything that was written, synced or not:
//! they stand for the page cache, which survives a killed process. The synced content is kept
//! separately. A power loss restores it, with a random part of later writes: each sector of 512
//! bytes is kept or not, and so is growth, and so are unsynced changes of directories.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use store::{Disk, DiskFile};

use super::random::Random;

/// Size of atomic writes.
const SECTOR: usize = 512;

/// A member's disk. Clones share it. It survives the processes that use it.
#[derive(Clone, Debug)]
pub struct SimulatedDisk(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    random: Random,
    /// Synced content of each file.
    durable: BTreeMap<PathBuf, Vec<u8>>,
    /// Unsynced changes of directories, in order.
    names: Vec<NameChange>,
    /// Files whose sync has failed, with their cached content at that time: the kernel marks these
    /// pages clean, and no later sync writes them.
    failed: BTreeMap<PathBuf, Vec<u8>>,
    faults: Faults,
    /// Set when a fault has stopped the machine or the process.
    down: Option<Down>,
    /// Number of changes so far.
    changes: u64,
}

/// Part of the system that a fault stopped during a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Down {
    /// The machine: unsynced data may be lost.
    Power,
    /// The process: written data stays in the cache.
    Process,
}

/// Faults of the disk.
#[derive(Clone, Copy, Debug, Default)]
pub struct Faults {
    /// Stops the machine or process at the change with this number from now.
    pub ends_after: Option<(Down, u64)>,
    /// The next sync fails and loses its data.
    pub sync_fails: bool,
    /// The disk is full.
    pub full: bool,
}

#[derive(Debug)]
enum NameChange {
    Created(PathBuf),
    /// With the synced content of the replaced file.
    Renamed {
        from: PathBuf,
        to: PathBuf,
        replaced: Option<Vec<u8>>,
    },
    /// With the synced content of the removed file.
    Removed {
        path: PathBuf,
        held: Vec<u8>,
    },
}

impl NameChange {
    fn directory(&self) -> Option<&Path> {
        match self {
            Self::Created(path) | Self::Renamed { to: path, .. } | Self::Removed { path, .. } => {
                path.parent()
            }
        }
    }
}

fn is_over() -> io::Error {
    io::Error::other("the machine or the process has ended")
}

fn no_space() -> io::Error {
    io::Error::new(io::ErrorKind::StorageFull, "no space left on device (simulated)")
}

impl SimulatedDisk {
    pub fn new(random: Random) -> Self {
        Self(Arc::new(Mutex::new(State {
            random,
            durable: BTreeMap::new(),
            names: Vec::new(),
            failed: BTreeMap::new(),
            faults: Faults::default(),
            down: None,
            changes: 0,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no code panics while it holds the disk")
    }

    /// Sets the faults.
    pub fn set_faults(&self, faults: Faults) {
        self.lock().faults = faults;
    }

    pub fn faults(&self) -> Faults {
        self.lock().faults
    }

    /// What was stopped by [`Faults::ends_after`].
    pub fn down(&self) -> Option<Down> {
        self.lock().down
    }

    /// Lets a new process use the disk.
    pub fn release(&self) {
        let mut state = self.lock();
        state.down = None;
        state.faults.ends_after = None;
    }

    /// Makes it a disk without files.
    pub fn forget_files(&self) {
        let mut state = self.lock();
        state.durable.clear();
        state.names.clear();
        state.failed.clear();
    }

    /// Number of changes so far.
    pub fn changes(&self) -> u64 {
        self.lock().changes
    }

    /// Simulates a power loss and the restart: files contain what a real disk may have kept. No
    /// process may use the disk.
    pub fn lose_power(&self) -> io::Result<()> {
        let mut state = self.lock();
        state.failed.clear();
        state.undo_names()?;
        let paths: Vec<PathBuf> = state.durable.keys().cloned().collect();
        for path in paths {
            state.tear(&path)?;
        }
        state.faults = Faults::default();
        state.down = None;
        Ok(())
    }
}

impl State {
    /// Counts a change. Fails if the machine or process is to stop at it.
    fn change(&mut self) -> io::Result<()> {
        if self.down.is_some() {
            return Err(is_over());
        }
        self.changes += 1;
        if let Some((what, left)) = &mut self.faults.ends_after {
            if *left == 0 {
                self.down = Some(*what);
                return Err(is_over());
            }
            *left -= 1;
        }
        Ok(())
    }

    fn take_space(&self) -> io::Result<()> {
        if self.faults.full { Err(no_space()) } else { Ok(()) }
    }

    fn sync(&mut self, path: &Path) -> io::Result<()> {
        self.change()?;
        if std::mem::take(&mut self.faults.sync_fails) {
            // The kernel marks the pages clean. The disk holds a random part of them.
            let kept = self.torn(path)?;
            self.durable.insert(path.to_owned(), kept);
            self.failed.insert(path.to_owned(), std::fs::read(path)?);
            return Err(io::Error::other("input/output error (simulated)"));
        }
        let mut content = std::fs::read(path)?;
        if let (Some(clean), Some(durable)) = (self.failed.get(path), self.durable.get(path)) {
            let end = content.len().min(clean.len()).min(durable.len());
            for start in (0..end).step_by(SECTOR) {
                let sector = start..(start + SECTOR).min(end);
                if content[sector.clone()] == clean[sector.clone()] {
                    content[sector.clone()].copy_from_slice(&durable[sector]);
                }
            }
        }
        self.durable.insert(path.to_owned(), content);
        Ok(())
    }

    /// Reverts some unsynced changes of directories: usually the last ones, as with a journal,
    /// sometimes any.
    fn undo_names(&mut self) -> io::Result<()> {
        let changes = std::mem::take(&mut self.names);
        let in_order = self.random.happens(0.7);
        let kept = self.random.within(0..changes.len() as u64 + 1);
        for (at, change) in changes.into_iter().enumerate().rev() {
            let keeps = if in_order { (at as u64) < kept } else { self.random.happens(0.5) };
            if keeps {
                continue;
            }
            match change {
                NameChange::Created(path) => {
                    self.durable.remove(&path);
                    remove_if_there(&path)?;
                }
                NameChange::Renamed { from, to, replaced } => {
                    let held = self.durable.remove(&to).unwrap_or_default();
                    if to.exists() {
                        std::fs::rename(&to, &from)?;
                        self.durable.insert(from, held);
                    }
                    if let Some(replaced) = replaced {
                        std::fs::write(&to, &replaced)?;
                        self.durable.insert(to, replaced);
                    }
                }
                NameChange::Removed { path, held } => {
                    if !path.exists() {
                        std::fs::write(&path, &held)?;
                        self.durable.insert(path, held);
                    }
                }
            }
        }
        Ok(())
    }

    /// Replaces the file's content by what the disk has kept.
    fn tear(&mut self, path: &Path) -> io::Result<()> {
        if !path.exists() {
            self.durable.remove(path);
            return Ok(());
        }
        let torn = self.torn(path)?;
        std::fs::write(path, &torn)?;
        self.durable.insert(path.to_owned(), torn);
        Ok(())
    }

    /// Possible content of the file on disk: the synced data and a random part of the rest.
    fn torn(&mut self, path: &Path) -> io::Result<Vec<u8>> {
        let cached = std::fs::read(path)?;
        let mut kept = self.durable.get(path).cloned().unwrap_or_default();
        if kept == cached {
            return Ok(kept);
        }
        let share = *self.random.pick(&[0.0, 0.5, 0.9, 1.0]).expect("there are some");
        let in_order = self.random.happens(0.3);
        if cached.len() > kept.len() && self.random.happens(share) {
            kept.resize(cached.len(), 0);
        }
        for start in (0..kept.len().min(cached.len())).step_by(SECTOR) {
            let end = (start + SECTOR).min(kept.len()).min(cached.len());
            if kept[start..end] == cached[start..end] {
                continue;
            }
            if self.random.happens(share) {
                kept[start..end].copy_from_slice(&cached[start..end]);
            } else if in_order {
                break;
            }
        }
        Ok(kept)
    }
}

fn remove_if_there(path: &Path) -> io::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}

impl Disk for SimulatedDisk {
    fn create(&self, path: &Path, length: u64) -> io::Result<Box<dyn DiskFile>> {
        let mut state = self.lock();
        state.change()?;
        state.take_space()?;
        let file = OpenOptions::new().write(true).create_new(true).open(path)?;
        state.durable.insert(path.to_owned(), Vec::new());
        state.names.push(NameChange::Created(path.to_owned()));
        state.change()?;
        file.set_len(length)?;
        state.sync(path)?;
        drop(state);
        if let Some(directory) = path.parent() {
            self.sync_dir(directory)?;
        }
        Ok(Box::new(SimulatedFile { disk: self.clone(), path: path.to_owned(), file }))
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file = OpenOptions::new().write(true).open(path)?;
        Ok(Box::new(SimulatedFile { disk: self.clone(), path: path.to_owned(), file }))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut state = self.lock();
        state.change()?;
        std::fs::remove_file(path)?;
        if let Some(held) = state.durable.remove(path) {
            state.names.push(NameChange::Removed { path: path.to_owned(), held });
        }
        Ok(())
    }

    fn settle(&self, path: &Path) -> io::Result<()> {
        let mut state = self.lock();
        // This syncs the file, unless an earlier sync has failed: then its pages are clean, and are
        // read again from disk.
        if state.failed.remove(path).is_some() {
            let durable = state.durable.get(path).cloned().unwrap_or_default();
            return std::fs::write(path, durable);
        }
        state.sync(path)
    }

    fn create_growing(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let mut state = self.lock();
        state.change()?;
        state.take_space()?;
        let there = path.exists();
        let file = OpenOptions::new().write(true).create(true).truncate(true).open(path)?;
        if !there {
            state.durable.insert(path.to_owned(), Vec::new());
            state.names.push(NameChange::Created(path.to_owned()));
        }
        Ok(Box::new(SimulatedFile { disk: self.clone(), path: path.to_owned(), file }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.lock();
        state.change()?;
        std::fs::rename(from, to)?;
        let held = state.durable.remove(from).unwrap_or_default();
        let replaced = state.durable.insert(to.to_owned(), held);
        let (from, to) = (from.to_owned(), to.to_owned());
        state.names.push(NameChange::Renamed { from, to, replaced });
        Ok(())
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        let mut state = self.lock();
        state.change()?;
        state.names.retain(|change| change.directory() != Some(directory));
        Ok(())
    }
}

#[derive(Debug)]
struct SimulatedFile {
    disk: SimulatedDisk,
    path: PathBuf,
    file: File,
}

impl DiskFile for SimulatedFile {
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut state = self.disk.lock();
        if let Err(error) = state.change() {
            // It stops in the middle of the write.
            let half = state.random.within(0..bytes.len() as u64 + 1) as usize;
            self.file.write_all_at(&bytes[..half], offset)?;
            return Err(error);
        }
        let grows = offset + bytes.len() as u64 > self.file.metadata()?.len();
        if grows {
            state.take_space()?;
        }
        self.file.write_all_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.disk.lock().sync(&self.path)
    }
}
