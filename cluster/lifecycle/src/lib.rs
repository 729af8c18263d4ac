//! Commands that operate a cluster from outside of its process: backup and restore, named clusters,
//! systemd units, upgrades.
//!
//! They know a cluster by its data directory and the command line of its process, so they also work on
//! clusters that an earlier release runs. The code is sequential; network calls block.

mod backup;
pub mod choice;
pub mod cluster;
mod command;
mod command_line;
pub mod data_dir;
pub mod ezctl;
mod files;
mod install;
mod instance;
pub mod kubernetes;
pub mod nodes;
pub mod output;
pub mod process;
pub mod progress;
mod repository;
mod restore;
pub mod sudo;
pub mod systemd;
mod upgrade;
mod wait;

pub use command::{Command, Host, run};
pub use command_line::quote;
pub use install::installed_token;
pub use restore::{Place, Placed, place_volumes};
