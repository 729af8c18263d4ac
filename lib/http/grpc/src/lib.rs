//! A gRPC client for runtimes, plug-ins and probes: tonic over a connection of `http_client`.
//!
//! Unary and server-streaming calls, without compression or generated code. Only encoding and decoding
//! are generic, so a further method costs next to no code.
//!
//! Rejected: tonic's `Channel`, which needs a runtime before the first call, and reports a missed deadline as a
//! cancellation.

mod client;
mod codec;
mod status;

pub use client::{Client, Stream};
pub use status::Status;
pub use tonic::Code;
