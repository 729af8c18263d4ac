//! The encoding of responses and events from the store's own types, with the same bytes as prost's.
//!
//! Lengths are known without a read, and each value is read when it is written. prost would need all
//! values in memory first, and clones each: threads that send the same keys then contend for their
//! reference counts, which costs more than the copying.

mod event;
mod fields;
#[cfg(test)]
mod prost_test;
mod response;

pub(super) use event::ShownEvent;
pub(super) use fields::Fields;
pub(super) use response::{Encode, Sink};
