//! Deployments: one ReplicaSet per revision of the Pod template, and the rollout between revisions.
//!
//! ```text
//! Deployment + its ReplicaSets ─► Sets (new one, old ones, as drafts)
//!        ─► paused or resized?  scaling      (no new revision)
//!        ─► Recreate            recreate     (all old Pods gone, then the new ones)
//!        ─► RollingUpdate       rolling      (surge and unavailability bounded)
//!        ─► status, conditions ─► Plan ─► controller performs it
//! ```
//!
//! Decisions change drafts of the ReplicaSets; the difference between a ReplicaSet and its draft
//! becomes one patch, with the resourceVersion that the decision was based on. A stale cache thus
//! costs a conflict and a retry, never a wrong scale. A reconcile that creates a ReplicaSet does
//! nothing else: its arrival in the cache triggers the next one.

mod annotations;
pub mod bounds;
mod conditions;
mod controller;
mod draft;
mod history;
mod plan;
mod recreate;
mod rolling;
mod scaling;
mod sets;
mod status;
pub mod template;

pub use controller::run;
