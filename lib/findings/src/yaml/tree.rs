//! A YAML document as a tree, with its aliases and merge keys resolved.

use std::fmt;

use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_saphyr::options::NonFiniteFloatPolicy;
use serde_saphyr::{Location, Spanned};

use super::YamlError;

/// A value with its position in the document.
pub type YamlNode = Spanned<Yaml>;

/// A value with the type that YAML infers for it.
#[derive(Debug)]
pub enum Yaml {
    Null,
    Bool(bool),
    Signed(i64),
    Unsigned(u64),
    /// May be infinite, as the unquoted token `12e4567` is.
    Float(f64),
    Text(String),
    List(Vec<YamlNode>),
    /// The entries in the order of the document. A key may be of any type.
    Map(Vec<(YamlNode, YamlNode)>),
}

/// Parses one document. An empty one is null.
pub fn parse_yaml_tree(text: &str) -> Result<YamlNode, YamlError> {
    // The parser would refuse a block after more than 32 lines of comments if it kept them.
    let options = serde_saphyr::options! {
        emit_comments: false,
        non_finite_float_policy: NonFiniteFloatPolicy::PassThrough,
    };
    let root: Option<YamlNode> = serde_saphyr::from_str_with_options(without_bom(text), options)
        .map_err(|error| YamlError::new(error.to_string(), error.location()))?;
    Ok(root.unwrap_or(Spanned::new(Yaml::Null, Location::UNKNOWN, Location::UNKNOWN)))
}

/// The text within which the tree's positions count.
pub(super) fn without_bom(text: &str) -> &str {
    text.trim_start_matches('\u{feff}')
}

impl<'de> Deserialize<'de> for Yaml {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(AnyValue)
    }
}

struct AnyValue;

impl<'de> Visitor<'de> for AnyValue {
    type Value = Yaml;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value, a list or a map")
    }

    fn visit_unit<E>(self) -> Result<Yaml, E> {
        Ok(Yaml::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Yaml, E> {
        Ok(Yaml::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Yaml, E> {
        Ok(Yaml::Signed(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Yaml, E> {
        Ok(Yaml::Unsigned(value))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Yaml, E> {
        Ok(Yaml::Float(value))
    }

    fn visit_str<E>(self, value: &str) -> Result<Yaml, E> {
        Ok(Yaml::Text(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Yaml, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = list.next_element()? {
            items.push(item);
        }
        Ok(Yaml::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Yaml, A::Error> {
        let mut entries = Vec::new();
        while let Some(entry) = map.next_entry()? {
            entries.push(entry);
        }
        Ok(Yaml::Map(entries))
    }
}
