//! Reading of the tree into a type. As in the parser's own reader, the type decides what a scalar means.

use std::slice;

use serde::de::{DeserializeOwned, DeserializeSeed, MapAccess, SeqAccess, Visitor};
use serde::{Deserializer, forward_to_deserialize_any};

use super::tree::without_bom;
use super::{Yaml, YamlError, YamlNode, parse_yaml_tree};

/// Parses one document into structs, maps, lists, options and scalars; enums and newtypes are not supported.
///
/// A string gets an unquoted scalar as it is written, so `password: 007` keeps its zeros. A boolean may be quoted, and
/// null reads as an empty list or map.
pub fn parse_yaml<T: DeserializeOwned>(text: &str) -> Result<T, YamlError> {
    let source = without_bom(text);
    let root = parse_yaml_tree(source)?;
    T::deserialize(Reader { node: &root, source }).map_err(|error| error.or_at(&root))
}

/// Reads a node of `document` as a string. An unquoted scalar keeps its spelling.
pub fn yaml_text<'a>(node: &'a YamlNode, document: &'a str) -> Result<&'a str, YamlError> {
    Reader { node, source: without_bom(document) }.text()
}

#[derive(Clone, Copy)]
struct Reader<'a> {
    node: &'a YamlNode,
    source: &'a str,
}

impl<'a> Reader<'a> {
    fn read<S: DeserializeSeed<'a>>(self, seed: S) -> Result<S::Value, YamlError> {
        seed.deserialize(self).map_err(|error| error.or_at(self.node))
    }

    fn text(self) -> Result<&'a str, YamlError> {
        let text = match &self.node.value {
            Yaml::Text(text) => Some(text.as_str()),
            Yaml::Bool(_) | Yaml::Signed(_) | Yaml::Unsigned(_) | Yaml::Float(_) => self.spelling(),
            Yaml::Null | Yaml::List(_) | Yaml::Map(_) => None,
        };
        text.ok_or_else(|| YamlError::at(self.node, "a string is expected"))
    }

    fn spelling(self) -> Option<&'a str> {
        let span = self.node.defined.span();
        let start = usize::try_from(span.byte_offset()?).ok()?;
        let length = usize::try_from(span.byte_len()?).ok()?;
        self.source.get(start..start + length)
    }

    fn boolean(self) -> Result<bool, YamlError> {
        if let Yaml::Bool(value) = self.node.value {
            return Ok(value);
        }
        match self.text().unwrap_or_default().trim().to_ascii_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Ok(true),
            "false" | "no" | "n" | "off" => Ok(false),
            _ => Err(YamlError::at(self.node, "a boolean is expected")),
        }
    }

    fn items(self) -> Result<Items<'a>, YamlError> {
        let rest = match &self.node.value {
            Yaml::List(items) => items.iter(),
            Yaml::Null => slice::Iter::default(),
            _ => return Err(YamlError::at(self.node, "a list is expected")),
        };
        Ok(Items { rest, source: self.source })
    }

    fn entries(self) -> Result<Entries<'a>, YamlError> {
        let rest = match &self.node.value {
            Yaml::Map(entries) => entries.iter(),
            Yaml::Null => slice::Iter::default(),
            _ => return Err(YamlError::at(self.node, "a map is expected")),
        };
        Ok(Entries { rest, current: self })
    }
}

