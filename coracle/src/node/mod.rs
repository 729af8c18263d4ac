//! The commands and programs of the feature `node`, which need Linux. `without_node` has the same items.

mod command;
mod go_flags;
mod keys;
mod kind;
mod kubeadm;
mod names;
mod operations;
mod program;
mod up;

pub use self::command::{Command, read_small, run};
pub use self::names::run as print_names;
pub use self::program::{run_by_name, run_helper, translate};

pub const CHANGE_KEYS: Option<certs_tool::ChangeKeys> = Some(keys::change);

/// The end of the first page of help.
pub const CLOSING: Option<&str> = None;
