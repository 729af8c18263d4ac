//! Protobuf fields: numbers, bytes and key-value pairs.

use prost::encoding::{WireType, encode_key, encode_varint, encoded_len_varint, int64};

use crate::types::{Damaged, KeyValue};

/// Every field here has a number below 16.
const TAG_BYTES: usize = 1;

/// The fields of a `KeyValue` message.
pub(in crate::server) struct Fields<'a> {
    kv: &'a KeyValue,
    length: usize,
}

impl<'a> Fields<'a> {
    pub fn of(kv: &'a KeyValue) -> Self {
        // Without `..`, so that a new field is not left out.
        let KeyValue { key, create_revision, mod_revision, version, value, lease } = kv;
        let unless_empty = |length| if length == 0 { 0 } else { delimited_bytes(length) };
        let numbers = [*create_revision, *mod_revision, *version, *lease];
        let of_numbers: usize = numbers.into_iter().map(number_bytes).sum();
        Self { kv, length: unless_empty(key.len()) + unless_empty(value.len()) + of_numbers }
    }

    /// The number of bytes that [`Fields::write`] adds.
    pub fn bytes(&self) -> usize {
        delimited_bytes(self.length)
    }

    /// A failure leaves part of the message in `out`.
    pub fn write(&self, tag: u32, out: &mut Vec<u8>) -> Result<(), Damaged> {
        let kv = self.kv;
        write_length(tag, self.length, out);
        write_bytes(1, &kv.key, out);
        write_number(2, kv.create_revision, out);
        write_number(3, kv.mod_revision, out);
        write_number(4, kv.version, out);
        match kv.value.in_memory() {
            Some(bytes) => write_bytes(5, bytes, out),
            None => write_bytes(5, &kv.value.read()?, out),
        }
        write_number(6, kv.lease, out);
        Ok(())
    }
}

pub(super) fn delimited_bytes(length: usize) -> usize {
    TAG_BYTES + encoded_len_varint(length as u64) + length
}

pub(super) fn number_bytes(number: i64) -> usize {
    if number == 0 { 0 } else { TAG_BYTES + encoded_len_varint(number.cast_unsigned()) }
}

pub(super) fn write_length(tag: u32, length: usize, out: &mut Vec<u8>) {
    encode_key(tag, WireType::LengthDelimited, out);
    encode_varint(length as u64, out);
}

fn write_bytes(tag: u32, bytes: &[u8], out: &mut Vec<u8>) {
    if !bytes.is_empty() {
        write_length(tag, bytes.len(), out);
        out.extend_from_slice(bytes);
    }
}

pub(super) fn write_number(tag: u32, number: i64, out: &mut Vec<u8>) {
    if number != 0 {
        int64::encode(tag, &number, out);
    }
}
