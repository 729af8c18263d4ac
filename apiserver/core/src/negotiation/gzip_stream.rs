//! Compression of watches that begin with a list.
//!
//! The stream is one gzip member of pieces that are deflated independently, so an idle watch keeps a
//! checksum and no compressor.

use std::io::{self, Write};

use axum::body::Body;
use bytes::Bytes;
use flate2::Crc;
use flate2::write::DeflateEncoder;
use futures::{Stream, StreamExt, stream};

use super::gzip::LEVEL;

/// Pieces up to this size, such as most single changes, are not worth setting up a compressor.
const MAX_STORED_BYTES: u16 = 16 << 10;

const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
/// An empty block, at which decoders hand over what they have.
const FLUSH: [u8; 5] = [0, 0, 0, 0xff, 0xff];
const LAST_BLOCK: [u8; 5] = [1, 0, 0, 0xff, 0xff];

pub fn compress_events(batches: impl Stream<Item = Bytes> + Send + 'static) -> Body {
    let mut sum = Crc::new();
    let batches = batches.map(Some).chain(stream::iter([None]));
    let pieces = batches.map(move |batch| match batch {
        Some(plain) => {
            sum.update(&plain);
            piece(&plain)
        }
        None => {
            Ok([&LAST_BLOCK[..], &sum.sum().to_le_bytes(), &sum.amount().to_le_bytes()].concat())
        }
    });
    Body::from_stream(stream::iter([Ok(HEADER.to_vec())]).chain(pieces))
}

fn piece(plain: &[u8]) -> io::Result<Vec<u8>> {
    if let Ok(length @ ..=MAX_STORED_BYTES) = u16::try_from(plain.len()) {
        return Ok(
            [&[0][..], &length.to_le_bytes(), &(!length).to_le_bytes(), plain, &FLUSH].concat()
        );
    }
    let mut encoder = DeflateEncoder::new(Vec::new(), LEVEL);
    encoder.write_all(plain)?;
    // Twice: a flush that finds output waiting may end before its empty block.
    encoder.flush()?;
    encoder.flush_finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_event_is_readable_before_the_next_comes() {
        let (sender, events) = futures::channel::mpsc::unbounded();
        let mut body = compress_events(events).into_data_stream();
        let mut decoder = flate2::write::GzDecoder::new(Vec::new());
        decoder.write_all(&body.next().await.unwrap().unwrap()).unwrap();
        for count in [1u32, 100_000, 4096, 4097, 33_000, 2] {
            let event: Bytes = (0..count).flat_map(u32::to_le_bytes).collect();
            sender.unbounded_send(event.clone()).unwrap();
            let piece = body.next().await.unwrap().unwrap();
            assert_eq!(piece.len() < event.len(), count > 4096);
            decoder.write_all(&piece).unwrap();
            decoder.flush().unwrap();
            assert!(std::mem::take(decoder.get_mut()) == event, "{count}");
        }
        drop(sender);
        decoder.write_all(&body.next().await.unwrap().unwrap()).unwrap();
        decoder.finish().expect("the checksum fits");
    }
}
