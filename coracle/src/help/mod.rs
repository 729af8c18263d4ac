//! The pages of `--help`, and the reference of the manual.
//!
//! Both are views of clap's description of the command line, arranged by `layout.rs`, with the examples of `examples.txt`.
//! Parsing knows nothing of them: a page is made only after clap has reported that help is wanted.

mod examples;
mod layout;
mod page;
pub mod position;
pub mod reference;
mod terminal;
mod upstream;

pub use self::terminal::answer;
