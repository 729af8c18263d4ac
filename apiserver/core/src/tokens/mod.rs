//! Service-account tokens: JWTs that this server signs and accepts.
//!
//! A token is good as long as the account exists and, if it is bound to a pod, secret or node, that
//! object too. So every use looks the objects up, in caches.

mod check;
mod claims;
mod discovery;
mod issuer;
mod jwt;

pub use certs::jwt::Jws;
pub use check::{Bound, check};
pub use claims::{Claims, Holder, Lifetime, Reference};
pub use discovery::{KEY_SET_PATH, configuration, key_set};
pub use issuer::Issuer;
pub use jwt::{TokenError, read, sign};

/// Default issuer of the tokens, and the audience of those that are for this API.
pub const ISSUER: &str = "https://kubernetes.default.svc";
