//! Structure of values, as far as server-side apply depends on it.
//!
//! A schema gives the [`Shape`] of an object and, by [`Content`], the shapes of what is in it. The
//! schema table has it for built-in kinds (`schema::Schema::shape`).

use std::borrow::Cow;

use serde_json::Value;

/// Structure of a value, and how ownership divides it.
#[derive(Clone, Copy)]
pub enum Shape<'s> {
    Scalar(Scalar),
    /// Each field has its own owners; with `atomic`, the object is owned as a whole.
    Object {
        content: &'s dyn Content,
        atomic: bool,
    },
    List {
        content: &'s dyn Content,
        identity: Identity<'s>,
    },
    /// A value without a schema: an object is owned field by field, anything else as a whole. With
    /// `atomic`, an object is owned as a whole too.
    Unknown {
        atomic: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scalar {
    Number,
    Text,
    Boolean,
    /// Any of them: quantities, times, numbers that may be texts.
    Any,
}

/// The identity of a list's items.
#[derive(Clone, Copy)]
pub enum Identity<'s> {
    /// Nothing: the list is owned as a whole (`x-kubernetes-list-type: atomic`, and the default).
    None,
    /// The value (`set`).
    Value,
    /// These fields (`map`).
    Keys(Keys<'s>),
}

/// Names of the fields that identify an item.
#[derive(Clone, Copy)]
pub enum Keys<'s> {
    /// Separated by commas.
    Joined(&'s str),
    List(&'s [Box<str>]),
}

impl<'s> Keys<'s> {
    pub fn iter(self) -> impl Iterator<Item = &'s str> {
        let (joined, list) = match self {
            Keys::Joined(names) => (names, &[][..]),
            Keys::List(names) => ("", names),
        };
        let joined = joined.split(',').filter(|name| !name.is_empty());
        joined.chain(list.iter().map(|name| &**name))
    }
}

/// Shapes of what an object or a list has in it.
pub trait Content: Sync {
    /// A field that the schema declares by name.
    fn field(&self, name: &str) -> Option<Shape<'_>>;

    /// The other fields of an object, or the items of a list. `None` if an object has no others.
    fn others(&self) -> Option<Shape<'_>>;

    /// Default of a declared field: list items are identified by it where they lack a key.
    fn default(&self, name: &str) -> Option<Cow<'_, Value>>;
}

/// Content of objects without a schema.
pub(super) struct Anything;

impl Content for Anything {
    fn field(&self, _name: &str) -> Option<Shape<'_>> {
        None
    }

    fn others(&self) -> Option<Shape<'_>> {
        Some(Shape::Unknown { atomic: false })
    }

    fn default(&self, _name: &str) -> Option<Cow<'_, Value>> {
        None
    }
}

/// The traversal of a value, given its shape.
#[derive(Clone, Copy)]
pub(super) enum Form<'s> {
    /// Owned as a whole.
    Leaf,
    Object(&'s dyn Content),
    List(&'s dyn Content, Identity<'s>),
}

impl<'s> Shape<'s> {
    /// The form of `value`. Only an unknown structure depends on it; null fits any form.
    pub(super) fn form(self, value: Option<&Value>) -> Form<'s> {
        match self {
            Shape::Scalar(_)
            | Shape::Object { atomic: true, .. }
            | Shape::Unknown { atomic: true }
            | Shape::List { identity: Identity::None, .. } => Form::Leaf,
            Shape::Object { content, atomic: false } => Form::Object(content),
            Shape::List { content, identity } => Form::List(content, identity),
            Shape::Unknown { atomic: false } => match value {
                None | Some(Value::Null | Value::Object(_)) => Form::Object(&Anything),
                Some(_) => Form::Leaf,
            },
        }
    }
}

impl Form<'_> {
    pub(super) fn is_leaf(&self) -> bool {
        matches!(self, Form::Leaf)
    }
}

/// Shape of the member `name`, declared or not. What no schema allows is owned as a whole.
pub(super) fn member<'s>(content: &'s dyn Content, name: &str) -> Shape<'s> {
    let found = content.field(name).or_else(|| content.others());
    found.unwrap_or(Shape::Unknown { atomic: true })
}

/// Shape of a list's items.
pub(super) fn items<'s>(content: &'s dyn Content) -> Shape<'s> {
    content.others().unwrap_or(Shape::Unknown { atomic: true })
}
