//! Secrets of type `kubernetes.io/service-account-token`: filled with a token that does not expire, and
//! deleted with their account.
//!
//! The token comes from a TokenRequest that binds it to the Secret, so unlike upstream's controller this
//! one needs no signing key.

mod controller;
mod plan;
mod sign;

pub use controller::run;
