//! Conformance suite: the behaviour that every [`Store`] must have, as a list of cases.
//!
//! Each case is an async function on a store of its own; it panics if the store differs from etcd.
//! The same list runs against the embedded member and against remote endpoints, so a case uses only
//! the trait, and keys under its own prefix where the store may be shared.

mod case;
mod compactions;
mod compares;
mod deletes;
mod histories;
mod kv;
mod lease_rules;
mod leases;
mod list;
mod members;
mod nested;
mod puts;
mod ranges;
mod shorthand;
mod streams;
mod txns;
mod watches;
pub(crate) mod wire;

pub use list::cases;

use bytes::Bytes;

use self::shorthand::*;
use crate::types::*;
use crate::{Store, Watcher};
