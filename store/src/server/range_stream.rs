//! `RangeStream`: the response of `Range` in several messages, which merge into the same message.
//!
//! Each message is read from the same state of the store when the client is ready for it, so a
//! stream needs memory for one message however large the range is. Besides that it keeps alive what
//! writers have replaced since its start.

use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use store_proto::etcdserverpb as pb;
use tonic::Status;

use super::convert;
use crate::Error;
use crate::mvcc::{State, read_range};
use crate::types::*;

/// Bytes of keys and values after which a message is sent, as in etcd.
const CHUNK_BYTES: usize = 3 * 512 * 1024;

/// Refuses requests that etcd does not stream: sort orders and revision filters, which need the
/// whole range before the first message.
pub(super) fn check(request: &RangeRequest) -> Result<(), Status> {
    let by_key = request.sort_target == SortTarget::Key;
    let ordered = match request.sort_order {
        SortOrder::None => false,
        SortOrder::Ascend => !by_key,
        SortOrder::Descend => true,
    };
    if ordered {
        return Err(Status::unimplemented("RangeStream does not support custom sort orders"));
    }
    let bounds = [
        request.min_mod_revision,
        request.max_mod_revision,
        request.min_create_revision,
        request.max_create_revision,
    ];
    if bounds != [0; 4] {
        return Err(Status::unimplemented("RangeStream does not support revision filters"));
    }
    Ok(())
}

/// The messages of a stream.
pub(super) enum Chunks {
    ByKey(KeyChunks),
    Sorted(SortedChunks),
    /// A value could not be read, so no message follows.
    Failed,
}

impl Chunks {
    /// `request` has passed [`check`].
    ///
    /// A sort target without an order sorts ascending, as in `Range`. That needs the whole range
    /// before the first message. (etcd sorts each message by itself, and loses keys between them.)
    pub(super) fn of(
        state: Arc<State>,
        header: Header,
        request: RangeRequest,
    ) -> Result<Self, Error> {
        if request.sort_target != SortTarget::Key && request.sort_order == SortOrder::None {
            let RangeResponse { header, kvs, more, count } = read_range(&state, header, &request)?;
            let last =
                pb::RangeResponse { header: convert::header(header), more, count, kvs: vec![] };
            return Ok(Self::Sorted(SortedChunks { kvs: kvs.into_iter(), last: Some(last) }));
        }
        state.check_revision(request.revision)?;
        Ok(Self::ByKey(KeyChunks::of(state, header, request)))
    }
}

impl Iterator for Chunks {
    type Item = Result<pb::RangeStreamResponse, Damaged>;

    fn next(&mut self) -> Option<Self::Item> {
        let (response, kvs) = match self {
            Self::ByKey(chunks) => chunks.next()?,
            Self::Sorted(chunks) => chunks.next()?,
            Self::Failed => return None,
        };
        let kvs = convert::key_values(kvs).inspect_err(|_| *self = Self::Failed);
        Some(kvs.map(|kvs| pb::RangeStreamResponse {
            range_response: Some(pb::RangeResponse { kvs, ..response }),
        }))
    }
}

/// A message without its keys, and the keys, whose values are not read yet.
type Chunk = (pb::RangeResponse, Vec<KeyValue>);

/// A sorted range, listed at once and sent in several messages.
pub(super) struct SortedChunks {
    kvs: std::vec::IntoIter<KeyValue>,
    /// The last message without its keys; `None` once it is sent.
    last: Option<pb::RangeResponse>,
}

impl Iterator for SortedChunks {
    type Item = Chunk;

    fn next(&mut self) -> Option<Self::Item> {
        let (mut chunk, mut bytes) = (Vec::new(), 0);
        while bytes < CHUNK_BYTES
            && let Some(kv) = self.kvs.next()
        {
            bytes += kv.key.len() + kv.value.len();
            chunk.push(kv);
        }
        let response = match self.kvs.len() {
            0 => self.last.take()?,
            _ => pb::RangeResponse::default(),
        };
        Some((response, chunk))
    }
}

