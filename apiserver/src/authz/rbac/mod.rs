//! Role-based access control.

mod authorizer;
mod bindings;
mod compiled;
mod coverage;
mod escalation;
mod policy;
mod roles;
mod rule;

pub use authorizer::{Rbac, joined};
pub use coverage::uncovered;
pub use escalation::check_grant;
pub use rule::{Rule, path_matches, texts};

pub const GROUP: &str = "rbac.authorization.k8s.io";
