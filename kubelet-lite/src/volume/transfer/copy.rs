//! A copy of a volume that follows it in passes.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use super::item::{Item, Kind};
use super::sparse::{PIECE_BYTES, write_differences};
use super::walk::{FileId, Fingerprint, Opened, Owner, Version, walk};
use super::{Archive, Room, VOLUME};
use crate::pause::MappedFiles;
use crate::runtime::host::kernel;

/// A file that has changed this shortly before it is read may change again with the same time. The coarsest clock of a
/// file system counts whole seconds.
pub(super) const SETTLING_SECONDS: i64 = 2;
/// Clones need offsets that are multiples of the block size, which is at most this.
const ALIGNMENT: u64 = 64 << 10;
/// The amount that is cloned at a time. The kernel copies what it cannot clone.
const CLONE_BYTES: u64 = 64 << 20;

/// Called often during a pass, which ends with its error.
pub(super) type Heartbeat<'a> = dyn FnMut() -> io::Result<()> + 'a;

/// The files of a volume as the last pass has found them.
///
/// A pass reads only the files that may have changed since the one before, and writes only the blocks that have. So a
/// first pass does the slow work while pods write, and one while they are paused leaves the state of an instant.
///
/// All content lies in one file without a name, which the kernel frees however this process ends. A tree of copies
/// would need cleaning up after a crash, and renames and owners to follow. Content is known by its inode instead.
pub(super) struct VolumeCopy {
    source: PathBuf,
    spool: Spool,
    /// A tar stream of the items, in which a file's content is its [`Place`].
    listing: File,
    fingerprint: Option<Fingerprint>,
}

struct Spool {
    file: File,
    room: Room,
    /// The device whose files can be cloned into `file`.
    cloned_device: Option<u64>,
    regions: HashMap<FileId, Region>,
    /// The offset of the next region.
    end: u64,
    piece: Vec<u8>,
    former_piece: Vec<u8>,
}

/// The part of the spool for one file. The part that was never written is a hole.
#[derive(Clone, Copy, Default)]
struct Region {
    place: Place,
    capacity: u64,
    /// The greatest size that the content has had.
    used: u64,
    /// The version that it has, unless the file may have changed without getting another.
    version: Option<Version>,
}

#[derive(Clone, Copy, Default)]
struct Place {
    offset: u64,
    size: u64,
}

/// True if files of `source` take no room in a copy in `directory`.
pub(super) fn can_clone(source: &Path, directory: &Path) -> io::Result<bool> {
    let from = tempfile::tempfile_in(directory)?;
    let to = tempfile::tempfile_in(directory)?;
    Ok(from.metadata()?.dev() == source.metadata()?.dev() && kernel::clone_file(&from, &to).is_ok())
}

impl VolumeCopy {
    pub fn new(source: &Path, room: Room) -> io::Result<Self> {
        let directory = room.directory();
        let file = tempfile::tempfile_in(directory)?;
        let listing = tempfile::tempfile_in(directory)?;
        let device = file.metadata()?.dev();
        let spool = Spool {
            file,
            cloned_device: can_clone(source, directory)?.then_some(device),
            room,
            regions: HashMap::new(),
            end: 0,
            piece: vec![0; PIECE_BYTES],
            former_piece: vec![0; PIECE_BYTES],
        };
        Ok(Self { source: source.to_owned(), spool, listing, fingerprint: None })
    }

    /// Makes a pass. `mapped` must have been read just before.
    pub fn update(
        &mut self,
        mapped: &MappedFiles,
        heartbeat: &mut Heartbeat<'_>,
    ) -> io::Result<()> {
        self.listing.set_len(0)?;
        self.listing.rewind()?;
        let mut output = BufWriter::new(&self.listing);
        let mut listing = Archive::new(&mut output);
        let mut visit = |mut item: Item, opened: Option<Opened>| {
            heartbeat()?;
            let Some(opened) = opened else { return listing.add_item(&item, &mut io::empty()) };
            let place = self.spool.update(&opened, mapped, heartbeat)?;
            let content = [place.offset, place.size].map(u64::to_le_bytes).concat();
            item.kind = Kind::File { size: content.len() as u64 };
            listing.add_item(&item, &mut content.as_slice())
        };
        self.fingerprint = Some(walk(&self.source, Path::new(VOLUME), Owner::Pods, &mut visit)?);
        listing.finish()?;
        output.flush()
    }

