//! Garbage collector: deletes objects whose owners are gone, by the requested deletion policy.
//!
//! ```text
//! discovery ─► one metadata watch per kind ─► Graph (uid ─► owners, dependents)
//!                                               │ objects to check
//!                                               ▼
//!                                 queue ─► live reads ─► decide ─► delete or patch
//! ```
//!
//! The graph only finds candidates: before anything is deleted, the object and its owners are read
//! live and compared by uid. `graph` and `decide` are synchronous; `collect` performs the
//! decisions. The graph holds a few hundred bytes per object, not its metadata.
//!
//! Rejected: finding dependents by listing on each deletion (quadratic in a namespace), and
//! trusting the graph alone (a watch that lags would delete what has just been adopted).

mod collect;
mod controller;
mod decide;
mod definitions;
mod graph;
mod monitor;

pub use controller::run;

pub const FOREGROUND: &str = "foregroundDeletion";
pub const ORPHAN: &str = "orphan";
