//! Hollow nodes that are added, stopped, started and removed while the cluster runs.

mod command;
mod control;

pub use self::command::NodeCommand;
pub use self::control::{Fleet, NewNode, NodeState, NodeSummary, routes};
