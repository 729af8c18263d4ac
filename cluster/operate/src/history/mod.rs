//! The way from a backup's objects into a running cluster: see cluster/history/src/plan.rs, `restore`.
//!
//! `Connection::open(&cluster.kubeconfig())` connects. Use the crate `history` directly, and remove this module.

pub use ::history::{Connection, Consent, restore};
