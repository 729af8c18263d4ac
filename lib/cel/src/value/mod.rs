//! Values of expressions. Those that come from JSON refer to it.

mod compare;
mod json;
mod list;
mod map;
mod number;
mod room;
mod show;
pub(crate) mod time;

use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;

use ipnet::IpNet;
use objects::quantity::Quantity;

use crate::failure::Failure;
use crate::library::named_format::NamedFormat;
use crate::library::semver::Semver;
use crate::library::url::Url;
use crate::library::{Decision, Question};
use crate::types::Library;

pub(crate) use json::read;
pub use list::List;
pub(crate) use map::Entries;
pub use map::{Key, Lookup, Map};
pub(crate) use number::shown as shown_double;
pub(crate) use room::Room;
pub use time::Timestamp;

pub(crate) type Outcome<'a> = Result<Value<'a>, Failure>;

#[derive(Clone, Debug)]
pub enum Value<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    String(Text<'a>),
    Bytes(Arc<[u8]>),
    Timestamp(Timestamp),
    /// In nanoseconds.
    Duration(i64),
    List(List<'a>),
    Map(Map<'a>),
    Optional(Option<Arc<Value<'a>>>),
    /// A type, by its name.
    Type(Text<'a>),
    Quantity(Arc<Quantity>),
    Url(Arc<Url>),
    Semver(Arc<Semver>),
    Format(&'static NamedFormat),
    Ip(IpAddr),
    Cidr(Arc<IpNet>),
    /// A check of access that is not complete.
    Question(Arc<Question<'a>>),
    Decision(Arc<Decision>),
}

#[derive(Clone, Debug)]
pub enum Text<'a> {
    Borrowed(&'a str),
    Owned(Arc<str>),
}

impl Deref for Text<'_> {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            Text::Borrowed(text) => text,
            Text::Owned(text) => text,
        }
    }
}

impl<'a> From<&'a str> for Text<'a> {
    fn from(text: &'a str) -> Self {
        Text::Borrowed(text)
    }
}

impl From<String> for Text<'_> {
    fn from(text: String) -> Self {
        Text::Owned(text.into())
    }
}

impl<'a> Value<'a> {
    pub fn string(text: impl Into<Text<'a>>) -> Self {
        Value::String(text.into())
    }

    pub fn list(values: Vec<Value<'a>>) -> Self {
        Value::List(List::Built(Arc::new(values.into())))
    }

    /// A map with texts as keys.
    pub fn map(entries: impl IntoIterator<Item = (Text<'a>, Value<'a>)>) -> Self {
        let entries = entries.into_iter().map(|(key, value)| (Key::String(key), value));
        Value::Map(Map::Built(Arc::new(entries.collect())))
    }

    pub fn quantity(quantity: Quantity) -> Self {
        Value::Quantity(Arc::new(quantity))
    }

    /// A semantic version; `None` if the text is none.
    pub fn semver(text: &str) -> Option<Self> {
        Semver::parse(text).ok().map(|version| Value::Semver(Arc::new(version)))
    }

    pub fn present(value: Value<'a>) -> Self {
        Value::Optional(Some(Arc::new(value)))
    }

    pub fn as_bool(&self) -> Option<bool> {
        match self {
            Value::Bool(value) => Some(*value),
            _ => None,
        }
    }

    pub fn as_str(&self) -> Option<&str> {
        match self {
            Value::String(text) => Some(text),
            _ => None,
        }
    }

    /// The name that `type()` gives.
    pub fn type_name(&self) -> &str {
        match self {
            Value::Null => "null_type",
            Value::Bool(_) => "bool",
            Value::Int(_) => "int",
            Value::Uint(_) => "uint",
            Value::Double(_) => "double",
            Value::String(_) => "string",
            Value::Bytes(_) => "bytes",
            Value::Timestamp(_) => "google.protobuf.Timestamp",
            Value::Duration(_) => "google.protobuf.Duration",
            Value::List(_) => "list",
            Value::Map(map) => map.name().unwrap_or("map"),
            Value::Optional(_) => "optional_type",
            Value::Type(_) => "type",
            Value::Quantity(_) => "kubernetes.Quantity",
            Value::Url(_) => "kubernetes.URL",
            Value::Semver(_) => "kubernetes.Semver",
            Value::Format(_) => "kubernetes.NamedFormat",
            Value::Ip(_) => "net.IP",
            Value::Cidr(_) => "net.CIDR",
            Value::Question(question) => question.kind.name(),
            Value::Decision(_) => Library::Decision.name(),
        }
    }

    /// The size from which costs follow: characters, bytes, items or entries; 1 for anything else.
    pub(crate) fn size(&self) -> u64 {
        match self {
            Value::String(text) => text.chars().count() as u64,
            Value::Bytes(bytes) => bytes.len() as u64,
            Value::List(list) => list.len() as u64,
            Value::Map(map) => map.len() as u64,
            Value::Optional(Some(value)) => value.size(),
            Value::Ip(address) => {
                if address.is_ipv4() {
                    4
                } else {
                    16
                }
            }
            Value::Cidr(block) => u64::from(block.prefix_len()).div_ceil(8),
            _ => 1,
        }
    }

    /// Whether `optional.ofNonZeroValue` takes this for nothing.
    pub(crate) fn is_zero(&self) -> bool {
        match self {
            Value::Null | Value::Optional(None) => true,
            Value::Bool(value) => !value,
            Value::Int(value) | Value::Duration(value) => *value == 0,
            Value::Uint(value) => *value == 0,
            Value::Double(value) => *value == 0.0,
            Value::String(_) | Value::Bytes(_) | Value::List(_) | Value::Map(_) => self.size() == 0,
            Value::Timestamp(time) => time.is_zero(),
            _ => false,
        }
    }
}
