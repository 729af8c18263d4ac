//! Bodies with a long JSON array, encoded while they are sent.
//!
//! Items are written into chunks of limited size, one chunk at a time, so an array of any length costs its
//! connection one chunk of memory.

use std::convert::Infallible;

use axum::body::Body;
use bytes::Bytes;

/// Size at which a chunk is sent.
const CHUNK_BYTES: usize = 64 << 10;

/// `head`, the items with commas between them, and `tail`.
pub fn array_body<T: Send + 'static>(
    head: Vec<u8>,
    items: Vec<T>,
    tail: &'static [u8],
    write: impl Fn(&mut Vec<u8>, &T) + Send + 'static,
) -> Body {
    let (mut items, mut next) = (items.into_iter().enumerate(), Some(head));
    let mut chunks = std::iter::from_fn(move || {
        let mut out = next.take()?;
        // Only the first chunk may well be short.
        out.reserve(if out.is_empty() { CHUNK_BYTES + 4096 } else { 4096 });
        for (index, item) in items.by_ref() {
            if index > 0 {
                out.push(b',');
            }
            write(&mut out, &item);
            if out.len() >= CHUNK_BYTES {
                next = Some(Vec::new());
                return Some(Bytes::from(out));
            }
        }
        out.extend_from_slice(tail);
        Some(Bytes::from(out))
    });
    // A short array is sent as one buffer with a Content-Length.
    match (chunks.next(), chunks.next()) {
        (Some(only), None) => Body::from(only),
        (first, second) => {
            let all = first.into_iter().chain(second).chain(chunks);
            Body::from_stream(futures::stream::iter(all.map(Ok::<_, Infallible>)))
        }
    }
}
