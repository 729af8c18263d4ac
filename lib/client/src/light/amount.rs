//! A quantity in a view.

use objects::quantity::Quantity;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// `None` if the field is absent or does not parse. In JSON it is a string or a number.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Amount(pub Option<Quantity>);

impl<'de> Deserialize<'de> for Amount {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(match Value::deserialize(deserializer)? {
            Value::String(text) => Quantity::parse(&text).ok(),
            other => Quantity::parse(&other.to_string()).ok(),
        }))
    }
}

impl Serialize for Amount {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.map(|quantity| quantity.to_string()).serialize(serializer)
    }
}
