//! The allocator's way to give freed memory back to the system, for the crates below the binary.

use std::sync::OnceLock;

static RELEASE: OnceLock<fn()> = OnceLock::new();

/// Names the function behind [`release`]. Like the allocator it is one for the process: the first counts.
pub fn set_release(release: fn()) {
    RELEASE.get_or_init(|| release);
}

/// Gives back the empty pages of this thread and those that no thread has. It walks this thread's pages,
/// so it is for pauses and timers.
pub fn release() {
    if let Some(release) = RELEASE.get() {
        release();
    }
}
