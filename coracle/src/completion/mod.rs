//! Shell completion. The scripts ask this binary for values and names, and bash's for commands and flags too.

mod candidates;
mod scripts;

#[cfg(feature = "node")]
pub use self::candidates::split;
pub use self::candidates::{print_values, print_words};
pub use self::scripts::{Arguments, run};

/// The hidden command that prints names and the values of flags. It takes the words after `coracle`, of which the last
/// is being typed.
pub const NAMES: &str = "__complete";
/// As [`NAMES`], for commands and flags.
pub const WORDS: &str = "__complete-words";
