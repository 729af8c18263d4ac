//! The global allocator: mimalloc, by its plain entry points where they align well enough.
//!
//! The `mimalloc` crate always calls the aligned ones, which take more instructions. Each [`Lifetime`] has
//! a heap of its own.

use std::alloc::{GlobalAlloc, Layout};
use std::ffi::c_void;
use std::sync::OnceLock;

use base::memory::Lifetime;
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
    fn mi_heap_malloc(heap: Heap, size: usize) -> *mut u8;
    fn mi_heap_malloc_aligned(heap: Heap, size: usize, alignment: usize) -> *mut u8;
    fn mi_heap_realloc_aligned(
        heap: Heap,
        block: *mut u8,
        size: usize,
        alignment: usize,
    ) -> *mut u8;
}

static HISTORY: OnceLock<Option<Heap>> = OnceLock::new();
static LASTING: OnceLock<Option<Heap>> = OnceLock::new();

/// The heap for the next block, unless that is the usual one.
fn special_heap() -> Option<Heap> {
    let heap = match Lifetime::current() {
        Lifetime::Usual => return None,
        Lifetime::History => &HISTORY,
        Lifetime::Lasting => &LASTING,
    };
    *heap.get_or_init(|| mi_heap_new())
}

/// Gives empty pages back to the system at once. By itself mimalloc does so only in the course of further
/// allocations, which an idle process does not make.
pub fn release() {
    for heap in [HISTORY.get(), LASTING.get()].into_iter().flatten().flatten() {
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
            match special_heap() {
                Some(heap) if is_word_aligned(layout) => mi_heap_malloc(heap, layout.size()),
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
            match special_heap() {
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

    const LIFETIMES: [Lifetime; 3] = [Lifetime::Usual, Lifetime::History, Lifetime::Lasting];

    #[test]
    fn blocks_share_no_page_with_other_lifetimes_and_outlive_their_thread() {
        const PAGE_BYTES: usize = 64 << 10;
        let make = |lifetime: Lifetime| (lifetime, lifetime.scope(|| Box::new([7_u8; 48])));
        let all = move || (0..5000).flat_map(|_| LIFETIMES.map(make)).collect();
        let blocks: Vec<_> = std::thread::spawn(all).join().unwrap();
        release();
        let mut pages = std::collections::HashMap::new();
        for (lifetime, block) in &blocks {
            assert_eq!(**block, [7; 48]);
            let page = block.as_ptr().addr() / PAGE_BYTES;
            assert_eq!(*pages.entry(page).or_insert(lifetime), lifetime);
        }
    }

    #[test]
    fn blocks_keep_their_alignment_and_content_when_they_grow() {
        LIFETIMES.iter().for_each(|lifetime| lifetime.scope(grow_blocks));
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
