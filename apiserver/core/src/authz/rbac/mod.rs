//! Role-based access control.

mod authorizer;
mod bindings;
pub mod compiled;
mod policy;
mod roles;

pub use authorizer::Rbac;
