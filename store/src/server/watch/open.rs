//! One watch of a stream, with its filters and progress state.

use futures::stream::AbortHandle;
use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::watch_create_request::FilterType;

use super::super::convert;
use crate::Progress;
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

    /// The event as a protobuf message, `None` if it is filtered out.
    pub(super) fn apply(self, event: &Event) -> Option<store_proto::mvccpb::Event> {
        let dropped = match event.event_type {
            EventType::Put => self.no_put,
            EventType::Delete => self.no_delete,
        };
        (!dropped).then(|| convert::event(event, self.prev_kv))
    }
}

pub(super) struct OpenWatch {
    pub filter: EventFilter,
    pub fragment: bool,
    pub progress_notify: bool,
    pub start_revision: i64,
    pub progress: Option<Progress>,
    pub abort: AbortHandle,
    /// Nothing was sent since the last progress tick.
    pub quiet: bool,
    /// A progress notification under this watch's id is pending.
    pub owes_periodic: bool,
}
