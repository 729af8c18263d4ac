//! `coracle install` and `uninstall`: one systemd service for each role.

mod command;
mod job;
mod unit;

pub use local::service::unit::role_of;

pub use self::command::{Install, Uninstall, unit_of};
