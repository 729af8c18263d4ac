//! Test clusters: their start, their controls, the commands that call these, and the folder for envtest.

mod child;
pub mod clock;
pub mod cluster;
mod command;
mod control_client;
pub mod envtest;
pub mod faults;
pub mod nodes;
pub mod pods;
pub mod report;
pub mod rules;
mod seeds;
pub mod state;
mod suite;

pub use self::command::{TestArguments, run};
pub use self::control_client::ControlClient;
