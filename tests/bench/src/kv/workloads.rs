//! Request generators for the benchmarks of unary calls.

use std::ops::Range;

use anyhow::ensure;
use bytes::Bytes;
use prost::Message;
use store_proto::etcdserverpb as pb;

use super::unary::Workload;
use crate::wire::{Fields, Value};

pub const PUT: &str = "/etcdserverpb.KV/Put";
pub const RANGE: &str = "/etcdserverpb.KV/Range";
pub const TXN: &str = "/etcdserverpb.KV/Txn";

/// Number of keys that the reading rows read.
pub const DATA_KEYS: u64 = 10_000;
pub const DATA_SIZE: usize = 256;
/// Number of keys that the writing rows write.
const PUT_KEYS: u64 = 50_000;
/// Number of keys in one range.
const SPAN: u64 = 1_000;

/// A small, fast random generator: xorshift.
pub struct Random(u64);

impl Random {
    pub fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    pub fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % bound
    }
}

/// A value of random bytes, which do not compress.
pub fn value(size: usize) -> Bytes {
    let mut random = Random::new(size as u64);
    (0..size).map(|_| random.below(256) as u8).collect()
}

/// A key of the data that the reading rows read.
pub fn data_key(number: u64) -> Bytes {
    format!("/bench/data/{number:08}").into()
}

/// Writes a put into `message` and returns its method.
fn encode_put(key: Bytes, value: &Bytes, message: &mut Vec<u8>) -> &'static str {
    let put = pb::PutRequest { key, value: value.clone(), ..Default::default() };
    put.encode(message).expect("a vector grows");
    PUT
}

/// Puts to random keys.
pub struct Puts {
    pub random: Random,
    pub value: Bytes,
}

impl Workload for Puts {
    fn next_request(&mut self, _client: usize, message: &mut Vec<u8>) -> &'static str {
        let key = format!("/bench/put/{:08}", self.random.below(PUT_KEYS));
        encode_put(key.into(), &self.value, message)
    }

    fn on_response(&mut self, _client: usize, kept: &[u8], _length: usize) -> anyhow::Result<()> {
        ensure!(revision(kept) > 0, "a put was answered without a revision");
        Ok(())
    }
}

/// Gets of one random key.
pub struct Gets {
    pub random: Random,
    pub serializable: bool,
}

impl Workload for Gets {
    fn next_request(&mut self, _client: usize, message: &mut Vec<u8>) -> &'static str {
        let get = pb::RangeRequest {
            key: data_key(self.random.below(DATA_KEYS)),
            serializable: self.serializable,
            ..Default::default()
        };
        get.encode(message).expect("a vector grows");
        RANGE
    }

    fn on_response(&mut self, _client: usize, _kept: &[u8], length: usize) -> anyhow::Result<()> {
        ensure!(length > DATA_SIZE, "a get found nothing");
        Ok(())
    }
}

/// Ranges of a fixed number of keys, returned in one response.
pub struct Ranges {
    pub random: Random,
}

impl Workload for Ranges {
    fn next_request(&mut self, _client: usize, message: &mut Vec<u8>) -> &'static str {
        let first = self.random.below(DATA_KEYS - SPAN + 1);
        let range = pb::RangeRequest {
            key: data_key(first),
            range_end: data_key(first + SPAN),
            ..Default::default()
        };
        range.encode(message).expect("a vector grows");
        RANGE
    }

    fn on_response(&mut self, _client: usize, _kept: &[u8], length: usize) -> anyhow::Result<()> {
        let least = DATA_SIZE * SPAN as usize;
        ensure!(length > least, "a range response is too short: {length} bytes");
        Ok(())
    }
}

/// Updates of an object as kube-apiserver does them: each client has one object and knows its
/// revision.
pub struct Updates {
    pub value: Bytes,
    /// Numbers of this connection's objects.
    pub names: Range<usize>,
    pub revisions: Vec<i64>,
}

impl Workload for Updates {
    fn next_request(&mut self, client: usize, message: &mut Vec<u8>) -> &'static str {
        use pb::compare::{CompareResult, CompareTarget, TargetUnion};
        use pb::request_op::Request;
        let number = self.names.start + client;
        let key = Bytes::from(format!("/registry/configmaps/default/object-{number:06}"));
        let compare = pb::Compare {
            result: CompareResult::Equal.into(),
            target: CompareTarget::Mod.into(),
            key: key.clone(),
            target_union: Some(TargetUnion::ModRevision(self.revisions[client])),
            ..Default::default()
        };
        let (value, of) = (self.value.clone(), key.clone());
        let put = pb::PutRequest { key: of, value, ..Default::default() };
        let get = pb::RangeRequest { key, ..Default::default() };
        let op = |request| pb::RequestOp { request: Some(request) };
        let txn = pb::TxnRequest {
            compare: vec![compare],
            success: vec![op(Request::RequestPut(put))],
            failure: vec![op(Request::RequestRange(get))],
        };
        txn.encode(message).expect("a vector grows");
        TXN
    }

    fn on_response(&mut self, client: usize, kept: &[u8], _length: usize) -> anyhow::Result<()> {
        let succeeded = Fields(kept).any(|field| field == (2, Value::Number(1)));
        ensure!(succeeded, "an update of the latest revision was refused");
        self.revisions[client] = revision(kept);
        Ok(())
    }
}

/// Four linearizable gets for each put, on the same keys.
pub struct Mixed {
    pub random: Random,
    pub value: Bytes,
}

impl Workload for Mixed {
    fn next_request(&mut self, _client: usize, message: &mut Vec<u8>) -> &'static str {
        let key = data_key(self.random.below(DATA_KEYS));
        if self.random.below(5) == 0 {
            return encode_put(key, &self.value, message);
        }
        let get = pb::RangeRequest { key, ..Default::default() };
        get.encode(message).expect("a vector grows");
        RANGE
    }

    fn on_response(&mut self, _client: usize, kept: &[u8], _length: usize) -> anyhow::Result<()> {
        ensure!(revision(kept) > 0, "an answer without a revision");
        Ok(())
    }
}

/// Puts of distinct keys, to fill a store.
pub struct Fill {
    pub key: fn(u64) -> Bytes,
    pub value: Bytes,
    /// The next key of this connection, and the distance to the one after.
    pub next: u64,
    pub step: u64,
}

impl Workload for Fill {
    fn next_request(&mut self, _client: usize, message: &mut Vec<u8>) -> &'static str {
        let key = (self.key)(self.next);
        self.next += self.step;
        encode_put(key, &self.value, message)
    }

    fn on_response(&mut self, _client: usize, kept: &[u8], _length: usize) -> anyhow::Result<()> {
        ensure!(revision(kept) > 0, "a put was answered without a revision");
        Ok(())
    }
}

/// The revision in the header of any response: field 3 of field 1.
pub fn revision(answer: &[u8]) -> i64 {
    Fields(Fields(answer).get(1).bytes()).get(3).number() as i64
}
