//! The mode `nftables`: fixed rules, and Services as elements of sets and maps.
//!
//! `ruleset` is the text that `nft` loads once. `elements` is what a route adds to the sets, and `batch`
//! sends the difference over netlink as one transaction. Only `affinity` has chains per Service.

mod affinity;
mod batch;
mod elements;
mod ruleset;
mod table;

pub use batch::{delete_table, has_table};
pub use ruleset::Script;
pub use table::{Balancer, Table};
