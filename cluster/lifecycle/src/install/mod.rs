//! `coracle install` and `uninstall`: one systemd service for each role.

mod command;
mod unit;

pub use command::{Install, Uninstall, installed_token, role_of};
