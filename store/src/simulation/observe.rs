//! Notifications of applied entries, for the simulation's invariants.

use std::cell::RefCell;

/// Entries between two checksums of the whole state, which cost more than all else that a simulated
/// member does. States that differ still do at the next one.
pub(crate) const STATE_INTERVAL: u64 = 8;

/// A log entry that a member has applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Applied {
    pub member_id: u64,
    pub term: u64,
    pub index: u64,
    /// A checksum of the entry; `None` if a snapshot was installed.
    pub entry: Option<u32>,
    /// The store's revision after the entry.
    pub revision: i64,
    /// A checksum of the whole state after the entry, at every eighth index; otherwise 0.
    pub state: u32,
}

/// A callback for applied entries.
pub type Observer = Box<dyn FnMut(Applied)>;

thread_local! {
    static OBSERVER: RefCell<Option<Observer>> = const { RefCell::new(None) };
}

/// Sets the observer of all entries that members of this thread apply.
pub fn observe(observer: Observer) {
    OBSERVER.set(Some(observer));
}

/// Notifies the observer, if there is one.
pub(crate) fn applied(news: impl FnOnce() -> Applied) {
    OBSERVER.with_borrow_mut(|observer| {
        if let Some(observer) = observer {
            observer(news());
        }
    });
}
