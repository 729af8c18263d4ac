//! Wrapper for large types whose `Send` and `Sync` are checked once, which shortens compilation.
//!
//! `Send` and `Sync` of a member depend on every type inside openraft. The compiler walks through
//! all of them again for each async method that holds a member, a quarter of the time to check this
//! crate. Behind [`Checked`] it stops at once.

use std::ops::Deref;

/// A value whose `Send` and `Sync` were checked where it was made.
pub struct Checked<T>(T);

impl<T: Send + Sync + 'static> Checked<T> {
    pub fn new(value: T) -> Self {
        Self(value)
    }
}

// SAFETY: the field is private and `new`, the only constructor, demands `T: Send + Sync`.
unsafe impl<T> Send for Checked<T> {}
// SAFETY: as above.
unsafe impl<T> Sync for Checked<T> {}

impl<T> Deref for Checked<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}
