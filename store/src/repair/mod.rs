//! The sources from which damaged values are repaired while the member runs.
//!
//! ```text
//!  a read or the scrub meets damage ─► the log ─► the snapshot       on the reader's thread
//!                                        └─ no copy ─► other members  in a task
//!                                                        └─ no copy ─► reads fail, CORRUPT is raised
//! ```
//!
//! No source is trusted or indexed: each offers what it has, and [`crate::values::Wanted`] recognizes copies.

mod local;
mod lost;
mod peers;

pub(crate) use local::attach;
pub(crate) use peers::{answer, start};

#[cfg(test)]
mod repair_test;
