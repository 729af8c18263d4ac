//! JSON Web Tokens: the compact form of JWS (RFC 7515), its algorithms (RFC 7518), and keys as JWK (RFC 7517).
//!
//! A key has one algorithm, and verifies only tokens that name it. `none` is no algorithm. The meaning of
//! claims is up to the callers.

mod algorithm;
mod compact;
pub(crate) mod jwk;
mod keys;

pub use algorithm::Algorithm;
pub use compact::{Header, Jws, sign, sign_detached};
pub use keys::{SigningKey, VerifyingKey};
