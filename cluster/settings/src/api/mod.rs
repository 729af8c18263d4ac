//! The settings of the API server.

pub mod access;
pub mod admission_plugins;
pub mod alone;
mod common;
mod contradiction;
pub mod etcd;
pub mod features;
pub mod history;
pub mod insecure_port;
pub mod memory_budget;

pub use self::common::ApiSettings;
pub use self::contradiction::contradiction;
