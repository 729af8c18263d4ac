//! The items of all watches of a stream, taken from each in turn.

use std::collections::VecDeque;

use futures::StreamExt;
use futures::stream::{self, AbortHandle, Abortable, BoxStream, SelectAll};

use crate::WatchItems;
use crate::types::WatchItem;

/// Items of one watch before the next has its turn.
const TURN_ITEMS: usize = 64;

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

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;
    use crate::Watcher;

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
