//! Blocking netlink, for nftables, conntrack, IPVS and a few links and addresses.

pub mod conntrack;
pub mod link;
mod socket;

pub use socket::{APPEND, CREATE, DUMP, Message, Socket, attribute, string, tolerate};
