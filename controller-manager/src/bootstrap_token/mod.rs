//! Bootstrap tokens: their signatures of `cluster-info`, and the deletion of expired ones, which the API
//! server no longer accepts by then.

mod controller;
mod plan;
mod signature;
mod signer;

pub use controller::run;
pub use signature::{FOLLOWS_AUTHORITY, sign_cluster_info};
pub use signer::run as run_signer;
