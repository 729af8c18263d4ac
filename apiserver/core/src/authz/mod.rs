//! The built-in authorizers, Node and RBAC, which read the caches
//! ([design](../../../../docs/design/apiserver.md#authorization)).

pub mod default_roles;
mod node;
pub(crate) mod rbac;
pub mod selectors;
#[cfg(test)]
pub(crate) mod testing;

pub use node::NodeAuthorizer;
pub use rbac::Rbac;
