//! The controls of a test cluster, and the commands that call them.

pub mod clock;
mod command;
mod control_client;
pub mod faults;
pub mod nodes;
pub mod pods;
pub mod report;
pub mod route;
pub mod rules;
pub mod state;

pub use command::{TestArguments, run};
pub use control_client::ControlClient;
pub use route::Refusal;
