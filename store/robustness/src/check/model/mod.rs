//! A pure model of etcd's KV and lease semantics.

mod compare;
mod evaluate;
mod keyspace;
mod lease;
#[cfg(test)]
mod model_test;
mod range;

pub use keyspace::{Change, KeySpace, Past};
pub use lease::Model;
pub use range::contains;
