//! TLS configurations that can change while a process runs: listeners and clients look up the current
//! one for each connection.
//!
//! Files are the only source: certificate rotation writes files and does not call listeners. Open
//! connections keep the configuration they were made with, but are closed when the client's
//! certificate is revoked. Where client certificates are used sessions are not resumed, because a
//! resumed session is not verified again.
//!
//! Rejected: rotation that swaps configurations in memory. Files and memory would have to agree after
//! a crash.

mod client;
mod revocations;
mod revoked;
mod server;

pub use client::LiveClient;
pub use revocations::Revocations;
pub use revoked::{RevocationFile, Revoked};
pub use server::LiveServer;
