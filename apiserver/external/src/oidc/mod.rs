//! Authentication by the ID tokens of OpenID Connect providers.

mod configuration;
mod key_set;
mod mapping;
mod providers;

pub use providers::Providers;
