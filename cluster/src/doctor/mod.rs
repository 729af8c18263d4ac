//! `coracle doctor`: checks of the host and of a running cluster, each with its cause and its mend.
//!
//! `coracle up` runs the cheap ones too, and prints what they find as notes.

mod clock;
mod cluster;
mod command;
mod containers;
mod disk;
mod finding;
mod firewall;
mod kernel;
mod notes;
mod ports;
mod proxies;
mod routes;

pub use command::{Arguments, host_report, run};
pub use notes::{follow_routes, notes, simulation_note};
