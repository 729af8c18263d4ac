//! The global allocator: mimalloc, by its plain entry points where they align well enough.
//!
//! The `mimalloc` crate always calls the aligned ones, which take more instructions.

use std::alloc::{GlobalAlloc, Layout};

use libmimalloc_sys as mi;

pub struct Mimalloc;

unsafe extern "C" {
    // The crate declares it only with a feature that has a further dependency.
    safe fn mi_collect(force: bool);
}

/// Gives empty pages back to the system at once. By itself mimalloc does so only in the course of further
/// allocations, which an idle process does not make.
pub fn release() {
    mi_collect(true);
}

/// True if every block of mimalloc has this alignment.
fn is_word_aligned(layout: Layout) -> bool {
    layout.align() <= size_of::<usize>()
}

// SAFETY: each call returns null or a block of the size and alignment that were asked for, and `mi_free`
// takes blocks of both kinds.
unsafe impl GlobalAlloc for Mimalloc {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: no preconditions but a valid alignment, which a layout has.
        unsafe {
            match is_word_aligned(layout) {
                true => mi::mi_malloc(layout.size()).cast(),
                false => mi::mi_malloc_aligned(layout.size(), layout.align()).cast(),
            }
        }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: as in `alloc`.
        unsafe { mi::mi_zalloc_aligned(layout.size(), layout.align()).cast() }
    }

    unsafe fn dealloc(&self, block: *mut u8, _: Layout) {
        // SAFETY: the caller has the block from this allocator.
        unsafe { mi::mi_free(block.cast()) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: as in `dealloc`.
        unsafe {
            match is_word_aligned(layout) {
                true => mi::mi_realloc(block.cast(), size).cast(),
                false => mi::mi_realloc_aligned(block.cast(), size, layout.align()).cast(),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_keep_their_alignment_and_content_when_they_grow() {
        for (size, align) in [1, 7, 24, 40, 5000]
            .into_iter()
            .flat_map(|size| [1, 8, 16, 64, 4096].map(|align| (size, align)))
        {
            let layout = Layout::from_size_align(size, align).unwrap();
            // SAFETY: each block is checked, and used within its size.
            unsafe {
                let block = Mimalloc.alloc(layout);
                assert!(!block.is_null() && block.addr().is_multiple_of(align));
                block.write(7);
                let grown = Mimalloc.realloc(block, layout, 3 * size);
                assert!(!grown.is_null() && grown.addr().is_multiple_of(align));
                assert_eq!(grown.read(), 7);
                Mimalloc.dealloc(grown, Layout::from_size_align(3 * size, align).unwrap());
            }
        }
    }
}
