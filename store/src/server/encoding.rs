//! The encoding of ranges and events, with the same bytes as prost's.
//!
//! prost clones each key and value to write it. Threads that send the same keys then contend for their
//! reference counts, which costs more than the copying.

use prost::encoding::{
    self, WireType, encode_key, encode_varint, encoded_len_varint, int64, message,
};
use store_proto::{etcdserverpb as pb, mvccpb};

use crate::types::{Event, EventType, KeyValue};

/// Every field here has a number below 16.
const TAG_BYTES: usize = 1;

pub(super) fn write_range(range: &pb::RangeResponse, out: &mut Vec<u8>) {
    // Without `..`, so that a new field of the protocol is not left out.
    let pb::RangeResponse { header, kvs, more, count } = range;
    if let Some(header) = header {
        message::encode(1, header, out);
    }
    for kv in kvs {
        Fields::from(kv).write(2, out);
    }
    if *more {
        encoding::bool::encode(3, more, out);
    }
    write_number(4, *count, out);
}

/// An event as a watch shows it.
pub(super) struct ShownEvent<'a> {
    event_type: i64,
    kv: Fields<'a>,
    prev_kv: Option<Fields<'a>>,
    length: usize,
}

impl<'a> ShownEvent<'a> {
    pub(super) fn of(event: &'a Event, with_prev_kv: bool) -> Self {
        let event_type = match event.event_type {
            EventType::Put => mvccpb::event::EventType::Put,
            EventType::Delete => mvccpb::event::EventType::Delete,
        } as i64;
        let kv = Fields::from(&*event.kv);
        let prev_kv = event.prev_kv.as_deref().filter(|_| with_prev_kv).map(Fields::from);
        let length = number_bytes(event_type)
            + delimited_bytes(kv.length)
            + prev_kv.as_ref().map_or(0, |kv| delimited_bytes(kv.length));
        Self { event_type, kv, prev_kv, length }
    }

    /// The number of bytes that [`ShownEvent::write`] adds.
    pub(super) fn bytes(&self) -> usize {
        delimited_bytes(self.length)
    }

    /// Adds the event to a `WatchResponse`, whose last field the events are.
    pub(super) fn write(&self, out: &mut Vec<u8>) {
        write_length(11, self.length, out);
        write_number(1, self.event_type, out);
        self.kv.write(2, out);
        if let Some(prev_kv) = &self.prev_kv {
            prev_kv.write(3, out);
        }
    }
}

/// The fields of a `KeyValue` message.
struct Fields<'a> {
    key: &'a [u8],
    value: &'a [u8],
    /// Create revision, mod revision, version and lease.
    numbers: [i64; 4],
    length: usize,
}

impl<'a> From<&'a mvccpb::KeyValue> for Fields<'a> {
    fn from(kv: &'a mvccpb::KeyValue) -> Self {
        let mvccpb::KeyValue { key, create_revision, mod_revision, version, value, lease } = kv;
        Self::new(key, value, [*create_revision, *mod_revision, *version, *lease])
    }
}

impl<'a> From<&'a KeyValue> for Fields<'a> {
    fn from(kv: &'a KeyValue) -> Self {
        let KeyValue { key, create_revision, mod_revision, version, value, lease } = kv;
        Self::new(key, value, [*create_revision, *mod_revision, *version, *lease])
    }
}

impl<'a> Fields<'a> {
    fn new(key: &'a [u8], value: &'a [u8], numbers: [i64; 4]) -> Self {
        let unless_empty = |bytes: &[u8]| match bytes.len() {
            0 => 0,
            length => delimited_bytes(length),
        };
        let of_numbers: usize = numbers.into_iter().map(number_bytes).sum();
        Self { key, value, numbers, length: unless_empty(key) + unless_empty(value) + of_numbers }
    }

    fn write(&self, tag: u32, out: &mut Vec<u8>) {
        let [create_revision, mod_revision, version, lease] = self.numbers;
        write_length(tag, self.length, out);
        write_bytes(1, self.key, out);
        write_number(2, create_revision, out);
        write_number(3, mod_revision, out);
        write_number(4, version, out);
        write_bytes(5, self.value, out);
        write_number(6, lease, out);
    }
}

fn delimited_bytes(length: usize) -> usize {
    TAG_BYTES + encoded_len_varint(length as u64) + length
}

fn number_bytes(number: i64) -> usize {
    if number == 0 { 0 } else { TAG_BYTES + encoded_len_varint(number.cast_unsigned()) }
}

fn write_length(tag: u32, length: usize, out: &mut Vec<u8>) {
    encode_key(tag, WireType::LengthDelimited, out);
    encode_varint(length as u64, out);
}

fn write_bytes(tag: u32, bytes: &[u8], out: &mut Vec<u8>) {
    if !bytes.is_empty() {
        write_length(tag, bytes.len(), out);
        out.extend_from_slice(bytes);
    }
}

fn write_number(tag: u32, number: i64, out: &mut Vec<u8>) {
    if number != 0 {
        int64::encode(tag, &number, out);
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use prost::Message;

    use super::*;
    use crate::server::convert;

    fn number() -> impl Strategy<Value = i64> {
        prop_oneof![Just(0), 0..300_i64, any::<i64>()]
    }

    fn bytes() -> impl Strategy<Value = Bytes> {
        prop_oneof![Just(Bytes::new()), vec(any::<u8>(), 0..300).prop_map(Bytes::from)]
    }

    fn key_value() -> impl Strategy<Value = KeyValue> {
        (bytes(), bytes(), number(), number(), number(), number()).prop_map(
            |(key, value, create_revision, mod_revision, version, lease)| KeyValue {
                key,
                create_revision,
                mod_revision,
                version,
                value,
                lease,
            },
        )
    }

    proptest! {
        #[test]
        fn a_range_has_the_bytes_of_prost(
            revision in proptest::option::of(number()),
            kvs in vec(key_value().prop_map(convert::key_value), 0..5),
            more in any::<bool>(),
            count in number(),
        ) {
            let header = revision.map(|revision| pb::ResponseHeader { revision, ..Default::default() });
            let (range, mut written) = (pb::RangeResponse { header, kvs, more, count }, Vec::new());
            write_range(&range, &mut written);
            prop_assert_eq!(written, range.encode_to_vec());
        }

        #[test]
        fn an_event_has_the_bytes_of_prost(
            kv in key_value(),
            prev_kv in proptest::option::of(key_value()),
            is_delete in any::<bool>(),
            with_prev_kv in any::<bool>(),
        ) {
            let message = mvccpb::Event {
                r#type: is_delete.into(),
                kv: Some(convert::key_value(kv.clone())),
                prev_kv: prev_kv.clone().filter(|_| with_prev_kv).map(convert::key_value),
            };
            let event_type = if is_delete { EventType::Delete } else { EventType::Put };
            let event = Event { event_type, kv: kv.into(), prev_kv: prev_kv.map(Into::into) };
            let (shown, mut written) = (ShownEvent::of(&event, with_prev_kv), Vec::new());
            shown.write(&mut written);
            prop_assert_eq!(shown.bytes(), written.len());
            let response = pb::WatchResponse { events: vec![message], ..Default::default() };
            prop_assert_eq!(written, response.encode_to_vec());
        }
    }
}
