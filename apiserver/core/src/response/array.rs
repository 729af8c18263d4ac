//! Bodies with a long JSON array, encoded while they are sent.
//!
//! Items are written into chunks of limited size, one chunk at a time, so an array of any length costs its
//! connection one chunk of memory.

use axum::BoxError;
use axum::body::Body;
use bytes::Bytes;

/// Size at which a chunk is sent.
const CHUNK_BYTES: usize = 64 << 10;

/// `head`, the items with commas between them, and `tail`. An error in the first two chunks is returned, and a
/// later one breaks the body off.
pub fn array_body<T: Send + 'static, E: Into<BoxError> + Send + 'static>(
    head: Vec<u8>,
    items: Vec<T>,
    tail: &'static [u8],
    write: impl Fn(&mut Vec<u8>, &T) -> Result<(), E> + Send + 'static,
) -> Result<Body, E> {
    let (mut items, mut next) = (items.into_iter().enumerate(), Some(head));
    let mut chunks = std::iter::from_fn(move || {
        let mut out = next.take()?;
        // Only the first chunk may well be short.
        out.reserve(if out.is_empty() { CHUNK_BYTES + 4096 } else { 4096 });
        for (index, item) in items.by_ref() {
            if index > 0 {
                out.push(b',');
            }
            if let Err(error) = write(&mut out, &item) {
                return Some(Err(error));
            }
            if out.len() >= CHUNK_BYTES {
                next = Some(Vec::new());
                return Some(Ok(Bytes::from(out)));
            }
        }
        out.extend_from_slice(tail);
        Some(Ok(Bytes::from(out)))
    });
    // A short array is sent as one buffer with a Content-Length.
    match (chunks.next().transpose()?, chunks.next().transpose()?) {
        (Some(only), None) => Ok(Body::from(only)),
        (first, second) => {
            let all = first.into_iter().chain(second).map(Ok).chain(chunks);
            Ok(Body::from_stream(futures::stream::iter(all)))
        }
    }
}
