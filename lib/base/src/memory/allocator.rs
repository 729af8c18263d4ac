//! The allocator's ways to give freed memory back to the system, for the crates below the binary.

use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

static RELEASE: OnceLock<fn()> = OnceLock::new();

/// The number of calls of [`request_release`].
static REQUESTS: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static LAST_REQUEST: Cell<u64> = const { Cell::new(0) };
}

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

/// Asks all threads for a [`release`]: each has pages that only it can give back.
pub fn request_release() {
    REQUESTS.fetch_add(1, Ordering::Relaxed);
}

/// Follows the last [`request_release`], once. For a thread that is about to wait.
pub fn release_if_requested() {
    let request = REQUESTS.load(Ordering::Relaxed);
    if LAST_REQUEST.replace(request) != request {
        release();
    }
}
