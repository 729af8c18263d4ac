//! The encoding of records, alone and in packs.

use bytes::Bytes;
use prost::Message;
use store_contract::{Damaged, Error, KeyValue};

use super::deflate::{deflate, inflate};
use super::record::Record;

/// Far above what the keeper writes.
const MAX_UNPACKED_BYTES: usize = 16 << 20;

#[derive(Message)]
struct Pack {
    #[prost(message, repeated, tag = "1")]
    records: Vec<Record>,
}

/// The record under a key of its own. `None` for one that is damaged for good, which must not block the others.
pub(super) fn single(kv: &KeyValue) -> Result<Option<Record>, Error> {
    let record = match kv.value.read() {
        Ok(value) => Record::decode(value).ok(),
        Err(Damaged::Lost) => None,
        Err(damaged @ Damaged::Repairing) => return Err(damaged.into()),
    };
    Ok(record.map(|record| Record { revision: kv.create_revision, ..record }))
}

pub(super) fn compress(records: Vec<Record>) -> Bytes {
    deflate(&Pack { records }.encode_to_vec()).into()
}

pub(super) fn expand(kv: &KeyValue) -> Result<Vec<Record>, Error> {
    let plain = inflate(&kv.value.read()?, MAX_UNPACKED_BYTES);
    let pack = plain.and_then(|plain| Pack::decode(Bytes::from(plain)).ok());
    Ok(pack.ok_or(Damaged::Lost)?.records)
}

/// The sorted terms of these records.
pub(super) fn terms(records: &[Record]) -> Bytes {
    let mut all = Vec::from_iter(records.iter().flat_map(Record::terms));
    all.sort_unstable();
    all.dedup();
    all.into_iter().flat_map(|term| term.0).collect()
}
