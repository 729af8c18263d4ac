//! Authentication by the ID tokens of OpenID Connect providers.

mod anonymous;
mod configuration;
mod key_set;
mod mapping;
mod providers;

pub use anonymous::Anonymous;
pub use providers::Providers;
