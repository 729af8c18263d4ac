//! The JSON of lists and watches.

use std::fmt;

use serde::de::{DeserializeSeed, IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

#[derive(Deserialize)]
pub struct Page {
    pub metadata: Value,
    pub items: Option<Vec<Object>>,
}

#[derive(Deserialize)]
pub struct Event {
    pub r#type: String,
    pub object: Object,
}

/// An object without its managed fields. Nothing reads them, and they have more maps than the rest of a pod.
pub struct Object(pub Value);

impl<'de> Deserialize<'de> for Object {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Level::Top).map(Self)
    }
}

#[derive(Clone, Copy)]
enum Level {
    Top,
    Metadata,
}

impl<'de> DeserializeSeed<'de> for Level {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Level {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut fields = Map::new();
        while let Some(key) = entries.next_key::<String>()? {
            let value = match (self, key.as_str()) {
                (Self::Top, "metadata") => entries.next_value_seed(Self::Metadata)?,
                (Self::Metadata, "managedFields") => {
                    entries.next_value::<IgnoredAny>()?;
                    continue;
                }
                _ => entries.next_value::<Value>()?,
            };
            fields.insert(key, value);
        }
        Ok(Value::Object(fields))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_managed_fields_of_the_metadata_are_left_out() {
        let kept = json!({"metadata": {"labels": {"managedFields": "a"}}, "spec": {"metadata": 1}});
        let mut sent = kept.clone();
        sent["metadata"]["managedFields"] = json!([{"fieldsV1": {"f:spec": {}}}]);
        let Object(parsed) = serde_json::from_str::<Object>(&sent.to_string()).unwrap();
        assert_eq!(parsed, kept);
    }
}
