//! A cluster from a file: `coracle.yaml` or kind's configuration, translated into flags of `coracle up`.
//!
//! `--config` is replaced by these flags in the words of the command line, before clap parses them. A command that
//! saves its flags (`up -d`, `cluster create`) takes them from those words, never from `std::env::args`.

mod translation;

pub use self::translation::{Translation, read};
