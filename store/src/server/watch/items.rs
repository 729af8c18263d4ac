//! The items of all watches of a stream, taken from each in turn.

use std::collections::VecDeque;

use futures::StreamExt;
use futures::stream::{self, AbortHandle, Abortable, BoxStream, SelectAll};

use crate::WatchItems;
use crate::types::{Event, WatchItem};

/// Items of one watch before the next has its turn.
const TURN_ITEMS: usize = 64;

/// Bytes of keys and values up to which past revisions share a response.
const JOINED_BYTES: usize = 32 << 10;

/// The items that one watch had ready. It has none if the store has ended it.
pub(super) type Turn = (i64, VecDeque<WatchItem>);

#[derive(Default)]
pub(super) struct Items(SelectAll<BoxStream<'static, Turn>>);

impl Items {
    /// Adds watch `id`, until the handle aborts it.
    pub(super) fn add(&mut self, id: i64, items: WatchItems) -> AbortHandle {
        let turns = stream::unfold(items, move |mut items| async move {
            Some(((id, take_turn(&mut items).await), items))
        });
        let (abort, registration) = AbortHandle::new_pair();
        self.0.push(Abortable::new(turns, registration).boxed());
        abort
    }

    /// The next turn; `None` without a watch. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Turn> {
        self.0.next().await
    }
}

/// A turn ends with a progress item. Later events would overtake the progress of the other watches, and
/// the stream would have to ask them again.
async fn take_turn(items: &mut WatchItems) -> VecDeque<WatchItem> {
    let mut turn = VecDeque::from_iter(items.recv().await);
    while turn.len() < TURN_ITEMS
        && matches!(turn.back(), Some(WatchItem::Events { .. }))
        && let Ok(item) = items.try_recv()
    {
        turn.push_back(item);
    }
    turn
}

/// Joins the events of consecutive revisions up to `last`, as etcd replays them. A revision is never split.
pub(super) fn join_history(items: VecDeque<WatchItem>, last: i64) -> VecDeque<WatchItem> {
    if !matches!(items.get(1), Some(WatchItem::Events { revision, .. }) if *revision <= last) {
        return items;
    }
    let mut joined = VecDeque::new();
    let mut items = items.into_iter().peekable();
    while let Some(item) = items.next() {
        let WatchItem::Events { mut revision, events } = item else {
            joined.push_back(item);
            continue;
        };
        let mut bytes = size(&events);
        let mut events = events.to_vec();
        while let Some(WatchItem::Events { revision: next, events: more }) = items.peek() {
            bytes += size(more);
            if *next > last || bytes > JOINED_BYTES {
                break;
            }
            revision = *next;
            events.extend_from_slice(more);
            items.next();
        }
        joined.push_back(WatchItem::Events { revision, events: events.into() });
    }
    joined
}

fn size(events: &[Event]) -> usize {
    let all = events.iter().flat_map(|event| event.prev_kv.iter().chain([&event.kv]));
    all.map(|kv| kv.key.len() + kv.value.len()).sum()
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;
    use crate::Watcher;
    use crate::types::{EventType, KeyValue};

    #[test]
    fn small_revisions_of_the_past_are_joined() {
        let item = |(revision, size)| {
            let kv = KeyValue { value: vec![0; size].into(), ..KeyValue::default() };
            let event = Event { event_type: EventType::Put, kv: kv.into(), prev_kv: None };
            WatchItem::Events { revision, events: [event].into() }
        };
        let sizes = [(2, 1), (3, 1), (4, JOINED_BYTES), (5, 1), (6, 1), (7, 1), (8, 1)];
        let counts: Vec<_> = join_history(sizes.map(item).into(), 6)
            .into_iter()
            .map(|item| {
                let WatchItem::Events { revision, events } = item else { panic!("{item:?}") };
                (revision, events.len())
            })
            .collect();
        assert_eq!(counts, [(3, 2), (4, 1), (6, 2), (7, 1), (8, 1)]);
    }

    #[tokio::test]
    async fn a_turn_ends_at_its_limit_and_with_progress() {
        let (sender, receiver) = mpsc::channel(2 * TURN_ITEMS);
        let mut items = Items::default();
        assert!(items.next().await.is_none());
        let _abort = items.add(7, Watcher::new(1, receiver).items);
        let events = || WatchItem::Events { revision: 2, events: [].into() };
        let queued = std::iter::repeat_with(events).take(TURN_ITEMS + 2);
        for item in queued.chain([WatchItem::Progress { revision: 2 }, events()]) {
            sender.send(item).await.expect("there is room");
        }
        drop(sender);
        for length in [TURN_ITEMS, 3, 1, 0] {
            let (id, turn) = items.next().await.expect("the watch is not aborted");
            assert_eq!((id, turn.len()), (7, length));
        }
    }
}
