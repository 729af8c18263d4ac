//! Keys of service-account tokens.
//!
//! `sa.key` signs. `sa.pub` has the public keys of all keys that may have signed tokens in use, so that
//! a rollover invalidates none.

mod keys;
mod live;

pub use keys::{TokenKey, TokenKeys};
pub use live::LiveTokenKeys;
