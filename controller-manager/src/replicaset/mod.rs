//! ReplicaSets and ReplicationControllers: keep the desired number of Pods.
//!
//! `plan`, `rank` and `status` decide, `controller` performs. The two kinds differ only in their
//! selector, so one controller serves both through `Replicated`.

mod controller;
mod kinds;
mod plan;
mod rank;
mod status;

pub use controller::run;
pub use kinds::Replicated;
pub use rank::sort_for_deletion;
pub use status::next_availability;
