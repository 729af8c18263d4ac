//! Shell completion: clap's scripts for commands and flags, which ask this binary for names.

mod scripts;

pub use self::scripts::{Arguments, run};

/// The hidden command that prints names. It takes the words after `coracle`, of which the last is being typed.
pub const NAMES: &str = "__complete";