/// The messages of a range in key order, each built when it is polled.
pub(super) struct KeyChunks {
    state: Arc<State>,
    /// Header of the last message.
    header: Header,
    /// The rest of the range; `None` after the last message.
    rest: Option<KeyRange>,
    /// `None` for the current revision.
    revision: Option<i64>,
    keys_only: bool,
    /// Keys left until the request's limit.
    room: usize,
    count: i64,
}

impl KeyChunks {
    /// The revision of `request` is valid in `state`.
    fn of(state: Arc<State>, header: Header, request: RangeRequest) -> Self {
        let historical = request.revision > 0 && request.revision < state.revision;
        let limit = usize::try_from(request.limit).unwrap_or(0);
        let room = match (request.count_only, limit) {
            (true, _) => 0,
            (false, 0) => usize::MAX,
            (false, limit) => limit,
        };
        Self {
            state,
            header,
            rest: Some(request.range),
            revision: historical.then_some(request.revision),
            keys_only: request.keys_only,
            room,
            count: 0,
        }
    }

    /// Takes keys for one message from `keys`, the rest of the range. Returns them, and true if
    /// more are left for another message.
    fn fill(&mut self, keys: impl Iterator<Item = KeyValue>) -> (Vec<KeyValue>, bool) {
        let mut keys = keys.peekable();
        let (mut chunk, mut bytes) = (Vec::new(), 0);
        while self.room > 0
            && bytes < CHUNK_BYTES
            && let Some(mut kv) = keys.next()
        {
            if self.keys_only {
                kv.value = Value::default();
            }
            bytes += kv.key.len() + kv.value.len();
            self.room -= 1;
            self.count += 1;
            chunk.push(kv);
        }
        if self.room == 0 {
            // The limit is reached; the remaining keys are only counted.
            self.count += keys.count() as i64;
            return (chunk, false);
        }
        let left = keys.peek().is_some();
        (chunk, left)
    }
}

impl Iterator for KeyChunks {
    type Item = Chunk;

    fn next(&mut self) -> Option<Self::Item> {
        let range = self.rest.take()?;
        let sent = self.count;
        let state = Arc::clone(&self.state);
        let (chunk, left) = match self.revision {
            Some(revision) => self.fill(state.at(&range, revision).cloned()),
            None => self.fill(state.live(&range).map(|kv| KeyValue::clone(kv))),
        };
        let mut response = pb::RangeResponse::default();
        if left && let Some(last) = chunk.last() {
            self.rest = Some(KeyRange { key: after(&last.key), end: range.end });
        } else {
            // Only the last message has header, count and `more`.
            response.header = convert::header(self.header);
            response.count = self.count;
            // `more` is never set for a count-only request.
            let sent = sent + chunk.len() as i64;
            response.more = sent > 0 && self.count > sent;
        }
        Some((response, chunk))
    }
}

/// The smallest key greater than `key`.
fn after(key: &[u8]) -> Bytes {
    let mut next = BytesMut::with_capacity(key.len() + 1);
    next.put_slice(key);
    next.put_u8(0);
    next.freeze()
}

