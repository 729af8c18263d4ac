//! kubeadm's commands. They translate its flags and files into a `coracle server` or `coracle agent`, start
//! that in the background, and keep the objects by which kubeadm's clusters are joined.

mod arguments;
mod certificates;
mod cluster;
mod command;
mod config;
mod discovery;
mod host;
mod init;
mod join;
mod objects;
mod phases;
mod process;
mod reset;
mod server_check;
mod translate;

pub use self::command::{Command, run};
pub use self::config::yaml;
pub use self::discovery::join_command;
