//! A minimal gRPC client, so that a benchmark measures the server and not the client.
//!
//! A gRPC library costs ten to twenty microseconds of CPU per call. On a small machine that time is
//! taken from the measured server, and it hides differences between servers. Here a call costs
//! about one: frames are written by hand into one buffer, header names are indexed once per
//! connection, responses are read in place, and one thread serves all connections. Every server
//! receives the same bytes. The behaviour of a stock client is kept: few connections shared by many
//! callers, one stream per call, HPACK's dynamic table, flow control in both directions.

mod connection;
mod endpoint;
mod fields;
mod frame;
mod socket;

pub use connection::Connection;
pub use endpoint::{Endpoint, client_tls};
pub use fields::{Fields, Value};
pub use frame::{Frame, Http2};