impl<'a> Deserializer<'a> for Reader<'a> {
    type Error = YamlError;

    fn deserialize_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, YamlError> {
        match &self.node.value {
            Yaml::Null => visitor.visit_unit(),
            Yaml::Bool(value) => visitor.visit_bool(*value),
            Yaml::Signed(value) => visitor.visit_i64(*value),
            Yaml::Unsigned(value) => visitor.visit_u64(*value),
            Yaml::Float(value) if value.is_finite() => visitor.visit_f64(*value),
            Yaml::Float(_) => Err(YamlError::at(self.node, "the number is not finite")),
            Yaml::Text(text) => visitor.visit_str(text),
            Yaml::List(_) => self.deserialize_seq(visitor),
            Yaml::Map(_) => self.deserialize_map(visitor),
        }
    }

    fn deserialize_bool<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, YamlError> {
        visitor.visit_bool(self.boolean()?)
    }

    fn deserialize_str<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, YamlError> {
        visitor.visit_str(self.text()?)
    }

    fn deserialize_string<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, YamlError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_identifier<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, YamlError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, YamlError> {
        if let Yaml::Null = self.node.value {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    fn deserialize_seq<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, YamlError> {
        visitor.visit_seq(self.items()?)
    }

    fn deserialize_map<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, YamlError> {
        visitor.visit_map(self.entries()?)
    }

    fn deserialize_struct<V: Visitor<'a>>(
        self,
        _name: &'static str,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, YamlError> {
        self.deserialize_map(visitor)
    }

    forward_to_deserialize_any! {
        <W: Visitor<'a>>
        i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char bytes byte_buf unit unit_struct
        newtype_struct tuple tuple_struct enum ignored_any
    }
}

struct Items<'a> {
    rest: slice::Iter<'a, YamlNode>,
    source: &'a str,
}

impl<'a> SeqAccess<'a> for Items<'a> {
    type Error = YamlError;

    fn next_element_seed<S: DeserializeSeed<'a>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, YamlError> {
        let Some(node) = self.rest.next() else { return Ok(None) };
        Reader { node, source: self.source }.read(seed).map(Some)
    }
}

struct Entries<'a> {
    rest: slice::Iter<'a, (YamlNode, YamlNode)>,
    /// The value of the last key that was read.
    current: Reader<'a>,
}

impl<'a> MapAccess<'a> for Entries<'a> {
    type Error = YamlError;

    fn next_key_seed<S: DeserializeSeed<'a>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, YamlError> {
        let Some((key, node)) = self.rest.next() else { return Ok(None) };
        self.current.node = node;
        Reader { node: key, ..self.current }.read(seed).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'a>>(&mut self, seed: S) -> Result<S::Value, YamlError> {
        self.current.read(seed)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::de::IgnoredAny;
    use serde_json::{Value, json};

    use super::*;

    type Lists = BTreeMap<String, Vec<String>>;

    #[test]
    fn a_string_gets_an_unquoted_scalar_as_it_is_written() {
        for word in ["007", "0x1F", "-0", "1.50", "1_000", "12e4567", "No"] {
            let text = format!(
                "\u{feff}# größe\r\nä: &list\n- {word}  # é\n- &word {word}\r\nb: [*word , {word} ]\nc: *list"
            );
            let lists: Lists = parse_yaml(&text).expect(word);
            for key in ["ä", "b", "c"] {
                assert_eq!(lists[key], [word, word]);
            }
        }
    }

    #[test]
    fn a_value_gets_the_inferred_types() {
        let text = "a: &a {value: 1, 2: no}\nb: {<<: *a, c: [-1, '1', 1.5, ~]}";
        let value: Value = parse_yaml(text).unwrap();
        assert_eq!(value["b"], json!({"value": 1, "2": false, "c": [-1, "1", 1.5, null]}));
        assert_eq!(parse_yaml::<Value>("# empty\n").unwrap(), Value::Null);
        assert!(parse_yaml::<Value>("a: .inf").is_err());
    }

    #[test]
    fn a_part_that_is_ignored_may_have_keys_of_any_type() {
        let text = "007: {null: a, !!int 1: b, [c]: d}";
        assert!(parse_yaml::<BTreeMap<String, IgnoredAny>>(text).unwrap().contains_key("007"));
        assert!(parse_yaml::<Value>(text).is_err());
    }

    #[test]
    fn a_boolean_may_be_quoted_and_a_list_may_be_null() {
        assert_eq!(parse_yaml::<Vec<bool>>("['True', off]").unwrap(), [true, false]);
        assert!(parse_yaml::<Lists>("a:\n").unwrap()["a"].is_empty());
    }

    #[test]
    fn an_error_has_the_position_of_the_innermost_value() {
        for (text, column) in [("a: []\nb: 5", 4), ("a:\n  [x, ~]", 7)] {
            let at = parse_yaml::<Lists>(text).unwrap_err().location().expect(text);
            assert_eq!((at.line(), at.column()), (2, column));
        }
    }
}
