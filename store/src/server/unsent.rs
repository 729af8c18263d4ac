//! Limits on responses that a client has not read yet.
//!
//! HTTP/2 buffers a response until the client's flow-control window has room. A client that lists
//! everything a thousand times and reads nothing would hold a thousand copies. So a response is
//! encoded only while few bytes of the same connection are unread; until then it is a list of
//! handles to the store's values, and long lists are not even built.
//!
//! Large responses and others have separate limits, so that a client with an unread list still gets
//! single keys. Small responses are not counted; each costs less than its call.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::types::Damaged;

/// Responses up to this size are not counted.
const SMALL_BYTES: usize = 1 << 10;
/// Responses above this size are large.
const LARGE_BYTES: usize = 64 << 10;
/// Unread bytes of large responses, and of others, per connection. A single larger response waits
/// until there is no other.
const WRITTEN_BYTES: usize = 4 << 20;
/// Unread long ranges per connection.
const LONG_RANGES: usize = 16;

/// The limits of one connection, in the extensions of its requests.
#[derive(Clone, Debug)]
pub(super) struct Unsent(Arc<Rooms>);

#[derive(Debug)]
struct Rooms {
    large: Arc<Semaphore>,
    others: Arc<Semaphore>,
    long: Arc<Semaphore>,
}

/// Permit of an unread long range, released when the last clone is dropped.
#[derive(Clone, Debug)]
pub(super) struct LongRange {
    _permit: Arc<OwnedSemaphorePermit>,
}

/// Response bytes with their permits, released when HTTP/2 drops the bytes.
struct Written {
    bytes: Bytes,
    _room: OwnedSemaphorePermit,
    _long: Option<LongRange>,
}

impl AsRef<[u8]> for Written {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// `bytes` that keep the room of the response in `written` until they are read.
pub(super) fn in_room_of(written: Bytes, bytes: Vec<u8>) -> Bytes {
    struct Derived {
        bytes: Vec<u8>,
        _written: Bytes,
    }
    impl AsRef<[u8]> for Derived {
        fn as_ref(&self) -> &[u8] {
            &self.bytes
        }
    }
    Bytes::from_owner(Derived { bytes, _written: written })
}

impl Default for Unsent {
    fn default() -> Self {
        let room = |size| Arc::new(Semaphore::new(size));
        Self(Arc::new(Rooms {
            large: room(WRITTEN_BYTES),
            others: room(WRITTEN_BYTES),
            long: room(LONG_RANGES),
        }))
    }
}

impl Unsent {
    /// Waits until `length` more bytes are allowed, then reads and encodes the response.
    pub async fn write(
        &self,
        length: usize,
        long: Option<LongRange>,
        write: impl FnOnce() -> Result<Bytes, Damaged>,
    ) -> Result<Bytes, Damaged> {
        if length <= SMALL_BYTES {
            return write();
        }
        let room = if length > LARGE_BYTES { &self.0.large } else { &self.0.others };
        let room = Arc::clone(room).acquire_many_owned(length.min(WRITTEN_BYTES) as u32).await;
        let room = room.expect("nobody closes the semaphore");
        Ok(Bytes::from_owner(Written { bytes: write()?, _room: room, _long: long }))
    }

    /// Waits until another long range is allowed.
    pub async fn long_range(&self) -> LongRange {
        let permit = Arc::clone(&self.0.long).acquire_owned().await;
        LongRange { _permit: Arc::new(permit.expect("nobody closes the semaphore")) }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    fn written(unsent: &Unsent, length: usize) -> Option<Bytes> {
        unsent.write(length, None, || Ok(vec![0; length].into())).now_or_never()?.ok()
    }

    #[test]
    fn answers_wait_until_those_before_them_are_taken() {
        let unsent = Unsent::default();
        let half = written(&unsent, WRITTEN_BYTES / 2).expect("there is room");
        let rest = written(&unsent, WRITTEN_BYTES / 2).expect("there is room");
        assert!(written(&unsent, LARGE_BYTES + 1).is_none());
        // Other responses do not wait for large ones.
        let other = written(&unsent, LARGE_BYTES).expect("there is room");
        assert!(written(&unsent, SMALL_BYTES).is_some());
        // HTTP/2 takes bytes in pieces; all of them must be gone.
        let piece = half.slice(..10);
        drop(half);
        assert!(written(&unsent, LARGE_BYTES + 1).is_none());
        drop(piece);
        assert!(written(&unsent, LARGE_BYTES + 1).is_some());
        drop((rest, other));
        assert!(written(&unsent, 3 * WRITTEN_BYTES).is_some(), "alone it may be of any size");
    }

    #[test]
    fn a_long_range_counts_until_it_is_taken() {
        let unsent = Unsent::default();
        let long = || unsent.long_range().now_or_never();
        let mut held: Vec<_> = (0..LONG_RANGES).map(|_| long().expect("there is room")).collect();
        assert!(long().is_none());
        let write = || Ok(vec![0; LARGE_BYTES].into());
        let answer = unsent.write(LARGE_BYTES, held.pop(), write).now_or_never();
        assert!(long().is_none());
        drop(answer.expect("there is room"));
        assert!(long().is_some());
    }
}
