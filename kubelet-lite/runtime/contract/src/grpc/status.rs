//! The failure of a call, printed as Go's gRPC prints it: people search for these texts.

use http::HeaderMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    Canceled = 1,
    Unknown,
    InvalidArgument,
    DeadlineExceeded,
    NotFound,
    AlreadyExists,
    PermissionDenied,
    ResourceExhausted,
    FailedPrecondition,
    Aborted,
    OutOfRange,
    Unimplemented,
    Internal,
    Unavailable,
    DataLoss,
    Unauthenticated,
}

const CODES: [Code; 16] = [
    Code::Canceled,
    Code::Unknown,
    Code::InvalidArgument,
    Code::DeadlineExceeded,
    Code::NotFound,
    Code::AlreadyExists,
    Code::PermissionDenied,
    Code::ResourceExhausted,
    Code::FailedPrecondition,
    Code::Aborted,
    Code::OutOfRange,
    Code::Unimplemented,
    Code::Internal,
    Code::Unavailable,
    Code::DataLoss,
    Code::Unauthenticated,
];

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("rpc error: code = {code:?} desc = {message}")]
pub struct Status {
    pub code: Code,
    pub message: String,
}

impl Status {
    pub fn new(code: Code, message: impl ToString) -> Self {
        Self { code, message: message.to_string() }
    }

    /// The result in the headers or trailers of a response, if they have one.
    pub(super) fn read(headers: &HeaderMap) -> Option<Result<(), Self>> {
        let number: Option<u8> = headers.get("grpc-status")?.to_str().ok()?.parse().ok();
        if number == Some(0) {
            return Some(Ok(()));
        }
        let code = CODES.into_iter().find(|code| Some(*code as u8) == number);
        let message = headers.get("grpc-message").map_or(&[][..], |value| value.as_bytes());
        let message = percent_encoding::percent_decode(message).decode_utf8_lossy();
        Some(Err(Self::new(code.unwrap_or(Code::Unknown), message)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trailers_are_decoded() {
        let read = |code: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-status", code.parse().expect("a value"));
            headers.insert("grpc-message", "100%25 gone".parse().expect("a value"));
            Status::read(&headers).expect("a status").map_err(|status| status.to_string())
        };
        assert_eq!(read("0"), Ok(()));
        assert_eq!(read("5"), Err("rpc error: code = NotFound desc = 100% gone".into()));
        assert_eq!(read("x"), Err("rpc error: code = Unknown desc = 100% gone".into()));
        assert_eq!(Status::read(&HeaderMap::new()), None);
    }
}
