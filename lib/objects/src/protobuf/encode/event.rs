//! Encoder of watch events.

use super::{EncodeError, encode};
use crate::protobuf::writer::Writer;

/// Bytes of the length before each event of a watch.
const FRAME_HEADER: usize = 4;

/// A `WatchEvent {type = 1, object = 2}` of an object in JSON, framed: its length as a 32-bit
/// big-endian number, then the message. The event has no envelope of its own, its object has.
pub fn watch_event(event_type: &str, object: &[u8]) -> Result<Vec<u8>, EncodeError> {
    let object = encode(object)?;
    let mut out = Writer::with_capacity(object.len() + 32);
    out.raw(&[0; FRAME_HEADER]);
    out.bytes(1, event_type.as_bytes());
    let extension = out.open(2);
    out.bytes(1, &object);
    out.close(extension);
    let mut frame = out.into_bytes();
    let length = (frame.len() - FRAME_HEADER) as u32;
    frame[..FRAME_HEADER].copy_from_slice(&length.to_be_bytes());
    Ok(frame)
}
