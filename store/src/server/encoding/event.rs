//! The events of a watch response.

use store_proto::mvccpb;

use super::fields::{Fields, delimited_bytes, number_bytes, write_length, write_number};
use crate::types::{Damaged, Event, EventType};

/// An event as a watch shows it.
pub(in crate::server) struct ShownEvent<'a> {
    event_type: i64,
    kv: Fields<'a>,
    prev_kv: Option<Fields<'a>>,
    length: usize,
}

impl<'a> ShownEvent<'a> {
    pub fn of(event: &'a Event, with_prev_kv: bool) -> Self {
        let event_type = match event.event_type {
            EventType::Put => mvccpb::event::EventType::Put,
            EventType::Delete => mvccpb::event::EventType::Delete,
        } as i64;
        let kv = Fields::of(&event.kv);
        let prev_kv = event.prev_kv.as_deref().filter(|_| with_prev_kv).map(Fields::of);
        let length =
            number_bytes(event_type) + kv.bytes() + prev_kv.as_ref().map_or(0, Fields::bytes);
        Self { event_type, kv, prev_kv, length }
    }

    /// The number of bytes that [`ShownEvent::write`] adds.
    pub fn bytes(&self) -> usize {
        delimited_bytes(self.length)
    }

    /// Adds the event to a `WatchResponse`, whose last field the events are.
    pub fn write(&self, out: &mut Vec<u8>) -> Result<(), Damaged> {
        write_length(11, self.length, out);
        write_number(1, self.event_type, out);
        self.kv.write(2, out)?;
        self.prev_kv.as_ref().map_or(Ok(()), |prev_kv| prev_kv.write(3, out))
    }
}
