//! Aggregated ClusterRoles: their rules are those of the roles that their selectors match.

mod controller;
mod plan;

pub use controller::run;
