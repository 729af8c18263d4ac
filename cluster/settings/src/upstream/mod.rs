//! The flags of upstream's programs, under their own names and within a cluster.
//!
//! `flags.txt` has the facts: each flag with its type and default. `table.rs` has the one verdict on each flag that is
//! no option here. `command_line.rs` applies it to a program that runs alone, and `cluster_file/parts.rs` to a cluster.

mod command_line;
mod list;
mod table;
mod verdict;

pub use self::command_line::translate;
pub(crate) use self::command_line::{CommandLine, Settled};
pub use self::list::{Flag, Part};
pub(crate) use self::verdict::Verdict;
