//! Clients that put load on the members and record what they see.
//!
//! [`Traffic`] generates a client's requests from a seed and earlier answers; [`Fleet`] runs
//! clients and watchers, each connected to one member at a time and switching after a failure.

mod client;
mod connection;
mod convert;
mod fleet;
mod outcome;
mod perform;
mod traffic;
mod watch;

pub use client::ask;
pub use connection::{Connection, ConnectionError};
pub use fleet::{Fleet, Shared};
pub use perform::perform;
pub use traffic::{Profile, Traffic};
pub use watch::Watched;
