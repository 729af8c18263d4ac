//! The home of values: one file, whose read-only mapping all holders of a value share.
//!
//! ```text
//!  keep ──► pwrite ──► Bytes that point into the mapping ──► history, caches, watchers
//!                       the last holder drops them ──► the extent is free: reused, or punched
//! ```
//!
//! A value never moves or changes while it is held, so reads need no lock and no call. The kernel
//! is the cache: it maps a page when that is read, and [`upkeep`] unmaps the pages when they exceed
//! their share of the memory budget. Nothing is written through the mapping, so a full disk is an
//! error of a write, which leaves the value on the heap.
//!
//! The file is disposable. It has no structure of its own: the write-behind database records each
//! value's [`Place`], and a start takes over the values that match their checksums.
//!
//! Rejected: a file for each segment. Values that live long would pin a descriptor and a mapping
//! each, unless they were moved, and their holders cannot be told of that.

mod extents;
mod file;
mod keep;
mod reader;
mod upkeep;
mod window;

pub use extents::Place;
pub use keep::{Usage, Values};
pub use reader::Reader;

#[cfg(test)]
mod values_test;
