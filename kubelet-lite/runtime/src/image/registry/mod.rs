//! Client of image registries, by the OCI distribution specification.

mod auth;
mod client;
mod download;
mod retry;

pub use auth::Credentials;
pub(super) use client::Registry;
pub(super) use download::download;
