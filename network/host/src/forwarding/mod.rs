//! The filter that keeps a host from becoming its neighbours' router when a cluster turns forwarding on.
//!
//! A `note` in the kernel tells that forwarding was off before the first cluster. While it is there, each
//! cluster has a table whose `rules` forward for clusters and for the host's own guests only. The last cluster
//! to leave turns forwarding off. A host that forwarded before has no note, and gets no table.

mod filter;
mod note;
mod rules;

pub(crate) use filter::release;
pub use filter::{is_restricted, refresh, restrict};
pub(crate) use rules::{GUESTS, PODS, TUNNELS};
