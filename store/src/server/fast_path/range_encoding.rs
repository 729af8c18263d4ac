//! The encoding of a range's response, with the same bytes as prost's.
//!
//! prost clones each key and value to write it. Threads that answer the same range then contend for their
//! reference counts, which costs more than the copying.

use prost::encoding::{self, WireType, encode_key, encode_varint, int64, message};
use store_proto::{etcdserverpb as pb, mvccpb};

pub(super) fn write_range(range: &pb::RangeResponse, out: &mut Vec<u8>) {
    // Without `..`, so that a new field of the protocol is not left out.
    let pb::RangeResponse { header, kvs, more, count } = range;
    if let Some(header) = header {
        message::encode(1, header, out);
    }
    for kv in kvs {
        write_length(2, prost::Message::encoded_len(kv), out);
        write_key_value(kv, out);
    }
    if *more {
        encoding::bool::encode(3, more, out);
    }
    write_number(4, *count, out);
}

fn write_key_value(kv: &mvccpb::KeyValue, out: &mut Vec<u8>) {
    let mvccpb::KeyValue { key, create_revision, mod_revision, version, value, lease } = kv;
    write_bytes(1, key, out);
    write_number(2, *create_revision, out);
    write_number(3, *mod_revision, out);
    write_number(4, *version, out);
    write_bytes(5, value, out);
    write_number(6, *lease, out);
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

    fn number() -> impl Strategy<Value = i64> {
        prop_oneof![Just(0), 0..300_i64, any::<i64>()]
    }

    fn bytes() -> impl Strategy<Value = Bytes> {
        prop_oneof![Just(Bytes::new()), vec(any::<u8>(), 0..300).prop_map(Bytes::from)]
    }

    fn key_value() -> impl Strategy<Value = mvccpb::KeyValue> {
        (bytes(), bytes(), number(), number(), number(), number()).prop_map(
            |(key, value, create_revision, mod_revision, version, lease)| mvccpb::KeyValue {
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
        fn the_bytes_are_those_of_prost(
            revision in proptest::option::of(number()),
            kvs in vec(key_value(), 0..5),
            more in any::<bool>(),
            count in number(),
        ) {
            let header = revision.map(|revision| pb::ResponseHeader { revision, ..Default::default() });
            let (range, mut written) = (pb::RangeResponse { header, kvs, more, count }, Vec::new());
            write_range(&range, &mut written);
            prop_assert_eq!(written, range.encode_to_vec());
        }
    }
}
