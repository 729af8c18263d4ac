//! Encoding of a long range in pieces, each when the client is ready for it.
//!
//! Protobuf messages that follow each other merge into one, so the pieces are ranges of their own
//! behind one frame header. The keys that wait are references to the store's values.

use bytes::Bytes;
use prost::Message;
use store_proto::{etcdserverpb as pb, mvccpb};

use crate::server::encoding::write_range;
use crate::server::unsent::in_room_of;

/// Responses up to this size are encoded at once.
pub(super) const WHOLE_BYTES: usize = 1 << 20;
/// Bytes of keys and values after which a piece is closed.
const PIECE_BYTES: usize = 256 << 10;

/// A response of the fast path.
pub(super) trait Divisible: Message + Sized {
    fn write(&self, out: &mut Vec<u8>) {
        self.encode_raw(out);
    }

    /// Takes out all that can be encoded later.
    fn take_rest(&mut self) -> Option<pb::RangeResponse> {
        None
    }
}

impl Divisible for pb::RangeResponse {
    fn write(&self, out: &mut Vec<u8>) {
        write_range(self, out);
    }

    fn take_rest(&mut self) -> Option<pb::RangeResponse> {
        let head = Self { header: self.header.take(), ..Self::default() };
        Some(std::mem::replace(self, head))
    }
}

impl Divisible for pb::PutResponse {}
impl Divisible for pb::TxnResponse {}
impl Divisible for pb::DeleteRangeResponse {}

/// The pieces after the first.
pub(super) struct Pieces {
    first: Bytes,
    kvs: std::vec::IntoIter<mvccpb::KeyValue>,
    /// The last piece without its keys; `None` once it is sent.
    last: Option<pb::RangeResponse>,
}

impl Pieces {
    pub(super) fn after(first: Bytes, mut rest: pb::RangeResponse) -> Self {
        Self { first, kvs: std::mem::take(&mut rest.kvs).into_iter(), last: Some(rest) }
    }
}

impl Iterator for Pieces {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        let (mut kvs, mut bytes) = (Vec::new(), 0);
        while bytes < PIECE_BYTES
            && let Some(kv) = self.kvs.next()
        {
            bytes += kv.key.len() + kv.value.len();
            kvs.push(kv);
        }
        let mut piece = match self.kvs.len() {
            0 => self.last.take()?,
            _ => pb::RangeResponse::default(),
        };
        piece.kvs = kvs;
        let mut bytes = Vec::with_capacity(piece.encoded_len());
        piece.write(&mut bytes);
        Some(in_room_of(self.first.clone(), bytes))
    }
}
