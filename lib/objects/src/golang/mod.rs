//! Error texts and formats of Go's standard library, which upstream's messages quote.

mod base64;
mod format;
mod json;
mod literal;
mod time;

pub use base64::{Alphabet, base64_fault};
pub use format::format;
pub use json::json_fault;
pub use literal::{json_name, literal, type_name};
pub use time::time_fault;
