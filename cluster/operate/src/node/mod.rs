//! `coracle node`.

mod command;
mod copy;
mod enter;

pub use self::command::{NodeArguments, run};
