//! Authorization: a list of authorizers, of which the first with an opinion decides
//! ([adr/0023](../../../docs/adr/0023-authorization-reads-the-caches.md)).

mod configuration;
pub mod default_roles;
mod modes;
mod node;
pub mod rbac;
pub mod selectors;
#[cfg(test)]
pub mod testing;
mod webhook;

pub use configuration::read_authorizers;
pub use modes::{Authorizers, Mode};
pub use webhook::AuthorizationWebhook;
