//! The headers that gRPC itself defines, checked as by etcd's grpc-go.

use std::time::Duration;

use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{HeaderName, HeaderValue, StatusCode};
use tonic::Status;

pub(super) const ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
const TIMEOUT_DIGITS: usize = 8;

/// The transport options of a call.
#[derive(Debug, Default)]
pub(super) struct Terms {
    /// The response repeats it.
    pub content_type: Option<HeaderValue>,
    pub gzip: bool,
    pub timeout: Option<Duration>,
}

impl Terms {
    pub(super) fn of(request: &Parts) -> Result<Self, (StatusCode, Status)> {
        let text = |name| request.headers.get(name).map(|value| value.to_str().unwrap_or("?"));
        let content = text("content-type").unwrap_or_default();
        let subtype = content.strip_prefix("application/grpc");
        if !subtype.is_some_and(|rest| rest.is_empty() || rest.starts_with(['+', ';'])) {
            let message = format!("invalid gRPC request content-type {content:?}");
            return Err((StatusCode::UNSUPPORTED_MEDIA_TYPE, Status::invalid_argument(message)));
        }
        let timeout = text("grpc-timeout").map(|text| timeout(text).ok_or(text)).transpose();
        let timeout = timeout.map_err(|text| {
            (StatusCode::BAD_REQUEST, Status::internal(format!("malformed grpc-timeout: {text:?}")))
        })?;
        if request.method != http::Method::POST {
            let verb = request.method.as_str();
            let message =
                format!("Received a HEADERS frame with :method {verb:?} which should be POST");
            return Err((StatusCode::METHOD_NOT_ALLOWED, Status::internal(message)));
        }
        let gzip = match text("grpc-encoding") {
            None | Some("" | "identity") => false,
            Some("gzip") => true,
            Some(name) => {
                let message =
                    format!("grpc: Decompressor is not installed for grpc-encoding {name:?}");
                return Err((StatusCode::OK, Status::unimplemented(message)));
            }
        };
        Ok(Self { content_type: request.headers.get(CONTENT_TYPE).cloned(), gzip, timeout })
    }
}

fn timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let unit = match unit {
        "H" => Duration::from_secs(3600),
        "M" => Duration::from_secs(60),
        "S" => Duration::from_secs(1),
        "m" => Duration::from_millis(1),
        "u" => Duration::from_micros(1),
        "n" => Duration::from_nanos(1),
        _ => return None,
    };
    unit.checked_mul(digits.parse().ok().filter(|_| digits.len() <= TIMEOUT_DIGITS)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_is_at_most_eight_digits_and_a_unit() {
        let valid = [
            ("2H", 7_200_000),
            ("2M", 120_000),
            ("2S", 2000),
            ("2m", 2),
            ("2000u", 2),
            ("20000000n", 20),
        ];
        for (text, millis) in valid {
            assert_eq!(timeout(text), Some(Duration::from_millis(millis)), "{text}");
        }
        for text in ["", "S", "1", "1s", "-1S", "123456789n"] {
            assert_eq!(timeout(text), None, "{text}");
        }
    }
}
