//! Authorization: a list of authorizers, of which the first with an opinion decides
//! ([adr/0023](../../../docs/adr/0023-authorization-reads-the-caches.md)).

mod authorizer;
mod configuration;
mod modes;
mod node;
pub mod rbac;
pub mod selectors;
#[cfg(test)]
pub mod testing;
mod webhook;

pub use authorizer::{Attributes, Authorizer, Decision, MASTERS, Rules, forbidden, refusal};
pub use configuration::read_authorizers;
pub use modes::{Authorizers, Mode};
pub use webhook::AuthorizationWebhook;
