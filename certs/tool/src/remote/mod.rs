//! Remote CA servers with CFSSL's API, which sign instead of a local authority.

mod address;
mod auth;
mod client;

pub use address::{Address, AddressError};
pub use auth::{AuthKey, AuthenticatedRequest, from_hex};
pub use client::{Info, Remote, RemoteError, RemoteFiles};
