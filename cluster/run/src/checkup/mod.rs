//! Checks of the host for `coracle doctor`, each with its cause and its fix.
//!
//! `coracle up` runs the cheap ones too, and prints what they find as notes.

pub mod clock;
pub mod containers;
pub mod disk;
pub mod finding;
pub mod firewall;
pub mod kernel;
mod notes;
mod packages;
pub mod ports;
pub mod proxies;
pub mod routes;

pub use self::notes::{follow_routes, notes, obstacle, require_containers};
