//! Errors of decoding a request body.

use crate::golang::json_fault;
use crate::protobuf;

#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    #[error("the body is empty; an object is expected")]
    Empty,
    #[error("the JSON begins with a byte order mark; send it in UTF-8 without one")]
    ByteOrderMark,
    #[error("the body is in UTF-16; send it in UTF-8")]
    Utf16,
    #[error("the body begins as UTF-16 and is malformed; send it in UTF-8")]
    MalformedUtf16,
    #[error("the body is not UTF-8: byte {offset} begins no character")]
    NotUtf8 { offset: usize },
    #[error("the JSON is cut off: {0}")]
    TruncatedJson(serde_json::Error),
    #[error("malformed JSON: {0}")]
    Json(serde_json::Error),
    #[error("malformed YAML: {0}")]
    Yaml(String),
    #[error(transparent)]
    Protobuf(#[from] protobuf::DecodeError),
}

impl DecodeError {
    /// Upstream's message for malformed JSON; `None` for other errors.
    pub fn json_fault(&self, body: &[u8]) -> Option<String> {
        match self {
            Self::Empty => Some("unexpected end of JSON input".to_owned()),
            Self::TruncatedJson(error) | Self::Json(error) => {
                Some(json_fault(&String::from_utf8_lossy(body), error))
            }
            Self::ByteOrderMark
            | Self::Utf16
            | Self::MalformedUtf16
            | Self::NotUtf8 { .. }
            | Self::Yaml(_)
            | Self::Protobuf(_) => None,
        }
    }
}
