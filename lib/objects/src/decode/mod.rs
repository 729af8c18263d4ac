//! Decoders for request bodies: JSON, YAML, and protobuf in Kubernetes' envelope, all into JSON
//! values.
//!
//! The result is the same for all formats, within the same limits: nesting to `MAX_DEPTH`,
//! `MAX_VALUES` values. The limits count values, not bytes, because two bytes of a body can become
//! hundreds in memory. Only the protobuf decoder knows kinds; types and unknown fields are checked
//! by the schema.

mod body;
mod encoding;
mod error;
mod json;
mod tree;
mod yaml;

#[cfg(test)]
mod tests;

pub use body::{Decoded, Format, decode};
pub use encoding::json_text;
pub use error::DecodeError;
pub use json::json_up_to;
pub(crate) use json::json_within;
pub(crate) use tree::{Budget, MAX_DEPTH};
pub use yaml::{Duplicate, decode_first};
