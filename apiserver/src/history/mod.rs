//! The API of the journal: history, undo, restores and purges ([`api`] has the paths and bodies).
//!
//! It is a group of its own, so that roles grant each of them apart from the objects. Beyond that right, a user needs
//! the ordinary one for every object that is shown or written. The group is in no discovery document.

pub mod api;
mod causes;
mod cost;
mod describe;
pub mod fields;
mod filter;
mod fold;
mod health;
mod hunks;
mod list;
mod metrics;
mod purge;
pub mod readiness;
mod rights;
mod selection;
mod serve;
mod states;
mod tenure;
mod undo;
mod volumes;

pub(crate) use health::track as track_health;
pub(crate) use metrics::metrics;
pub(crate) use serve::serve;
pub use undo::derived_uid;
