//! A D-Bus client for systemd and its logind. A library would bring dozens of crates, or libdbus.

mod connection;
mod message;

pub use connection::Connection;
pub use message::{Argument, Variant};
