//! kubeadm's commands. They translate its flags and files into a `coracle server` or `coracle agent`, start
//! that in the background, and keep the objects by which kubeadm's clusters are joined.

mod arguments;
mod certificates;
pub(crate) mod cluster;
mod command;
pub(crate) mod config;
mod discovery;
pub(crate) mod host;
mod init;
mod join;
mod node_files;
mod objects;
mod phases;
pub(crate) mod process;
mod reset;
mod server_check;
mod translate;
mod unit_flags;

pub use self::command::{Command, run};
pub use self::config::yaml;
pub use self::discovery::join_command;
pub use self::unit_flags::warn_of_unit_flags;
