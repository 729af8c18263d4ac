//! Node IPAM: a range of pod addresses (`spec.podCIDR`) for each Node that has none.

mod controller;
mod ranges;

pub use controller::{CLUSTER_CIDR_ANNOTATION, IPV6_CIDR_ANNOTATION, run};
pub use ranges::PodRanges;
