//! The frames of gRPC: the header of a message, and the boundaries of messages in a body.

use tonic::Status;

/// Length of a frame header: compressed flag and message length.
pub(in crate::server) const HEAD_BYTES: usize = 5;
/// The first byte of a compressed message's header.
pub(super) const COMPRESSED: u8 = 1;
/// The largest response message, as in etcd.
const MAX_RESPONSE_BYTES: usize = i32::MAX as usize;

/// Refuses a response that is too large, with grpc-go's text and `advice`.
pub(in crate::server) fn check_response(length: usize, advice: &str) -> Result<(), Status> {
    if length > MAX_RESPONSE_BYTES {
        return Err(Status::resource_exhausted(format!(
            "grpc: trying to send message larger than max ({length} vs. {MAX_RESPONSE_BYTES}); \
             {advice}"
        )));
    }
    Ok(())
}

/// The header of an uncompressed message of `length` bytes.
pub(in crate::server) fn head(length: u32) -> [u8; HEAD_BYTES] {
    let [a, b, c, d] = length.to_be_bytes();
    [0, a, b, c, d]
}

/// The length of the message in `frame`, once its header has arrived whole.
pub(in crate::server) fn length(frame: &[u8]) -> Option<usize> {
    let [_, a, b, c, d] = *frame.first_chunk::<HEAD_BYTES>()?;
    Some(u32::from_be_bytes([a, b, c, d]) as usize)
}

/// Tracks message boundaries across the chunks of a body. It keeps none of the content.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::server) struct Frames {
    head: [u8; HEAD_BYTES],
    /// Bytes of the frame header received so far.
    known: usize,
    /// Bytes of the current message still to come.
    rest: usize,
}

impl Frames {
    /// True if the next chunk begins with a message.
    pub(super) fn at_boundary(&self) -> bool {
        self.known == 0 && self.rest == 0
    }

    /// Processes a chunk. Returns the number of messages that began in it and the length of the
    /// largest.
    pub(in crate::server) fn pass(&mut self, mut chunk: &[u8]) -> (u64, usize) {
        let (mut begun, mut largest) = (0, 0);
        while !chunk.is_empty() {
            if self.rest > 0 {
                let inside = self.rest.min(chunk.len());
                self.rest -= inside;
                chunk = &chunk[inside..];
                continue;
            }
            let missing = (HEAD_BYTES - self.known).min(chunk.len());
            self.head[self.known..self.known + missing].copy_from_slice(&chunk[..missing]);
            self.known += missing;
            chunk = &chunk[missing..];
            if let Some(length) = length(&self.head[..self.known]) {
                self.rest = length;
                self.known = 0;
                begun += 1;
                largest = largest.max(self.rest);
            }
        }
        (begun, largest)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn messages_are_found_however_they_are_cut(
            lengths in proptest::collection::vec(0..300_usize, 0..12),
            cuts in proptest::collection::vec(1..40_usize, 1..8),
        ) {
            let mut body = Vec::new();
            for length in &lengths {
                body.push(0);
                body.extend_from_slice(&(*length as u32).to_be_bytes());
                body.extend(vec![9; *length]);
            }
            let (mut frames, mut begun, mut largest) = (Frames::default(), 0, 0);
            let (mut rest, mut cuts) = (body.as_slice(), cuts.iter().cycle());
            while !rest.is_empty() {
                let cut = *cuts.next().expect("it repeats");
                let (chunk, after) = rest.split_at(cut.min(rest.len()));
                let (more, length) = frames.pass(chunk);
                begun += more;
                largest = largest.max(length);
                rest = after;
            }
            prop_assert_eq!(begun, lengths.len() as u64);
            prop_assert_eq!(largest, lengths.iter().copied().max().unwrap_or(0));
        }
    }
}
