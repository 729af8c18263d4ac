//! The failure of a call, printed as Go's gRPC prints it: people search for these texts.

use std::error::Error;

use tonic::Code;

/// Start of tonic's message for an answer above the limit, whose code differs from Go's.
const TOO_LARGE: &str = "Error, decoded message length too large";

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("rpc error: code = {} desc = {message}", format!("{:?}", .code).replace("Cancelled", "Canceled"))]
pub struct Status {
    pub code: Code,
    pub message: String,
}

impl Status {
    pub fn new(code: Code, message: impl ToString) -> Self {
        Self { code, message: message.to_string() }
    }

    pub(crate) fn unavailable(cause: &(dyn Error + 'static)) -> Self {
        Self::new(Code::Unavailable, format!("connection error: {}", base::error::chain(cause)))
    }

    pub(crate) fn of(status: tonic::Status) -> Self {
        match (status.source(), status.message()) {
            // A server's status has no source.
            (Some(cause), _) => Self::unavailable(cause),
            (None, text) if text.starts_with(TOO_LARGE) => Self::new(Code::ResourceExhausted, text),
            (None, text) => Self::new(status.code(), text),
        }
    }
}
