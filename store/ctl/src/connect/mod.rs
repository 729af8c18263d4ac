//! Connections to endpoints: discovery, TLS, authentication and failover.
//!
//! ```text
//! flags, environment, run.json ──▶ Target ──▶ Session ──▶ generated clients
//!                                             (endpoints, token, failover)
//! ```
//!
//! Failover and token renewal happen beneath the generated clients, so that commands need not handle
//! them.

mod address;
mod dial;
mod login;
mod session;
mod target;
mod tls;

pub use login::Login;
pub use session::Session;
pub use target::{DEFAULT_ENDPOINT, Target};
pub use tls::Tls;
