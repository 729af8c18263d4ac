//! NetworkPolicy, enforced in an nftables table of its own for the pods of this node.
//!
//! `world` derives `rules` from policies, pods and namespaces; `run` replaces the table, in one transaction,
//! when they change, and hands the same rules to the `gate` of relays. Without a policy there is no
//! table, and pods are not watched.

mod gate;
mod rules;
mod run;
mod table;
mod views;
mod world;

pub use gate::Gate;
pub(crate) use rules::Connection;
pub use run::run;
pub(crate) use table::remove;
