//! Decoding of request bodies by media type.

use serde_json::Value;

use super::{DecodeError, json, yaml};
use crate::protobuf;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Json,
    Yaml,
    /// The `k8s\0` envelope around a protobuf message of a built-in kind.
    Protobuf,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Decoded {
    /// Any JSON type, not only objects: a JSON patch is an array.
    pub object: Value,
    /// Paths of repeated fields (`spec.replicas`, `spec.containers[0].image`), in document order.
    /// The last value is kept, as in Go.
    pub duplicate_fields: Vec<String>,
}

/// Decodes one body. A body with more than one YAML document is refused, not truncated.
pub fn decode(format: Format, body: &[u8]) -> Result<Decoded, DecodeError> {
    match format {
        Format::Json => json::decode(body),
        Format::Yaml => yaml::decode(body),
        Format::Protobuf => {
            let object = protobuf::decode(body)?;
            Ok(Decoded { object, duplicate_fields: Vec::new() })
        }
    }
}
