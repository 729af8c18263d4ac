//! The allocator's ways to give freed memory back to the system, for the crates below the binary.

use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

static RELEASE: OnceLock<fn()> = OnceLock::new();

/// The number of calls of [`request_release`].
static REQUESTS: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static LIFETIME: Cell<Lifetime> = const { Cell::new(Lifetime::Usual) };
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

/// The expected life of an allocation. A page goes back only when it is empty, so each has its own pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifetime {
    Usual,
    /// A revision of the store, which mostly ends in one compaction with those made around it.
    History,
    /// What is made during a burst and outlives it.
    Lasting,
}

impl Lifetime {
    /// Runs `work`, whose allocations have this lifetime.
    pub fn scope<T>(self, work: impl FnOnce() -> T) -> T {
        struct Restore(Lifetime);
        impl Drop for Restore {
            fn drop(&mut self) {
                LIFETIME.set(self.0);
            }
        }
        let _restore = Restore(LIFETIME.replace(self));
        work()
    }

    /// That of the innermost scope. For the allocator: it allocates nothing, also while a thread ends.
    #[inline]
    pub fn current() -> Self {
        LIFETIME.get()
    }
}

/// Runs `work` as [`Lifetime::Lasting`] if `lasts` is true, and else as [`Lifetime::Usual`].
pub fn lasting_if<T>(lasts: bool, work: impl FnOnce() -> T) -> T {
    if lasts { Lifetime::Lasting } else { Lifetime::Usual }.scope(work)
}

/// Runs `work` as [`Lifetime::Lasting`].
pub fn lasting<T>(work: impl FnOnce() -> T) -> T {
    Lifetime::Lasting.scope(work)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_innermost_scope_counts_and_a_panic_ends_it() {
        let seen = lasting(|| (lasting_if(false, Lifetime::current), Lifetime::current()));
        assert_eq!(seen, (Lifetime::Usual, Lifetime::Lasting));
        assert!(std::panic::catch_unwind(|| lasting(|| panic!("a bug"))).is_err());
        assert_eq!(Lifetime::current(), Lifetime::Usual);
    }
}
