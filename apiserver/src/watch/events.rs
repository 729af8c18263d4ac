//! Watch events that are not changes: bookmarks and errors.

use bytes::Bytes;
use resources::Status;
use serde_json::{Value, json};

use crate::negotiation::{MediaType, event};

/// A bookmark: an object of the watched kind with only a resourceVersion. `ends_initial` marks the
/// end of the initial objects.
pub fn bookmark(
    media_type: MediaType,
    (api_version, kind): (&str, &str),
    revision: i64,
    ends_initial: bool,
) -> Bytes {
    let metadata = bookmark_metadata(revision, ends_initial);
    let object = json!({ "kind": kind, "apiVersion": api_version, "metadata": metadata });
    event(media_type, "BOOKMARK", object.to_string().as_bytes())
}

pub fn bookmark_metadata(revision: i64, ends_initial: bool) -> Value {
    let mut metadata = json!({ "resourceVersion": revision.to_string() });
    if ends_initial {
        metadata["annotations"] = json!({ "k8s.io/initial-events-end": "true" });
    }
    metadata
}

/// The last event of a watch that cannot continue.
pub fn error_event(media_type: MediaType, status: &Status) -> Bytes {
    event(media_type, "ERROR", status.to_json().to_string().as_bytes())
}
