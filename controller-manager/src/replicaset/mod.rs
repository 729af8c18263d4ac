//! ReplicaSets and ReplicationControllers: keep the desired number of Pods.
//!
//! ```text
//! caches ─► handlers ─► queue ─► reconcile: claim Pods ─► plan ─► create or delete ─► status
//!                └─► expectations ◄─────────────────────────────────┘
//! ```
//!
//! `plan`, `rank` and `status` decide, `reconcile` performs. The two kinds differ only in their
//! selector, so one controller serves both through `Replicated`.

mod kinds;
mod plan;
mod rank;
mod reconcile;
mod start;
mod status;

pub use kinds::Replicated;
pub use plan::batches;
pub use rank::sort_for_deletion;
pub use start::run;
pub use status::next_availability;
