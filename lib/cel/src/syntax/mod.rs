//! From text to a tree: tokens, grammar, macros. A text that the grammar refuses is read a second
//! time by `recovery`, which words the errors.

pub mod grammar;
pub mod lexer;
pub mod literal;
pub mod macros;
pub mod parser;
pub mod predict;
pub mod recovery;
pub mod token;
pub mod tree;

#[cfg(test)]
mod tests;
