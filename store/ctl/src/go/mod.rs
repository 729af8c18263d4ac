//! Go's text formats, which etcdctl reads and prints: quoting and `encoding/json`.
//!
//! Scripts depend on them to the byte, and no Rust crate has exactly the same output.

pub mod json;
pub mod quote;
