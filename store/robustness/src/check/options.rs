//! Options of the checkers.

/// Greatest number of operations for the search.
const SEARCHED_OPERATIONS: usize = 200;

/// Options of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// Report leases that expire before their TTL. Not for histories with manipulated clocks.
    pub lease_times: bool,
    /// Histories with more operations than this are not searched; 0 searches none.
    pub searched_operations: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self { lease_times: true, searched_operations: SEARCHED_OPERATIONS }
    }
}
