//! Devices for containers, from device plug-ins (`server`, `inventory`, `allocate`) and from drivers
//! of dynamic resource allocation (`dra`).
//!
//! What a pod holds is a file in its directory (`holdings`), written before its sandbox is made.

pub mod allocate;
mod cdi;
pub mod dra;
pub mod holdings;
mod http2;
pub mod inventory;
mod messages;
pub mod server;

pub use inventory::Devices;
