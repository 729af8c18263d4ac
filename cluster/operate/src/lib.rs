//! Commands that operate a cluster from outside of its process: backup and restore, named clusters,
//! systemd units, upgrades.
//!
//! They know a cluster by its data directory and the settings that its process has recorded there.
//! The code is sequential; network calls block.

mod backup;
pub mod cluster;
mod command;
pub mod doctor;
mod encryption;
pub mod image;
pub mod inspect;
mod install;
mod instance;
pub mod kubectl;
pub mod node;
pub mod registry;
mod repository;
mod restore;
mod secret_settings;
pub mod service_command;
mod trust;
mod upgrade;
mod volumes;

pub use self::backup::follow_move;
pub use self::backup::opened::open as open_backup;
pub use self::backup::snapshot::save_best as save_snapshot;
pub use self::command::{Command, Host, run};
pub use self::instance::readiness;
pub use self::restore::{Staging, is_occupied};
