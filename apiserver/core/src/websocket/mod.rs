//! WebSocket answers: watches and logs for clients in browsers.
//!
//! The server alone sends. Of what a client sends only pings and the end matter, as upstream.

mod answer;
mod connection;
mod handshake;

pub use answer::{answer_bytes, answer_events};
pub use handshake::{bearer_protocol, is_asked, remove_bearer_protocol};
