//! Kubernetes' protobuf envelope: `k8s\0`, then a `runtime.Unknown` with the kind and the message.

use std::fmt;

use serde::Deserializer;
use serde::de::{Error, IgnoredAny, MapAccess, Visitor};

use super::EncodeError;
use super::message::Encoder;
use crate::protobuf::envelope::{self, MAGIC};
use crate::protobuf::writer::Writer;
use crate::schema::{self, Schema};

/// The end of every `runtime.Unknown`: no content encoding, no content type.
pub(super) const END: &[u8] = b"\x1a\0\x22\0";

/// True if the kind can be encoded. Custom resources cannot, nor can kinds that only have JSON.
pub fn has_form(group: &str, version: &str, kind: &str) -> bool {
    schema::lookup(group, version, kind).is_some_and(Schema::has_protobuf)
}

/// Encodes an object, whose JSON names its apiVersion and kind, in the envelope. Fields that its
/// schema does not have are left out.
pub fn encode(json: &[u8]) -> Result<Vec<u8>, EncodeError> {
    let Header { api_version, kind } = Header::read(json)?;
    let (api_version, kind) = (api_version.unwrap_or_default(), kind.ok_or(EncodeError::NoKind)?);
    let schema = schema_of(&api_version, &kind)?;
    let mut encoder = Encoder::new(Writer::with_capacity(json.len()));
    begin(&mut encoder.out, &api_version, &kind);
    let message = encoder.out.open(2);
    encoder.members(schema, json)?;
    encoder.out.close(message);
    encoder.out.raw(END);
    Ok(encoder.out.into_bytes())
}

/// Writes the envelope up to the message.
pub(super) fn begin(out: &mut Writer, api_version: &str, kind: &str) {
    out.raw(MAGIC);
    let type_meta = out.open(1);
    out.bytes(1, api_version.as_bytes());
    out.bytes(2, kind.as_bytes());
    out.close(type_meta);
}

pub(super) fn schema_of(api_version: &str, kind: &str) -> Result<&'static Schema, EncodeError> {
    envelope::schema_of(api_version, kind).filter(|schema| schema.has_protobuf()).ok_or_else(|| {
        EncodeError::NoForm { api_version: api_version.to_owned(), kind: kind.to_owned() }
    })
}

#[derive(Default)]
struct Header {
    api_version: Option<String>,
    kind: Option<String>,
}

impl Header {
    /// Reads only as far as needed: stored objects begin with both members.
    fn read(json: &[u8]) -> Result<Self, EncodeError> {
        let mut header = Header::default();
        let mut json = serde_json::Deserializer::from_slice(json);
        match json.deserialize_map(&mut header) {
            // An early end is an error to serde.
            Err(_) if header.is_complete() => Ok(header),
            Err(problem) => Err(EncodeError::Value { place: "object".to_owned(), problem }),
            Ok(()) => Ok(header),
        }
    }

    fn is_complete(&self) -> bool {
        self.api_version.is_some() && self.kind.is_some()
    }
}

impl<'de> Visitor<'de> for &mut Header {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        while let Some(name) = members.next_key::<String>()? {
            match name.as_str() {
                "apiVersion" => self.api_version = Some(members.next_value()?),
                "kind" => self.kind = Some(members.next_value()?),
                _ => {
                    members.next_value::<IgnoredAny>()?;
                }
            }
            if self.is_complete() {
                return Err(A::Error::custom("the rest is not needed"));
            }
        }
        Ok(())
    }
}
