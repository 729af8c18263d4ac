//! The caches' shares of the memory budget.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use base::memory::{Budget, Share};

use super::forms::FormStore;

/// The allowances of all caches of one apiserver.
#[derive(Debug)]
pub struct Shares {
    /// The rings, with their encoded events.
    pub(super) changes: Arc<Allowance>,
    /// Objects that are served in another form than the stored one.
    pub(super) forms: Arc<FormStore>,
}

impl Shares {
    pub fn of(budget: Budget) -> Self {
        Self {
            changes: Allowance::new(budget.share(Share::Changes)),
            forms: FormStore::new(budget.share(Share::Encodings)),
        }
    }
}

/// A limit, and the sum of the charges against it.
#[derive(Debug)]
pub(super) struct Allowance {
    pub limit: usize,
    used: AtomicUsize,
}

impl Allowance {
    pub fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { limit, used: AtomicUsize::new(0) })
    }

    pub fn used(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    /// Counts bytes, also beyond the limit.
    pub fn charge(self: &Arc<Self>, bytes: usize) -> Charge {
        self.used.fetch_add(bytes, Ordering::Relaxed);
        Charge { allowance: self.clone(), bytes }
    }
}

/// Bytes that count against an allowance until this is dropped.
#[derive(Debug)]
pub(super) struct Charge {
    allowance: Arc<Allowance>,
    bytes: usize,
}

impl Charge {
    /// A further charge against the same allowance, unless that is used up.
    pub fn another(&self, bytes: usize) -> Option<Self> {
        (self.allowance.used() < self.allowance.limit).then(|| self.allowance.charge(bytes))
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.allowance.used.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
