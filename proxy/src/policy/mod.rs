//! NetworkPolicy, enforced in an nftables table of its own for the pods of this node.
//!
//! `rules` derives the table from policies, pods and namespaces; `run` replaces it, in one transaction,
//! when its text changes. Without a policy there is no table, and pods are not watched.

mod pod;
mod rules;
mod run;

pub(crate) use run::remove;
pub use run::run;
