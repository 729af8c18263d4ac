//! A cluster from a file: `coracle.yaml`, kind's configuration and the flags of single parts, all translated into
//! flags of `coracle up` or `coracle server`.
//!
//! [`expand`] replaces them in the words of the command line, before clap parses those. A command that saves its flags
//! (`up -d`, `cluster create`) takes them from these words, never from `std::env::args`.

mod command_line;
mod flags;
mod kind;
mod native;
mod parts;
#[cfg(test)]
mod tests;
mod translation;

pub use self::command_line::{KubeletArguments, TranslatedFlags, expand};
pub use self::flags::{Flags, Target};
pub use self::native::SCHEMA;
pub use self::parts::Part;
pub use self::translation::{Translation, is_cluster_file, read, source, validate};
