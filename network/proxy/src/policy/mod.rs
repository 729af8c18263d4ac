//! NetworkPolicy, enforced in an nftables table of its own for the pods of this node.
//!
//! `world` derives `rules` from policies, pods and namespaces; `run` replaces the table, in one transaction,
//! when they change, and hands the same rules to the `gate` of relays. Without a policy there is no
//! table, and pods are not watched.
//!
//! With a policy, an address of the node's ranges is closed unless a pod that has not ended reports it. That
//! covers a sandbox before its pod's first status and after its pod's end, without a record of sandboxes.
//! The table outlives the process, and goes with the pods' interfaces in [`network::cleanup`].

mod budget;
mod dns;
mod gate;
mod proxies;
mod rules;
mod run;
mod start;
mod table;
mod views;
mod world;
#[cfg(test)]
mod world_test;

pub(crate) use dns::Dns;
pub use gate::{Exports, Gate};
pub(crate) use rules::Connection;
pub use run::{lift, run};
pub use start::close_ahead;