/// Merges a stream into one response.
#[cfg(test)]
fn merged(chunks: Chunks) -> pb::RangeResponse {
    use prost::Message;
    let mut whole = pb::RangeResponse::default();
    for chunk in chunks {
        let chunk =
            chunk.expect("it is read").range_response.expect("it has a range").encode_to_vec();
        whole.merge(chunk.as_slice()).expect("chunks merge");
    }
    whole
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::Command;
    use crate::mvcc::{Identity, Machine};

    fn state(sizes: &[usize]) -> Arc<State> {
        let mut machine = Machine::new(Identity::default(), State::default());
        for (at, size) in sizes.iter().enumerate() {
            let (key, value) = (format!("k{at:03}").into(), vec![7; *size].into());
            machine.apply(1, Command::Put(PutRequest { key, value, ..PutRequest::default() }));
        }
        let gone = KeyRange::single("k000");
        let delete = DeleteRangeRequest { range: gone, prev_kv: false };
        machine.apply(1, Command::DeleteRange(delete));
        Arc::new(machine.state().clone())
    }

    fn everything() -> RangeRequest {
        RangeRequest { range: KeyRange::prefix("k"), ..RangeRequest::default() }
    }

    #[test]
    fn pieces_close_when_full_and_the_last_tells_the_rest() {
        let cases: [(&[usize], &[usize]); 5] = [
            (&[1], &[0]),
            (&[1, 10, 10], &[2]),
            (&[1, CHUNK_BYTES], &[1]),
            (&[1, CHUNK_BYTES, 1], &[1, 1]),
            (&[1, CHUNK_BYTES / 2, CHUNK_BYTES, CHUNK_BYTES, 5], &[2, 1, 1]),
        ];
        for (sizes, expected) in cases {
            let header = Header { revision: 7, ..Header::default() };
            let chunks: Vec<_> = Chunks::of(state(sizes), header, everything())
                .expect("it is read")
                .map(|chunk| chunk.expect("it is read").range_response.expect("it has a range"))
                .collect();
            let lengths: Vec<_> = chunks.iter().map(|chunk| chunk.kvs.len()).collect();
            assert_eq!(lengths, expected);
            let (last, before) = chunks.split_last().expect("there is always a last chunk");
            assert!(before.iter().all(|chunk| chunk.header.is_none() && chunk.count == 0));
            let count = expected.iter().sum::<usize>() as i64;
            assert_eq!((last.count, last.more, last.header.is_some()), (count, false, true));
        }
    }

    #[test]
    fn merged_they_are_the_answer_at_once() {
        let state = state(&[9, CHUNK_BYTES, 5, 5, CHUNK_BYTES / 2, CHUNK_BYTES / 2, 5]);
        let single = RangeRequest { range: KeyRange::single("k002"), ..everything() };
        let open_end = KeyRange { key: "k".into(), end: Bytes::from_static(b"\0") };
        let requests = [
            everything(),
            RangeRequest { limit: 2, ..everything() },
            RangeRequest { limit: 6, ..everything() },
            RangeRequest { limit: -3, ..everything() },
            RangeRequest { count_only: true, ..everything() },
            RangeRequest { keys_only: true, ..everything() },
            RangeRequest { revision: 4, ..everything() },
            RangeRequest { sort_target: SortTarget::Value, ..everything() },
            RangeRequest { sort_target: SortTarget::Value, limit: 4, ..everything() },
            RangeRequest { sort_target: SortTarget::Value, count_only: true, ..everything() },
            RangeRequest { sort_target: SortTarget::ModRevision, revision: 4, ..everything() },
            RangeRequest { revision: 7, limit: 3, ..everything() },
            RangeRequest { range: open_end, ..everything() },
            RangeRequest { range: KeyRange::single("nothing"), ..everything() },
            single,
        ];
        for request in requests {
            let header = Header { revision: state.revision, ..Header::default() };
            let at_once = read_range(&state, header, &request).expect("it is read");
            let chunks = Chunks::of(Arc::clone(&state), header, request.clone());
            let streamed = merged(chunks.expect("it is read"));
            assert_eq!(Ok(streamed), convert::range_response(at_once), "{request:?}");
        }
    }

    #[test]
    fn sorting_and_filters_are_refused() {
        let filtered = RangeRequest { min_mod_revision: 1, ..everything() };
        let sorted =
            |sort_order, sort_target| RangeRequest { sort_order, sort_target, ..everything() };
        let cases = [
            (everything(), None),
            (sorted(SortOrder::Ascend, SortTarget::Key), None),
            (sorted(SortOrder::None, SortTarget::Value), None),
            (filtered, Some("RangeStream does not support revision filters")),
            (
                sorted(SortOrder::Descend, SortTarget::Key),
                Some("RangeStream does not support custom sort orders"),
            ),
            (
                sorted(SortOrder::Ascend, SortTarget::ModRevision),
                Some("RangeStream does not support custom sort orders"),
            ),
        ];
        for (request, expected) in cases {
            let refused = check(&request).err();
            assert_eq!(refused.as_ref().map(Status::message), expected, "{request:?}");
        }
    }
}
