//! A process as a service of systemd: its unit, its readiness, and the guard against a missing data disk.

pub mod data_disk;
pub mod notify;
pub mod unit;
