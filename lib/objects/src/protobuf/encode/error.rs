//! Errors of encoding an object.

#[derive(Debug, thiserror::Error)]
pub enum EncodeError {
    #[error("the object names no kind")]
    NoKind,
    #[error("kind {kind:?} of version {api_version:?} has no protobuf form")]
    NoForm { api_version: String, kind: String },
    #[error("{place}: {problem}")]
    Value {
        /// `spec.containers[0].image`, or `object`.
        place: String,
        problem: serde_json::Error,
    },
}
