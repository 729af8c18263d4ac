//! Keys and values of the write-behind database.
//!
//! ```text
//!  b <key>        the key as it was at the compact revision
//!  c <revision>   the changes of one revision after that, or at it
//!  l <lease id>   its TTL, and what was left of it at the last checkpoint
//!  m              what the database reaches: log id, revision, compaction
//! ```
//!
//! Records are items of the snapshot format, with a *reference* for each value: the value itself,
//! or its place in the value file.

use std::io;
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes};
use serde::{Deserialize, Serialize};

use crate::mvcc::Changes;
use crate::snapshot::Meta;
use crate::snapshot::format::{Item, put_base, put_changes, put_lease, take_item};
use crate::types::*;
use crate::values::{Place, Reader, Values};

pub(super) const META: &[u8] = b"m";

/// The first bytes of the keys of records, in the order in which a state is rebuilt.
pub(super) const KINDS: [u8; 3] = *b"lbc";

/// The first byte of a reference.
const INLINE: u8 = 0;
const PLACED: u8 = 1;

pub(super) fn base_key(key: &[u8]) -> Vec<u8> {
    [b"b", key].concat()
}

pub(super) fn changes_key(revision: i64) -> Vec<u8> {
    [&b"c"[..], &revision.to_be_bytes()].concat()
}

pub(super) fn lease_key(id: i64) -> Vec<u8> {
    [&b"l"[..], &id.to_be_bytes()].concat()
}

pub(super) fn base_record(kv: &KeyValue, values: &Values) -> Vec<u8> {
    let mut out = Vec::new();
    // The record's key has it.
    let kv = KeyValue { key: Bytes::new(), ..with_reference(kv, values) };
    put_base(&mut out, &kv, &mut Reader::default()).expect("no file is read");
    out
}

pub(super) fn changes_record(revision: i64, changes: &Changes, values: &Values) -> Vec<u8> {
    let refer = |event: &Event| Event {
        event_type: event.event_type,
        kv: Arc::new(with_reference(&event.kv, values)),
        prev_kv: None,
    };
    let mut out = Vec::new();
    let events: Vec<_> = changes.events.iter().map(refer).collect();
    put_changes(&mut out, revision, &events, &mut Reader::default()).expect("no file is read");
    out
}

pub(super) fn lease_record(id: i64, ttl: i64, remaining_ttl: i64) -> Vec<u8> {
    let mut out = Vec::new();
    put_lease(&mut out, id, ttl, remaining_ttl);
    out
}

fn with_reference(kv: &KeyValue, values: &Values) -> KeyValue {
    let mut reference = Vec::with_capacity(1 + size_of::<Place>());
    match values.place_of(&kv.value) {
        Some(Place { offset, length, checksum }) => {
            reference.put_u8(PLACED);
            reference.put_u64_le(offset);
            reference.put_u32_le(length);
            reference.put_u32_le(checksum);
        }
        None => {
            reference.put_u8(INLINE);
            reference.put_slice(&kv.value);
        }
    }
    KeyValue { key: kv.key.clone(), value: reference.into(), ..*kv }
}

pub(super) fn invalid(what: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

/// Reads a record, and adopts its values.
pub(super) fn read_record(key: &[u8], mut record: &[u8], values: &Values) -> io::Result<Item> {
    let item = take_item(&mut record).filter(|_| record.is_empty());
    let mut item = item.ok_or_else(|| invalid("a record is unreadable"))?;
    match &mut item {
        Item::Base(kv) => {
            kv.key = Bytes::copy_from_slice(&key[1..]);
            kv.value = resolve(&kv.value, values)?;
        }
        Item::Changes { events, .. } => {
            for (_, kv) in events {
                kv.value = resolve(&kv.value, values)?;
            }
        }
        Item::Lease { .. } | Item::Meta(_) | Item::End(_) => {}
    }
    Ok(item)
}

fn resolve(reference: &[u8], values: &Values) -> io::Result<Bytes> {
    match reference {
        [INLINE, value @ ..] => Ok(Bytes::copy_from_slice(value)),
        [PLACED, place @ ..] if place.len() == size_of::<Place>() => {
            let mut place = place;
            let (offset, length) = (place.get_u64_le(), place.get_u32_le());
            values.adopt(Place { offset, length, checksum: place.get_u32_le() })
        }
        _ => Err(invalid("a value is unreadable")),
    }
}

/// The state that the database has reached. Without it, the database counts as empty.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) format: u32,
    pub(super) meta: Meta,
    /// Number of records besides this one.
    pub(super) records: u64,
}

pub(super) const FORMAT: u32 = 2;

impl Position {
    pub(super) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("plain data is valid JSON")
    }

    /// `None` if this version does not know the format.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        serde_json::from_slice(bytes).ok().filter(|position: &Self| position.format == FORMAT)
    }
}