    /// True if no file has got another version since the last pass.
    pub fn is_current(&self, heartbeat: &mut Heartbeat<'_>) -> io::Result<bool> {
        let present = walk(&self.source, Path::new(VOLUME), Owner::Pods, &mut |_, _| heartbeat())?;
        Ok(self.fingerprint == Some(present))
    }

    /// Adds the copy as [`VOLUME`].
    pub fn write(mut self, archive: &mut Archive<'_>) -> io::Result<()> {
        self.listing.rewind()?;
        // Its last region may end in a hole.
        self.spool.file.set_len(self.spool.end)?;
        let root = Path::new(VOLUME);
        for entry in tar::Archive::new(BufReader::new(&self.listing)).entries()? {
            let mut entry = entry?;
            let mut item = Item::from_entry(&mut entry, root, root)?;
            let mut place = Place::default();
            if let Kind::File { size } = &mut item.kind {
                place = Place { offset: read_number(&mut entry)?, size: read_number(&mut entry)? };
                *size = place.size;
                self.spool.file.seek(SeekFrom::Start(place.offset))?;
            }
            let content = (&self.spool.file).take(place.size);
            let capacity = place.size.min(PIECE_BYTES as u64) as usize;
            archive.add_item(&item, &mut BufReader::with_capacity(capacity, content))?;
        }
        Ok(())
    }
}

impl Spool {
    fn update(
        &mut self,
        opened: &Opened,
        mapped: &MappedFiles,
        heartbeat: &mut Heartbeat<'_>,
    ) -> io::Result<Place> {
        let Opened { file, id, version } = opened;
        let mut region = self.regions.get(id).copied().unwrap_or_default();
        // Of the writes through a mapping, only the first to a clean page changes the version, and none in memory.
        let is_mapped = mapped.may_have(id.inode) || kernel::is_in_memory(file);
        if region.version == Some(*version) && !is_mapped {
            return Ok(region.place);
        }
        if version.size > region.capacity {
            // A file that grows keeps its region for a while.
            let capacity = version.size.saturating_mul(2).next_multiple_of(ALIGNMENT);
            region = Region {
                place: Place { offset: self.end, size: 0 },
                capacity,
                ..Region::default()
            };
            self.end += capacity;
        }
        let age = mapped.read_at.saturating_sub(version.changed_seconds);
        region.version = (age > SETTLING_SECONDS && !is_mapped).then_some(*version);
        region.place.size = if self.cloned_device == Some(id.device) {
            self.clone_into(&region, opened, heartbeat)?
        } else {
            self.copy_into(&region, opened, heartbeat)?
        };
        region.used = region.used.max(region.place.size);
        self.regions.insert(*id, region);
        Ok(region.place)
    }

    /// Returns the size, which is less than that of the version if the file has shrunk since.
    fn clone_into(
        &self,
        region: &Region,
        opened: &Opened,
        heartbeat: &mut Heartbeat<'_>,
    ) -> io::Result<u64> {
        let mut done = 0;
        while done < opened.version.size {
            heartbeat()?;
            self.room.require(0)?;
            let length = CLONE_BYTES.min(opened.version.size - done);
            match kernel::copy_range(
                &opened.file,
                done,
                &self.file,
                region.place.offset + done,
                length,
            )? {
                0 => break,
                copied => done += copied,
            }
        }
        Ok(done)
    }

    /// As [`Self::clone_into`].
    fn copy_into(
        &mut self,
        region: &Region,
        opened: &Opened,
        heartbeat: &mut Heartbeat<'_>,
    ) -> io::Result<u64> {
        let mut done = 0;
        while done < opened.version.size {
            heartbeat()?;
            let wanted = (opened.version.size - done).min(PIECE_BYTES as u64) as usize;
            let length = opened.file.read_at(&mut self.piece[..wanted], done)?;
            if length == 0 {
                break;
            }
            let offset = region.place.offset + done;
            let former = &mut self.former_piece[..length];
            // The spool ends at its last block with data.
            let stored = if done < region.used { self.file.read_at(former, offset)? } else { 0 };
            former[stored..].fill(0);
            if self.piece[..length] != *former {
                self.room.require(length as u64)?;
                write_differences(&self.file, offset, &self.piece[..length], former)?;
            }
            done += length as u64;
        }
        Ok(done)
    }
}

fn read_number(input: &mut dyn Read) -> io::Result<u64> {
    let mut bytes = [0; 8];
    input.read_exact(&mut bytes)?;
    Ok(u64::from_le_bytes(bytes))
}
