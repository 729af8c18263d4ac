//! Flags and files of the control plane that `up` shares with the parts that run alone.

pub mod access;
mod admin;
pub mod admission_plugins;
pub mod authority;
pub mod component_pages;
mod contradiction;
pub mod delegation;
pub mod etcd;
pub mod features;
pub mod insecure_port;
pub mod memory_budget;

pub use admin::admin;
pub use contradiction::contradiction;
