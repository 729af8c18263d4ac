//! Syntax of a Corefile. The meaning of each directive is with its plug-in.

mod directive;
mod syntax;
mod zones;

pub use directive::{Directive, Fault};
pub use syntax::{expand_variables, parse};
pub use zones::Zones;
