//! Secrets of type `kubernetes.io/service-account-token`: filled with a token that does not expire, and
//! deleted with their account.
//!
//! Without a signing key, the token comes from a TokenRequest that binds it to the Secret.

mod controller;
mod plan;
mod sign;

pub use controller::run;
