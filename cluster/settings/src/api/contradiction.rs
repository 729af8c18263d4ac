//! The refusal of a flag that would undo `--hardened`.

use local::exit::Usage;

pub fn contradiction(flag: &str) -> Usage {
    Usage(format!("{flag} contradicts --hardened; leave out one of the two"))
}
