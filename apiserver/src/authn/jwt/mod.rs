//! Authentication by the ID tokens of OpenID Connect providers.

mod configuration;
mod key_set;
mod mapping;
mod providers;
mod signature;

pub use providers::Providers;
