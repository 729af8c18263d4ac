//! Authorization: a list of authorizers, of which the first with an opinion decides.

mod configuration;
mod modes;
mod webhook;

pub use configuration::read_authorizers;
pub use modes::{Authorizers, Mode};
pub use webhook::AuthorizationWebhook;
