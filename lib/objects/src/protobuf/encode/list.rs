//! Encoder of a list that is sent in parts.
//!
//! A message's length comes before it, so the size of all items has to be known before the first
//! part is sent. The parts are: the beginning, the items, the end.

use super::EncodeError;
use super::message::Encoder;
use super::object::{END, begin, schema_of};
use crate::protobuf::writer::{Writer, field_length};

/// Number of the items in every list.
const ITEMS: u32 = 2;

pub struct List {
    api_version: String,
    kind: String,
    /// The list's metadata as a field.
    metadata: Vec<u8>,
}

impl List {
    /// The last part.
    pub const END: &[u8] = END;

    /// `metadata` is a JSON object.
    pub fn new(api_version: &str, kind: &str, metadata: &str) -> Result<Self, EncodeError> {
        let schema = schema_of(api_version, kind)?;
        let mut encoder = Encoder::new(Writer::default());
        encoder.members(schema, format!("{{\"metadata\":{metadata}}}").as_bytes())?;
        Ok(List {
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
            metadata: encoder.out.into_bytes(),
        })
    }

    /// The first part, before `length` bytes of items.
    pub fn begin(&self, length: usize) -> Vec<u8> {
        let mut out = Writer::with_capacity(128);
        begin(&mut out, &self.api_version, &self.kind);
        out.length(2, self.metadata.len() + length);
        out.raw(&self.metadata);
        out.into_bytes()
    }

    /// Bytes of an item whose message has `length` bytes.
    pub fn item_length(length: usize) -> usize {
        field_length(length)
    }

    /// Appends what precedes an item's message of `length` bytes.
    pub fn begin_item(out: &mut Vec<u8>, length: usize) {
        let mut writer = Writer::from(std::mem::take(out));
        writer.length(ITEMS, length);
        *out = writer.into_bytes();
    }
}
