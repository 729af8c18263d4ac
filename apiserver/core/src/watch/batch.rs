//! Batches of watch events. Every piece of a body is a frame, a TLS record and a write of its own.

use std::task::Poll;

use bytes::Bytes;
use futures::{Stream, StreamExt, stream};

/// Size at which a batch ends. With one more event, it is all that a client which does not read holds here.
pub(super) const BATCH_BYTES: usize = 64 << 10;

/// Joins the events that are ready at the same time. None waits for another.
pub fn batches(events: impl Stream<Item = Bytes> + Send) -> impl Stream<Item = Bytes> + Send {
    let mut events = Box::pin(events.fuse());
    stream::poll_fn(move |context| {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES {
            match events.poll_next_unpin(context) {
                Poll::Ready(Some(event)) => {
                    bytes += event.len();
                    batch.push(event);
                }
                nothing if batch.is_empty() => return nothing,
                Poll::Ready(None) | Poll::Pending => break,
            }
        }
        Poll::Ready(if batch.len() == 1 { batch.pop() } else { Some(batch.concat().into()) })
    })
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn ready_events_are_joined_up_to_a_size() {
        let (sender, events) = futures::channel::mpsc::unbounded();
        let mut batches = batches(events);
        let mut next_size = || batches.next().now_or_never().map(|batch| batch.map(|b| b.len()));
        for size in [1, 2, BATCH_BYTES, BATCH_BYTES, 3] {
            sender.unbounded_send(Bytes::from(vec![0; size])).unwrap();
        }
        for size in [3 + BATCH_BYTES, BATCH_BYTES, 3] {
            assert_eq!(next_size(), Some(Some(size)));
        }
        assert_eq!(next_size(), None);
        sender.unbounded_send(Bytes::from_static(b"last")).unwrap();
        drop(sender);
        assert_eq!([next_size(), next_size()], [Some(Some(4)), Some(None)]);
    }
}
