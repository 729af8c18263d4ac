//! The global allocator, mimalloc.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

// The crate declares it only with a feature that has an additional dependency.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
}

/// Gives empty pages back to the system at once. By itself mimalloc does so only in the course of further
/// allocations, which an idle process does not make.
pub fn release() {
    mi_collect(true);
}
