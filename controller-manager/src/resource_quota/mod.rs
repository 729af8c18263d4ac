//! The quota controller: counts what a namespace uses. Admission only ever raises that figure.
//!
//! A count reads the quota, then lists the objects past all caches, and writes the quota only if it is
//! unchanged. Admission stores an object and its charge in one transaction, so no count can lose a
//! charge ([adr/0024](../../../docs/adr/0024-quota-is-charged-in-the-transaction.md)).

mod controller;
mod monitors;
mod object;

pub use controller::run;
