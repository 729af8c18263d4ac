//! A gRPC client for the programs on a node's unix sockets: runtimes and plug-ins.
//!
//! Unary and server-streaming calls, without compression. Only encoding and decoding are generic, so
//! a further method costs next to no code.

mod client;
pub mod frame;
mod status;

pub use client::{Client, Stream};
pub use status::{Code, Status};
