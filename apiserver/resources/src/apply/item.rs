//! Identity of list items: the path element that names an item of a set or of an associative list.

use std::borrow::Cow;

use serde_json::Value;

use super::element::{Element, Literal};
use super::shape::{Content, Identity, Keys, Shape, items};
use objects::validation::quote;

/// An item that nothing identifies, with upstream's text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Unidentified {
    #[error("associative list with keys may not have a null element")]
    NullItem,
    #[error("associative list with keys may not have non-map elements")]
    NotAnObject,
    #[error(
        "associative list with keys has an element that omits all key fields [{0}] (and doesn't have default values for any key fields)"
    )]
    NoKeys(String),
    #[error("associative list without keys has an element that's a map type")]
    ObjectInSet,
    #[error("not supported: associative list with lists as elements")]
    ListInSet,
    #[error("associative list without keys has an element that's an explicit null")]
    NullInSet,
    #[error("invalid indexing of non-associative list")]
    Atomic,
}

/// The element of `item` in a list with this content.
pub(super) fn identify<'a>(
    content: &'a dyn Content,
    identity: Identity<'a>,
    item: &'a Value,
) -> Result<Element<'a>, Unidentified> {
    match identity {
        Identity::None => Err(Unidentified::Atomic),
        Identity::Keys(keys) => by_keys(content, keys, item),
        Identity::Value => match item {
            Value::Object(_) => Err(Unidentified::ObjectInSet),
            Value::Array(_) => Err(Unidentified::ListInSet),
            Value::Null => Err(Unidentified::NullInSet),
            _ => Ok(Element::Value(Literal(Cow::Borrowed(item)))),
        },
    }
}

fn by_keys<'a>(
    content: &'a dyn Content,
    keys: Keys<'a>,
    item: &'a Value,
) -> Result<Element<'a>, Unidentified> {
    let members = match item {
        Value::Object(members) => members,
        Value::Null => return Err(Unidentified::NullItem),
        _ => return Err(Unidentified::NotAnObject),
    };
    let fields = match items(content) {
        Shape::Object { content, .. } => Some(content),
        Shape::Scalar(_) | Shape::List { .. } | Shape::Unknown { .. } => None,
    };
    let value = |name: &str| match members.get(name) {
        Some(value) => Some(Cow::Borrowed(value)),
        None => fields?.default(name),
    };
    let found: Vec<_> =
        keys.iter().filter_map(|name| Some((Cow::Borrowed(name), value(name)?))).collect();
    if found.is_empty() {
        let names: Vec<String> = keys.iter().map(quote).collect();
        return Err(Unidentified::NoKeys(names.join(" ")));
    }
    Ok(Element::of_keys(found))
}
