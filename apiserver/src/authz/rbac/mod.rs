//! Role-based access control.

mod authorizer;
mod bindings;
mod compiled;
mod policy;
mod roles;

pub use authorizer::Rbac;
