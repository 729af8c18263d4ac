//! The mode `nftables`: fixed rules, and Services as elements of sets and maps.
//!
//! `ruleset` is written once. `elements` is what a route adds to the sets, and `table` sends the difference
//! as one transaction. Only `affinity` has chains per Service.

mod affinity;
mod elements;
mod ruleset;
mod table;

pub use table::{Balancer, Table};
