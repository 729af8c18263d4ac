//! Node IPAM: a range of pod addresses (`spec.podCIDR`) for each Node that has none.

mod controller;

pub use controller::{CLUSTER_CIDR_ANNOTATION, NODE_PREFIX_LEN, run};
