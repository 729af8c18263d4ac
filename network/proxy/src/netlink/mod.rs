//! Blocking netlink, for conntrack and a few links and addresses.

pub mod conntrack;
pub mod link;
