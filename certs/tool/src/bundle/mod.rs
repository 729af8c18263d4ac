//! Certificate bundles: a certificate with its chain to a trusted root.

mod chains;
mod listener;
mod report;

pub(crate) use chains::{Flavor, Pools, bundle};
pub(crate) use listener::{Endpoint, fetch_chain};
