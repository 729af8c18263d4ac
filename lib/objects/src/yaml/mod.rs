//! Conversion of JSON text to YAML, for clients that accept `application/yaml`.
//!
//! Conversion runs on parts of the text as they come, so a list of any length needs no tree in
//! memory. Keys keep the order of the JSON. Every string is read back as the same string by YAML 1.1
//! and 1.2 parsers: what could be taken for a number, a boolean, null or a time is quoted.

mod convert;
mod scalar;
mod token;
mod writer;

#[cfg(test)]
mod tests;

pub use convert::{Converter, MalformedJson, from_json};
