//! Reading of a document into a type, past its faults.
//!
//! serde stops at the first fault, so the document is read again without the field that had it, until none is left.

use std::cell::OnceCell;
use std::convert::Infallible;
use std::fmt;

use serde::de::value::StrDeserializer;
use serde::de::{DeserializeOwned, DeserializeSeed, Expected, MapAccess, SeqAccess, Visitor};
use serde::{Deserializer, forward_to_deserialize_any};
use serde_json::{Error, Value};

use crate::collector::MAX_LISTED;
use crate::{Findings, Refusals};

/// Matching of the names of fields, as by upstream's reader of the same file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LetterCase {
    /// Kubernetes' decoders.
    Exact,
    /// Go's `encoding/json`.
    Any,
}

impl Findings {
    /// Refuses each unknown or mistyped field, and returns the document without them for further checks. `None` if
    /// it cannot do without them. As in Go, a null field is an absent one.
    pub fn typed<T: DeserializeOwned>(&mut self, document: &Value, case: LetterCase) -> Option<T> {
        let mut typed = None;
        self.read_past_faults(document, case, &mut |root| {
            typed = Some(T::deserialize(root)?);
            Ok(())
        });
        typed
    }

    /// Calls `read` until it succeeds, or until nothing more can be left out.
    fn read_past_faults(
        &mut self,
        document: &Value,
        case: LetterCase,
        read: &mut dyn FnMut(&Node<'_>) -> Result<(), Error>,
    ) {
        let mut skipped: Vec<String> = Vec::new();
        while skipped.len() <= MAX_LISTED {
            let pass = Pass { case, skipped: &skipped, fault: OnceCell::new() };
            let error = match read(&Node { value: document, path: String::new(), pass: &pass }) {
                Ok(()) => return,
                Err(error) => error.to_string(),
            };
            let path = pass.fault.get().cloned().unwrap_or_default();
            let missing = error.strip_prefix("missing field `").and_then(|it| it.strip_suffix('`'));
            let is_told = missing.is_some_and(|name| {
                skipped.iter().any(|other| case.matches(other, &below(&path, name)))
            });
            if !is_told {
                self.refuse(&path, &error);
            }
            if path.is_empty() {
                break;
            }
            skipped.push(path);
        }
    }
}

/// [`Findings::typed`] for a reader that has no further checks to go on with.
pub fn read<T: DeserializeOwned>(document: &Value, case: LetterCase) -> Result<T, Refusals> {
    let mut findings = Findings::default();
    let read = findings.typed(document, case);
    findings.finish().map(|_| read.expect("only a refusal leaves nothing"))
}

impl LetterCase {
    fn matches(self, one: &str, other: &str) -> bool {
        one == other || self == Self::Any && one.eq_ignore_ascii_case(other)
    }
}

fn below(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}

/// The error of a visitor that takes no scalar.
fn invalid_type(scalar: &Value, expected: &dyn Expected) -> Error {
    struct Refusing<'a>(&'a dyn Expected);

    impl Visitor<'_> for Refusing<'_> {
        type Value = Infallible;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            Expected::fmt(self.0, f)
        }
    }

    let Err(error) = scalar.deserialize_any(Refusing(expected));
    error
}

/// One reading of the document.
struct Pass<'a> {
    case: LetterCase,
    skipped: &'a [String],
    /// Path of the innermost value that has failed.
    fault: OnceCell<String>,
}

struct Node<'a> {
    value: &'a Value,
    path: String,
    pass: &'a Pass<'a>,
}

