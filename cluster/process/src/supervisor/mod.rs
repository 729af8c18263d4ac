//! The supervisor: the one table of a process's parts, and what happens when one of them ends.
//!
//! ```text
//!             ends unasked, or panics          too often in a row, or cannot be restarted
//!  Running ───────────────────────────► Down ────────────────────────────────────────────► the process ends
//!     ▲                                  │                                                  with the cause
//!     └────────── after a back-off ──────┘
//! ```
//!
//! A restart that is asked for, as by deleting the part's pod, needs no back-off and counts as no failure.
//!
//! Parts are started in a [`Stage`] and stop with it. A role starts its stages in order and stops them in reverse, so
//! that no part outlives its server. The health endpoints and the metric of restarts are views of [`Supervisor::parts`].

mod member;
mod policy;
mod stage;
mod table;
#[cfg(test)]
mod tests;

pub use self::member::store_failure;
pub use self::stage::Stage;
pub use self::table::Supervisor;
