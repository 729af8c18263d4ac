//! Keys and values of the write-behind database.
//!
//! ```text
//!  b <key>        the key as it was at the compact revision
//!  c <revision>   the changes of one revision after that, or at it
//!  l <lease id>   its TTL, and what was left of it at the last checkpoint
//!  m              what the database reaches: log id, members, users, alarms, a digest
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
use crate::values::{Place, Reader, Values, place_of};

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

/// True for the key of changes after `revision`. A database at that revision ignores such records.
pub(super) fn is_ahead(key: &[u8], revision: i64) -> bool {
    key.strip_prefix(b"c").is_some_and(|at| at > revision.to_be_bytes().as_slice())
}

pub(super) fn lease_key(id: i64) -> Vec<u8> {
    [&b"l"[..], &id.to_be_bytes()].concat()
}

pub(super) fn base_record(kv: &KeyValue) -> io::Result<Vec<u8>> {
    let mut out = Vec::new();
    // The record's key has it.
    let kv = KeyValue { key: Bytes::new(), ..with_reference(kv)? };
    put_base(&mut out, &kv, &mut Reader::default())?;
    Ok(out)
}

pub(super) fn changes_record(revision: i64, changes: &Changes) -> io::Result<Vec<u8>> {
    let (mut out, mut events) = (Vec::new(), Vec::with_capacity(changes.events.len()));
    for event in changes.events.iter() {
        let kv = Arc::new(with_reference(&event.kv)?);
        events.push(Event { event_type: event.event_type, kv, prev_kv: None });
    }
    put_changes(&mut out, revision, &events, &mut Reader::default())?;
    Ok(out)
}

pub(super) fn lease_record(id: i64, ttl: i64, remaining_ttl: i64) -> Vec<u8> {
    let mut out = Vec::new();
    put_lease(&mut out, id, ttl, remaining_ttl);
    out
}

fn with_reference(kv: &KeyValue) -> io::Result<KeyValue> {
    let mut reference = Vec::with_capacity(1 + size_of::<Place>());
    match place_of(&kv.value) {
        Some(Place { offset, length, checksum }) => {
            reference.put_u8(PLACED);
            reference.put_u64_le(offset);
            reference.put_u32_le(length);
            reference.put_u32_le(checksum);
        }
        None => {
            reference.put_u8(INLINE);
            reference.put_slice(&kv.value.read()?);
        }
    }
    Ok(KeyValue { key: kv.key.clone(), value: reference.into(), ..*kv })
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
            kv.value = resolve(&kv.value.read()?, values)?;
        }
        Item::Changes { events, .. } => {
            for (_, kv) in events {
                kv.value = resolve(&kv.value.read()?, values)?;
            }
        }
        Item::Lease { .. } | Item::Meta(_) | Item::End(_) => {}
    }
    Ok(item)
}

fn resolve(reference: &[u8], values: &Values) -> io::Result<Value> {
    match reference {
        [INLINE, value @ ..] => Ok(Bytes::copy_from_slice(value).into()),
        [PLACED, place @ ..] if place.len() == size_of::<Place>() => {
            let mut place = place;
            let (offset, length) = (place.get_u64_le(), place.get_u32_le());
            values.adopt(Place { offset, length, checksum: place.get_u32_le() })
        }
        _ => Err(invalid("a value is unreadable")),
    }
}

/// The number of records and the sum of their checksums. sled checks each leaf, but cannot tell a
/// former version of one, as a lost write leaves it, from the latest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Tally {
    pub(super) records: u64,
    pub(super) digest: u32,
}

impl Tally {
    pub(super) fn add(&mut self, key: &[u8], record: &[u8]) {
        self.records = self.records.wrapping_add(1);
        self.digest = self.digest.wrapping_add(checksum(key, record));
    }

    pub(super) fn remove(&mut self, key: &[u8], record: &[u8]) {
        self.records = self.records.wrapping_sub(1);
        self.digest = self.digest.wrapping_sub(checksum(key, record));
    }
}

fn checksum(key: &[u8], record: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(key), record)
}

/// The state that the database has reached. Without it, the database counts as empty.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) format: u32,
    pub(super) meta: Meta,
    /// The [`Tally`] of the state's records. Earlier releases ignore the digest, and write none.
    pub(super) records: u64,
    pub(super) digest: Option<u32>,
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
