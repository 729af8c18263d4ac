//! Values within error texts: `no such key: k`.

use std::fmt;

use super::{Value, number, time};

/// Lists and maps are shown by their type alone, since they can be large.
impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Null => f.write_str("null"),
            Value::Bool(value) => write!(f, "{value}"),
            Value::Int(value) => write!(f, "{value}"),
            Value::Uint(value) => write!(f, "{value}"),
            Value::Double(value) => f.write_str(&number::shown(*value)),
            Value::String(text) | Value::Type(text) => f.write_str(text),
            Value::Bytes(bytes) => write!(f, "{bytes:?}"),
            Value::Timestamp(time) => write!(f, "{time}"),
            Value::Duration(nanos) => f.write_str(&time::shown(*nanos)),
            Value::Optional(None) => f.write_str("optional.none()"),
            Value::Optional(Some(value)) => write!(f, "optional({value})"),
            Value::Quantity(quantity) => write!(f, "{quantity}"),
            Value::Url(url) => write!(f, "{url}"),
            Value::Semver(version) => write!(f, "{version}"),
            Value::Format(format) => f.write_str(format.name),
            Value::Ip(address) => write!(f, "{address}"),
            Value::Cidr(block) => write!(f, "{block}"),
            Value::List(_) | Value::Map(_) | Value::Question(_) | Value::Decision(_) => {
                f.write_str(self.type_name())
            }
        }
    }
}
