//! `FieldsV1`: the JSON form of field sets.
//!
//! An object with a key for each element, and below it what follows in the path:
//! `{"f:data":{".":{},"f:a":{}}}` is `.data` and `.data.a`. The dot stands for the field itself where
//! others are below it.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, IgnoredAny, MapAccess, Visitor};
use serde::ser::{Serialize, SerializeMap, Serializer};

use super::element::Element;
use super::set::{Node, Set};

/// The fields below a key, and whether the key's own field is in the set.
#[derive(Debug)]
pub(super) struct Branch<'a> {
    pub fields: Set<'a>,
    owned: bool,
}

impl<'a> From<Set<'a>> for Branch<'a> {
    fn from(fields: Set<'a>) -> Self {
        Self { fields, owned: false }
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Branch<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(BranchVisitor)
    }
}

#[derive(serde::Deserialize)]
struct Key<'a>(#[serde(borrow)] Cow<'a, str>);

struct BranchVisitor;

impl<'de> Visitor<'de> for BranchVisitor {
    type Value = Branch<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a field set")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(Branch { fields: Set::default(), owned: true })
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Self::Value, A::Error> {
        let mut nodes = Vec::new();
        let mut owned = false;
        while let Some(Key(key)) = access.next_key()? {
            if key == "." {
                owned = true;
                access.next_value::<IgnoredAny>()?;
                continue;
            }
            match Element::parse(key).map_err(A::Error::custom)? {
                Some(element) => {
                    let branch: Branch<'de> = access.next_value()?;
                    nodes.push(Node::new(element, branch.owned, branch.fields));
                }
                None => {
                    access.next_value::<IgnoredAny>()?;
                }
            }
        }
        let fields = Set::of(nodes);
        Ok(Branch { owned: owned || fields.is_empty(), fields })
    }
}

impl Serialize for Branch<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Tree { fields: &self.fields, with_itself: false }.serialize(serializer)
    }
}

struct Tree<'s, 'a> {
    fields: &'s Set<'a>,
    /// True if the field that has these below it is in the set as well.
    with_itself: bool,
}

impl Serialize for Tree<'_, '_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        if self.with_itself {
            map.serialize_entry(".", &Nothing {})?;
        }
        let mut key = String::new();
        for node in self.fields.nodes() {
            key.clear();
            node.element.write(&mut key);
            let with_itself = node.owned && !node.below.is_empty();
            map.serialize_entry(&key, &Tree { fields: &node.below, with_itself })?;
        }
        map.end()
    }
}

/// `{}`
#[derive(serde::Serialize)]
struct Nothing {}
