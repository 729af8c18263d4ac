//! The caches' shares of the memory budget.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use base::memory::{Budget, Share};
use bytes::Bytes;

/// The allowances of all caches of one apiserver.
#[derive(Debug)]
pub struct Shares {
    /// The rings, with their encoded events.
    pub(super) changes: Arc<Allowance>,
    /// Objects that are served in another form than the stored one.
    pub(super) encodings: Arc<Allowance>,
}

impl Shares {
    pub fn of(budget: Budget) -> Self {
        let allowance = |share| Allowance::new(budget.share(share));
        Self { changes: allowance(Share::Changes), encodings: allowance(Share::Encodings) }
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

    /// The same value, counted until its last clone is dropped; `None` if it does not fit.
    pub fn keep(self: &Arc<Self>, value: &Bytes) -> Option<Bytes> {
        (self.used() + value.len() <= self.limit).then(|| {
            Bytes::from_owner(Charged { value: value.clone(), _charge: self.charge(value.len()) })
        })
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

struct Charged {
    value: Bytes,
    _charge: Charge,
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.value
    }
}
