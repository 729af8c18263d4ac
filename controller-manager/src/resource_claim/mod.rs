//! The life of ResourceClaims around the scheduler's allocation: `templates` makes them for Pods,
//! `release` frees their devices afterwards, `eviction` ends Pods whose devices are tainted.

mod eviction;
mod objects;
mod release;
mod templates;

pub use eviction::run as run_eviction;
pub use release::run as run_release;
pub use templates::run as run_templates;