impl<'a> Node<'a> {
    /// `fields` are the names of a struct's fields, and `None` for anything else.
    fn children(&self, fields: Option<&'static [&'static str]>) -> Children<'a> {
        let (value, pass) = (self.value, self.pass);
        let mut all: Vec<(&'a str, Self)> = Vec::new();
        for (index, value) in value.as_array().into_iter().flatten().enumerate() {
            all.push(("", Self { value, path: format!("{}[{index}]", self.path), pass }));
        }
        for (key, value) in value.as_object().into_iter().flatten() {
            let mut names = fields.unwrap_or_default().iter().copied();
            let known: Option<&'a str> = names.find(|name| pass.case.matches(name, key));
            if known.is_none() || !value.is_null() {
                let node = Self { value, path: below(&self.path, key), pass };
                all.push((known.unwrap_or(key.as_str()), node));
            }
        }
        all.retain(|(_, node)| !pass.skipped.contains(&node.path));
        Children { rest: all.into_iter(), current: None }
    }

    fn read<S: DeserializeSeed<'a>>(&self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self).map_err(|error| self.blame(error))
    }

    /// Records this node as the place of `error`, unless a node within it has failed.
    fn blame(&self, error: Error) -> Error {
        self.pass.fault.get_or_init(|| self.path.clone());
        error
    }
}

impl<'a> Deserializer<'a> for &Node<'a> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.value {
            Value::Array(_) => visitor.visit_seq(self.children(None)),
            Value::Object(_) => visitor.visit_map(self.children(None)),
            scalar => scalar.deserialize_any(visitor),
        }
    }

    fn deserialize_option<V: Visitor<'a>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.value.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'a>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_struct<V: Visitor<'a>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.value {
            Value::Object(_) => visitor.visit_map(self.children(Some(fields))),
            Value::Array(_) => visitor.visit_seq(self.children(None)),
            scalar => Err(invalid_type(scalar, &visitor)),
        }
    }

    fn deserialize_enum<V: Visitor<'a>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.value.deserialize_enum(name, variants, visitor)
    }

    forward_to_deserialize_any! {
        <W: Visitor<'a>>
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit
        unit_struct seq tuple tuple_struct map identifier ignored_any
    }
}

/// The items of a list, or the entries of an object with their names.
struct Children<'a> {
    rest: std::vec::IntoIter<(&'a str, Node<'a>)>,
    current: Option<Node<'a>>,
}

impl<'a> Children<'a> {
    /// Steps to the next child, and returns its name.
    fn advance(&mut self) -> Option<&'a str> {
        let (name, node) = self.rest.next()?;
        self.current = Some(node);
        Some(name)
    }

    fn current(&self) -> &Node<'a> {
        self.current.as_ref().expect("serde asks for a key before its value")
    }
}

impl<'a> SeqAccess<'a> for Children<'a> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'a>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        self.advance().map(|_| self.current().read(seed)).transpose()
    }
}

impl<'a> MapAccess<'a> for Children<'a> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'a>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let Some(name) = self.advance() else { return Ok(None) };
        let key = seed.deserialize(StrDeserializer::new(name));
        key.map(Some).map_err(|error| self.current().blame(error))
    }

    fn next_value_seed<S: DeserializeSeed<'a>>(&mut self, seed: S) -> Result<S::Value, Error> {
        self.current().read(seed)
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;
    use serde_json::json;

    use super::*;

    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct File {
        #[serde(default)]
        peers: Vec<Peer>,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Peer {
        port: u16,
    }

    #[test]
    fn each_fault_is_told_once_at_its_place() {
        let file = json!({"Peers": 1, "peers": [{"port": "x"}, {"port": 1, "tls": true}, {}]});
        let mut findings = Findings::default();
        let rest = findings.typed::<File>(&file, LetterCase::Exact);
        assert_eq!(rest, Some(File { peers: vec![Peer { port: 1 }] }));
        let refusals = findings.finish().expect_err("refused").to_string();
        let places = refusals.lines().skip(1).filter_map(|line| line.trim().split(':').next());
        assert_eq!(Vec::from_iter(places), ["Peers", "peers[0].port", "peers[1].tls", "peers[2]"]);
    }

    #[test]
    fn gos_reader_takes_any_case_and_null() {
        for (file, peers) in [
            (json!({"PEERS": [{"Port": 1}]}), vec![Peer { port: 1 }]),
            (json!({"Peers": null}), vec![]),
        ] {
            let mut findings = Findings::default();
            assert_eq!(findings.typed::<File>(&file, LetterCase::Any), Some(File { peers }));
            assert!(!findings.has_refusals());
        }
    }
}
