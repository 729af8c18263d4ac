//! Decoder of stored objects that leaves `managedFields` as text.
//!
//! They are as large as the rest of a small object, and as a tree they take ten times that; few who
//! read an object look at them.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// Reads a stored object. Returns it without its `managedFields`, and those as JSON text, empty if
/// it has none.
pub fn decode(stored: &[u8]) -> Result<(Value, &str), serde_json::Error> {
    let mut managed = "";
    // Once for the whole text is faster than for each string.
    let stored = str::from_utf8(stored).map_err(serde::de::Error::custom)?;
    let mut deserializer = serde_json::Deserializer::from_str(stored);
    let object = Members { split: "metadata", managed: &mut managed };
    let object = object.deserialize(&mut deserializer)?;
    deserializer.end()?;
    Ok((object, managed))
}

/// Reads an object whose member `split` is either the metadata, or the text to cut out.
struct Members<'m, 'de> {
    split: &'static str,
    managed: &'m mut &'de str,
}

impl<'de> DeserializeSeed<'de> for Members<'_, 'de> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Members<'_, 'de> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut members = Map::new();
        while let Some(name) = access.next_key::<String>()? {
            let value = match (self.split, &*name) {
                ("metadata", "metadata") => {
                    let split = "managedFields";
                    access.next_value_seed(Members { split, managed: &mut *self.managed })?
                }
                ("managedFields", "managedFields") => {
                    *self.managed = access.next_value::<&RawValue>()?.get();
                    continue;
                }
                _ => access.next_value()?,
            };
            members.insert(name, value);
        }
        Ok(Value::Object(members))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::encode_with;
    use super::*;

    #[test]
    fn managed_fields_stay_text() {
        let object = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"},
            "spec": {"template": {"metadata": {"managedFields": [1]}}}});
        for managed in ["", "[{\"manager\":\"a\"}]"] {
            let stored = encode_with(&object, managed);
            assert_eq!(decode(&stored).unwrap(), (object.clone(), managed));
        }
        assert!(decode(b"[]").is_err());
        assert!(decode(b"{} x").is_err());
    }
}
