//! The global allocator: mimalloc, by its plain entry points where they align well enough.
//!
//! The `mimalloc` crate always calls the aligned ones, which take more instructions. Blocks that are
//! [lasting](base::memory::lasting) come from a heap of their own.

use std::alloc::{GlobalAlloc, Layout};
use std::ffi::c_void;
use std::sync::OnceLock;

use libmimalloc_sys as mi;

pub struct Mimalloc;

/// A heap of mimalloc 3, from which any thread may allocate. It is never deleted.
#[derive(Clone, Copy)]
#[repr(transparent)]
struct Heap(std::ptr::NonNull<c_void>);

// SAFETY: mimalloc keeps a part of the heap for each thread.
unsafe impl Send for Heap {}
// SAFETY: as above.
unsafe impl Sync for Heap {}

// The crate declares them only with a feature that has a further dependency.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
    safe fn mi_heap_new() -> Option<Heap>;
    safe fn mi_heap_collect(heap: Heap, force: bool);
    fn mi_heap_malloc_aligned(heap: Heap, size: usize, alignment: usize) -> *mut u8;
    fn mi_heap_realloc_aligned(
        heap: Heap,
        block: *mut u8,
        size: usize,
        alignment: usize,
    ) -> *mut u8;
}

static LASTING: OnceLock<Option<Heap>> = OnceLock::new();

/// The heap for the next block, unless that is the usual one.
fn lasting_heap() -> Option<Heap> {
    base::memory::is_lasting().then(|| *LASTING.get_or_init(|| mi_heap_new()))?
}

/// Gives empty pages back to the system at once. By itself mimalloc does so only in the course of further
/// allocations, which an idle process does not make.
pub fn release() {
    if let Some(Some(heap)) = LASTING.get() {
        mi_heap_collect(*heap, true);
    }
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
            match lasting_heap() {
                Some(heap) => mi_heap_malloc_aligned(heap, layout.size(), layout.align()),
                None if is_word_aligned(layout) => mi::mi_malloc(layout.size()).cast(),
                None => mi::mi_malloc_aligned(layout.size(), layout.align()).cast(),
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
            match lasting_heap() {
                Some(heap) => mi_heap_realloc_aligned(heap, block, size, layout.align()),
                None if is_word_aligned(layout) => mi::mi_realloc(block.cast(), size).cast(),
                None => mi::mi_realloc_aligned(block.cast(), size, layout.align()).cast(),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lasting_blocks_share_no_page_with_others_and_outlive_their_thread() {
        const PAGE_BYTES: usize = 64 << 10;
        let pairs = || {
            let make = |lasts| base::memory::lasting_if(lasts, || Box::new([7_u8; 48]));
            (0..5000).map(|_| (make(true), make(false))).unzip()
        };
        let (lasting, others): (Vec<_>, Vec<_>) = std::thread::spawn(pairs).join().unwrap();
        release();
        let page = |block: &[u8; 48]| block.as_ptr().addr() / PAGE_BYTES;
        let pages: std::collections::HashSet<_> = others.iter().map(|block| page(block)).collect();
        assert!(lasting.iter().all(|block| **block == [7; 48] && !pages.contains(&page(block))));
    }

    #[test]
    fn blocks_keep_their_alignment_and_content_when_they_grow() {
        grow_blocks();
        base::memory::lasting(grow_blocks);
    }

    fn grow_blocks() {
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
