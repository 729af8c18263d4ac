//! The parts of a request: path, verb, query and attributes. This module imports no other of the crate.

mod attributes;
mod path;
mod query;

pub use attributes::{Attributes, ClientAddress, Head, target};
pub use path::{Path, ResourcePath, verb};
pub use query::Query;
