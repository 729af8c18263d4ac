//! The scratch file: blocks in a file without a name, which the kernel frees when the process ends.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustix::buffer::spare_capacity;
use rustix::io::pread;

pub(super) const BLOCK_BYTES: usize = 64 << 10;

/// The most that the file holds: as much as a store with the default quota. Further objects are converted for each
/// read, and a webhook's results stay in memory.
const MAX_BYTES: u64 = 2 << 30;

/// The file takes at most this part of the disk's free space.
const FREE_SPACE_DIVISOR: u64 = 10;

/// A disk with less free space is left to the store.
const MIN_FREE_BYTES: u64 = 256 << 20;

/// The bytes that the file may hold, if the disk has `free` bytes without it.
pub(super) fn allowed_bytes(free: u64) -> u64 {
    if free < MIN_FREE_BYTES { 0 } else { MAX_BYTES.min(free / FREE_SPACE_DIVISOR) }
}

pub(super) struct ScratchFile {
    pub file: File,
    blocks: Mutex<Blocks>,
    is_abandoned: AtomicBool,
}

/// Blocks by their offsets.
#[derive(Default)]
struct Blocks {
    end: u64,
    used_bytes: u64,
    /// Free blocks that still take space on disk.
    freed: Vec<u64>,
    holes: Vec<u64>,
}

impl Blocks {
    fn allocate(&mut self) -> u64 {
        self.used_bytes += BLOCK_BYTES as u64;
        let offset = self.freed.pop().or_else(|| self.holes.pop()).unwrap_or(self.end);
        self.end = self.end.max(offset + BLOCK_BYTES as u64);
        offset
    }
}

impl ScratchFile {
    /// Fails on a file system in memory, where the file would evade the budget.
    pub fn create(directory: &Path) -> io::Result<Arc<Self>> {
        let file = tempfile::tempfile_in(directory)?;
        if is_in_memory(&file)? {
            return Err(io::Error::other("the directory is in memory"));
        }
        Ok(Arc::new(Self { file, blocks: Mutex::default(), is_abandoned: AtomicBool::new(false) }))
    }

    fn blocks(&self) -> MutexGuard<'_, Blocks> {
        self.blocks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn used_bytes(&self) -> u64 {
        self.blocks().used_bytes
    }

    /// The bytes that the file may hold now; none if the disk cannot be measured.
    pub fn limit(&self) -> u64 {
        let Ok(disk) = rustix::fs::fstatvfs(&self.file) else { return 0 };
        let free = disk.f_bavail.saturating_mul(disk.f_frsize);
        allowed_bytes(free.saturating_add(self.used_bytes()))
    }

    pub fn write(self: &Arc<Self>, bytes: &[u8]) -> io::Result<Extent> {
        let limit = self.limit();
        let count = bytes.len().div_ceil(BLOCK_BYTES);
        let mut blocks = self.blocks();
        if blocks.used_bytes + (count * BLOCK_BYTES) as u64 > limit {
            return Err(io::Error::other("the file has its share of the disk's free space"));
        }
        let offsets = (0..count).map(|_| blocks.allocate()).collect();
        drop(blocks);
        let extent = Extent { scratch: self.clone(), offsets };
        for (block, offset) in bytes.chunks(BLOCK_BYTES).zip(&extent.offsets) {
            self.file.write_all_at(block, *offset)?;
        }
        Ok(extent)
    }

    /// Gives free blocks back to the file system. Where that has no holes, they wait for reuse.
    pub fn punch_freed(&self) {
        let mut freed = std::mem::take(&mut self.blocks().freed);
        freed.sort_unstable();
        for run in freed.chunk_by(|one, next| one + BLOCK_BYTES as u64 == *next) {
            let hole = run[0]..run[0] + (run.len() * BLOCK_BYTES) as u64;
            if let Err(error) = base::system::punch_hole(&self.file, hole) {
                tracing::debug!(%error, "free space stays in the scratch file");
                break;
            }
        }
        self.blocks().holes.extend(freed.into_iter().rev());
    }

    /// Gives all space back at once. The extents can no longer be read.
    pub fn abandon(&self) {
        self.is_abandoned.store(true, Ordering::Relaxed);
        if let Err(error) = self.file.set_len(0) {
            tracing::warn!(%error, "cannot empty the scratch file of converted objects");
        }
    }
}

#[cfg(target_os = "linux")]
fn is_in_memory(file: &File) -> io::Result<bool> {
    const TMPFS_MAGIC: u32 = 0x0102_1994;
    const RAMFS_MAGIC: u32 = 0x8584_58f6;
    Ok(matches!(rustix::fs::fstatfs(file)?.f_type as u32, TMPFS_MAGIC | RAMFS_MAGIC))
}

#[cfg(not(target_os = "linux"))]
fn is_in_memory(_file: &File) -> io::Result<bool> {
    Ok(false)
}

/// The blocks of one segment, which are free again when this is dropped.
pub(super) struct Extent {
    scratch: Arc<ScratchFile>,
    offsets: Vec<u64>,
}

impl Extent {
    pub fn is_abandoned(&self) -> bool {
        self.scratch.is_abandoned.load(Ordering::Relaxed)
    }

    /// Appends `length` of the bytes that were written, from `position` on. They are not checked.
    pub fn read_into(
        &self,
        out: &mut Vec<u8>,
        mut position: usize,
        length: usize,
    ) -> io::Result<()> {
        static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];
        let end = position + length;
        out.reserve(length);
        while position < end {
            let within = position % BLOCK_BYTES;
            let piece = (BLOCK_BYTES - within).min(end - position);
            let offset = self.offsets[position / BLOCK_BYTES] + within as u64;
            let start = out.len();
            let file = &self.scratch.file;
            // A read that fills the buffer, as of a whole segment, needs no zeros first.
            let read = if out.capacity() - start == piece {
                rustix::io::retry_on_intr(|| pread(file, spare_capacity(out), offset))?
            } else {
                0
            };
            out.extend_from_slice(&ZEROS[read..piece]);
            file.read_exact_at(&mut out[start + read..], offset + read as u64)?;
            position += piece;
        }
        Ok(())
    }
}

impl Drop for Extent {
    fn drop(&mut self) {
        let mut blocks = self.scratch.blocks();
        blocks.used_bytes -= (self.offsets.len() * BLOCK_BYTES) as u64;
        blocks.freed.append(&mut self.offsets);
    }
}
