//! A read-only mapping of a part of the value file.

use std::ffi::c_void;
use std::fs::File;
use std::io;

use rustix::mm::{MapFlags, ProtFlags, mmap, munlock, munmap};

use super::extents::WINDOW;

const LENGTH: usize = WINDOW as usize;

/// The mapping, which may reach beyond the end of the file.
#[derive(Debug)]
pub(super) struct Window(*mut c_void);

// SAFETY: a mapping belongs to the process, and nothing is written through it.
unsafe impl Send for Window {}

impl Window {
    /// Maps the window with this number.
    pub(super) fn map(file: &File, number: usize) -> io::Result<Self> {
        let (anywhere, offset) = (std::ptr::null_mut(), number as u64 * WINDOW);
        // SAFETY: the kernel places the mapping, so it replaces nothing.
        let start =
            unsafe { mmap(anywhere, LENGTH, ProtFlags::READ, MapFlags::SHARED, file, offset) }?;
        // `--memory-mlock` locks every new mapping, but the pages of a file never go to swap.
        // SAFETY: the range was just mapped.
        if let Err(error) = unsafe { munlock(start, LENGTH) } {
            tracing::debug!(%error, "cannot unlock the pages of values");
        }
        Ok(Self(start))
    }

    /// The address of the byte at `offset` of the file, which is in this window.
    pub(super) fn address(&self, offset: u64) -> *const u8 {
        self.0.cast::<u8>().wrapping_add((offset % WINDOW) as usize).cast_const()
    }

    /// The position of `address` in this window, if it is there.
    pub(super) fn position(&self, address: *const u8) -> Option<u64> {
        address.addr().checked_sub(self.0.addr()).filter(|at| *at < LENGTH).map(|at| at as u64)
    }

    /// Takes the window's pages out of the resident set.
    pub(super) fn release(&self) -> io::Result<()> {
        // SAFETY: this is a shared mapping of a file.
        unsafe { base::system::release_mapped_pages(self.0, LENGTH) }
    }
}

impl Drop for Window {
    fn drop(&mut self) {
        // SAFETY: windows end with their file, which each value in them keeps alive.
        if let Err(error) = unsafe { munmap(self.0, LENGTH) } {
            tracing::warn!(%error, "cannot unmap values");
        }
    }
}
