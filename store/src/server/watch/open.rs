//! One watch of a stream, with its filters and progress state.

use futures::stream::AbortHandle;
use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::watch_create_request::FilterType;

use crate::Progress;
use crate::server::encoding::ShownEvent;
use crate::types::{Event, EventType};

/// Event filters of a watch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct EventFilter {
    pub no_put: bool,
    pub no_delete: bool,
    pub prev_kv: bool,
}

impl EventFilter {
    pub(super) fn of(request: &pb::WatchCreateRequest) -> Self {
        Self {
            no_put: request.filters().any(|filter| filter == FilterType::Noput),
            no_delete: request.filters().any(|filter| filter == FilterType::Nodelete),
            prev_kv: request.prev_kv,
        }
    }

    /// The events of the next response, which take at most `room` bytes, and how many of `events` that
    /// deals with. As in etcd, a larger event gets a response of its own.
    pub(super) fn select(self, events: &[Event], room: usize) -> (Vec<ShownEvent<'_>>, usize) {
        let (mut selected, mut bytes) = (Vec::new(), 0);
        for (at, event) in events.iter().enumerate().filter(|(_, event)| self.passes(event)) {
            let shown = ShownEvent::of(event, self.prev_kv);
            bytes += shown.bytes();
            if bytes > room && !selected.is_empty() {
                return (selected, at);
            }
            selected.push(shown);
        }
        (selected, events.len())
    }

    fn passes(self, event: &Event) -> bool {
        match event.event_type {
            EventType::Put => !self.no_put,
            EventType::Delete => !self.no_delete,
        }
    }
}

pub(super) struct OpenWatch {
    pub filter: EventFilter,
    pub fragment: bool,
    pub progress_notify: bool,
    pub start_revision: i64,
    /// Revisions up to this one are history, of which a response holds several.
    pub created_revision: i64,
    pub progress: Option<Progress>,
    pub abort: AbortHandle,
    /// Nothing was sent since the last progress tick.
    pub quiet: bool,
    /// A progress notification under this watch's id is pending.
    pub owes_periodic: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::KeyValue;

    #[test]
    fn a_response_ends_before_the_first_shown_event_that_does_not_fit() {
        const MIB: usize = 1 << 20;
        let event = |(event_type, size)| {
            let kv = KeyValue { value: vec![0; size].into(), ..KeyValue::default() };
            Event { event_type, kv: kv.into(), prev_kv: None }
        };
        let (put, delete) = (EventType::Put, EventType::Delete);
        let events = [(put, MIB), (delete, 0), (put, MIB), (put, 10), (delete, 0)].map(event);
        let all = EventFilter::default();
        let puts = EventFilter { no_delete: true, ..all };
        let cases = [
            // filter, room, events shown, events dealt with
            (all, usize::MAX, 5, 5),
            (all, 2 * MIB, 2, 2),
            (all, MIB, 1, 1),
            (puts, MIB, 1, 2),
            (puts, 3 * MIB, 3, 5),
            (EventFilter { no_put: true, ..puts }, 1, 0, 5),
        ];
        for (filter, room, shown, dealt_with) in cases {
            let (selected, next) = filter.select(&events, room);
            assert_eq!((selected.len(), next), (shown, dealt_with), "{filter:?} in {room}");
        }
    }
}
