//! The allocator's ways to give freed memory back to the system, for the crates below the binary.

use std::cell::Cell;
use std::sync::OnceLock;

static RELEASE: OnceLock<fn()> = OnceLock::new();

thread_local! {
    static IS_LASTING: Cell<bool> = const { Cell::new(false) };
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

/// Runs `work`, whose allocations get pages of their own if `lasts` is true. A page goes back only when it
/// is empty, so what is made during a burst and outlives it must not lie among the rest.
pub fn lasting_if<T>(lasts: bool, work: impl FnOnce() -> T) -> T {
    struct Restore(bool);
    impl Drop for Restore {
        fn drop(&mut self) {
            IS_LASTING.set(self.0);
        }
    }
    let _restore = Restore(IS_LASTING.replace(lasts));
    work()
}

/// As [`lasting_if`], always.
pub fn lasting<T>(work: impl FnOnce() -> T) -> T {
    lasting_if(true, work)
}

/// True within [`lasting`]. For the allocator: it allocates nothing, also while a thread ends.
#[inline]
pub fn is_lasting() -> bool {
    IS_LASTING.get()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_innermost_scope_counts_and_a_panic_ends_it() {
        let seen = lasting(|| (lasting_if(false, is_lasting), is_lasting()));
        assert_eq!(seen, (false, true));
        assert!(std::panic::catch_unwind(|| lasting(|| panic!("a bug"))).is_err());
        assert!(!is_lasting());
    }
}
