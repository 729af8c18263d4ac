//! The home of values: segment files, whose read-only mappings all holders of a value share.

mod keep;

pub use keep::Values;
