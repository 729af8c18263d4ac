//! Encoding of a watch event.

use bytes::Bytes;
use objects::protobuf::watch_event;

use super::{MediaType, not_encodable};

/// One event with an object in JSON: a line of JSON, or a protobuf frame.
pub fn event(media_type: MediaType, event_type: &str, object: &[u8]) -> Bytes {
    if media_type != MediaType::Protobuf {
        let parts = [b"{\"type\":\"", event_type.as_bytes(), b"\",\"object\":", object, b"}\n"];
        return parts.concat().into();
    }
    match watch_event(event_type, object) {
        Ok(frame) => frame.into(),
        // The client ends the watch with this error, which it would get from a list too.
        Err(error) => {
            tracing::error!(%error, "an object of a watch cannot be encoded");
            let status = not_encodable(error).to_json().to_string();
            watch_event("ERROR", status.as_bytes()).unwrap_or_default().into()
        }
    }
}
