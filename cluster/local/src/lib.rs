//! A cluster on this host as every command sees it: its data directory, its process, and the rule that chooses it.

pub mod address;
pub mod choice;
pub mod command_line;
pub mod control_planes;
pub mod data_dir;
pub mod data_plane;
pub mod exit;
pub mod files;
pub mod health;
pub mod identity;
pub mod interrupt;
pub mod isolated;
pub mod janitor;
pub mod kubeconfig;
pub mod kubectl;
pub mod kubernetes;
pub mod login;
pub mod node_name;
pub mod nodes;
pub mod output;
pub mod process;
pub mod progress;
pub mod reserve;
pub mod service;
pub mod sudo;
pub mod systemd;
pub mod wait;

pub use self::command_line::quote;
