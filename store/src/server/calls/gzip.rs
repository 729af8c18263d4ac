//! Compression of messages. tonic's would miss Watch and the fast path, which frame their own.

use std::io::Read;

use bytes::Bytes;
use flate2::Compression;
use flate2::bufread::{GzEncoder, MultiGzDecoder};
use tonic::Status;

use super::frames::{self, HEAD_BYTES};

/// Larger messages are sent plain, as gRPC allows: compressing one would stall its connection.
const MAX_COMPRESSED_BYTES: usize = 1 << 20;

/// The frame of the message in `compressed`, which may have `limit` bytes.
pub(super) fn decompress(compressed: &[u8], limit: usize) -> Result<Bytes, Status> {
    let mut frame = vec![0; HEAD_BYTES];
    let limit = limit.min(u32::MAX as usize);
    let read = MultiGzDecoder::new(compressed).take(limit as u64 + 1).read_to_end(&mut frame);
    let length = read.map_err(|error| {
        Status::internal(format!("grpc: failed to decompress the message: {error}"))
    })?;
    if length > limit {
        let message = format!("grpc: received message after decompression larger than max {limit}");
        return Err(Status::resource_exhausted(message));
    }
    frame[..HEAD_BYTES].copy_from_slice(&frames::head(length as u32));
    Ok(frame.into())
}

/// Compresses the messages of a chunk that begins with one. A message that goes on in the next chunk
/// stays plain, and so does an empty one, as in etcd.
pub(super) fn compress(chunk: Bytes) -> Bytes {
    let (mut out, mut rest) = (Vec::new(), &chunk[..]);
    while let Some(length @ 1..=MAX_COMPRESSED_BYTES) = frames::length(rest)
        && let Some((message, after)) = rest[HEAD_BYTES..].split_at_checked(length)
    {
        let start = out.len();
        out.extend([frames::COMPRESSED; HEAD_BYTES]);
        let read = GzEncoder::new(message, Compression::fast()).read_to_end(&mut out);
        let length = read.expect("reading from memory does not fail") as u32;
        out[start + 1..start + HEAD_BYTES].copy_from_slice(&length.to_be_bytes());
        rest = after;
    }
    if out.is_empty() {
        return chunk;
    }
    out.extend_from_slice(rest);
    crate::server::unsent::in_room_of(chunk, out)
}
