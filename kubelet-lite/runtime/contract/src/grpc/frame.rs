//! Length-prefixed messages.

use bytes::{Buf, Bytes, BytesMut};

use super::{Code, Status};

/// Compression flag and length.
const PREFIX: usize = 5;
/// The limit of upstream's kubelet.
const MAX_MESSAGE_BYTES: usize = 16 << 20;

pub fn encode(message: &[u8]) -> Bytes {
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
    [&[0][..], &length.to_be_bytes(), message].concat().into()
}

/// Takes the first message off the buffer, if it is complete.
pub fn decode(buffer: &mut BytesMut) -> Result<Option<Bytes>, Status> {
    let Some(&[flag, length @ ..]) = buffer.first_chunk::<PREFIX>() else { return Ok(None) };
    let length = u32::from_be_bytes(length) as usize;
    if flag != 0 {
        return Err(Status::new(Code::Internal, "compressed messages are not supported"));
    }
    if length > MAX_MESSAGE_BYTES {
        let message = format!("a message has {length} bytes, the limit is {MAX_MESSAGE_BYTES}");
        return Err(Status::new(Code::ResourceExhausted, message));
    }
    if buffer.len() < PREFIX + length {
        return Ok(None);
    }
    buffer.advance(PREFIX);
    Ok(Some(buffer.split_to(length).freeze()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_may_arrive_in_pieces() {
        let (mut buffer, mut messages) = (BytesMut::new(), Vec::new());
        for byte in [encode(b"one"), encode(b""), encode(b"two")].concat() {
            buffer.extend([byte]);
            messages.extend(decode(&mut buffer).expect("a valid frame"));
        }
        assert_eq!(messages, ["one", "", "two"]);
    }

    #[test]
    fn huge_and_compressed_messages_are_refused() {
        for prefix in [[0, 1, 0, 0, 1], [1, 0, 0, 0, 0]] {
            assert!(decode(&mut BytesMut::from(&prefix[..])).is_err());
        }
    }
}
