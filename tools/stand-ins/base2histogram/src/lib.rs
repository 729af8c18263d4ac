//! A histogram with buckets at powers of two, which replaces the `base2histogram` crate for
//! openraft.
//!
//! openraft always records batch sizes. For that the original crate precomputes sixteen scales of
//! lookup tables: 28 MiB, most of the memory of an idle cluster. Here a value's bucket is the
//! number of its significant bits: 65 counters, no tables. Percentiles are accurate to a power of
//! two, which suffices for batch sizes.
//!
//! `[patch.crates-io]` in the workspace replaces the original crate with this one, which has the
//! part of its API that openraft uses.

mod chart;
mod histogram;

pub use chart::AsciiChart;
pub use histogram::{Histogram, PercentileStats};
