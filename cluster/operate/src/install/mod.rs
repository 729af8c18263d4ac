//! `coracle install` and `uninstall`: one systemd service for each role.

mod command;
mod job;
pub(crate) mod renewal;
mod unit;

pub use self::command::{Install, Uninstall, unit_of};
