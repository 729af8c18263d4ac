//! Blocking netlink, for conntrack, IPVS and a few links and addresses.

pub mod conntrack;
pub mod link;

pub use network::netlink::{APPEND, CREATE, DUMP, Message, Socket, attribute, string, tolerate};
