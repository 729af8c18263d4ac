//! Tests that the encoding has the bytes of prost.

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use prost::Message;
use store_proto::{etcdserverpb as pb, mvccpb};

use super::{Encode, ShownEvent};
use crate::server::convert;
use crate::types::*;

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
            value: value.into(),
            lease,
        },
    )
}

fn header() -> impl Strategy<Value = Header> {
    number().prop_map(|revision| Header { revision, member_id: 7, ..Header::default() })
}

fn txn(op: impl Strategy<Value = ResponseOp>) -> impl Strategy<Value = TxnResponse> {
    (header(), any::<bool>(), vec(op, 0..4))
        .prop_map(|(header, succeeded, responses)| TxnResponse { header, succeeded, responses })
}

fn op() -> impl Strategy<Value = ResponseOp> {
    let parts = (0..3_u8, header(), vec(key_value(), 0..4), any::<bool>(), number());
    let flat = parts.prop_map(|(kind, header, mut kvs, more, count)| match kind {
        0 => ResponseOp::Range(RangeResponse { header, kvs, more, count }),
        1 => ResponseOp::Put(PutResponse { header, prev_kv: kvs.pop() }),
        _ => ResponseOp::DeleteRange(DeleteRangeResponse { header, deleted: count, prev_kvs: kvs }),
    });
    flat.prop_recursive(2, 8, 3, |inner| txn(inner).prop_map(ResponseOp::Txn))
}

proptest! {
    #[test]
    fn a_response_has_the_bytes_of_prost(response in txn(op())) {
        let mut written = Vec::<u8>::new();
        response.clone().write(&mut written)?;
        prop_assert_eq!(response.length(), written.len());
        prop_assert_eq!(written, convert::txn_response(response)?.encode_to_vec());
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
            kv: Some(convert::key_value(kv.clone())?),
            prev_kv: prev_kv.clone().filter(|_| with_prev_kv).map(convert::key_value).transpose()?,
        };
        let event_type = if is_delete { EventType::Delete } else { EventType::Put };
        let event = Event { event_type, kv: kv.into(), prev_kv: prev_kv.map(Into::into) };
        let (shown, mut written) = (ShownEvent::of(&event, with_prev_kv), Vec::new());
        shown.write(&mut written)?;
        prop_assert_eq!(shown.bytes(), written.len());
        let response = pb::WatchResponse { events: vec![message], ..Default::default() };
        prop_assert_eq!(written, response.encode_to_vec());
    }
}
