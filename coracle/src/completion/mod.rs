//! Shell completion: clap's scripts for commands and flags, which ask this binary for names.

pub mod names;
mod scripts;

pub use self::scripts::{Arguments, run};
