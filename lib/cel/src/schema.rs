//! Schemas: what the JSON of a variable means.
//!
//! A schema gives an expression the types of fields, the way to read them (a text may be a time), and
//! the greatest sizes, from which costs are estimated. Fields of objects can be given by a function
//! that runs when an expression first asks for one, so that a schema that lives elsewhere, or
//! contains itself, is not copied.

use std::fmt;
use std::sync::{Arc, OnceLock};

use base::order::Order as _;

use crate::escape;
use crate::types::{Library, Object, Type};

/// Greatest size of a request; bounds what has no limit of its own.
pub const MAX_REQUEST: u64 = 3 * 1024 * 1024;

#[derive(Clone)]
pub struct Schema {
    node: Arc<Node>,
    /// Outside the shared node, so that each use of a schema decides for itself.
    nullable: bool,
}

struct Node {
    shape: Shape,
    /// Greatest number of characters, bytes, items or entries.
    max: u64,
}

/// The semantics of comparing and concatenating lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Order {
    Atomic,
    /// Without order or duplicates.
    Set,
    /// Without order; items are the same if these fields are.
    Keys(Vec<String>),
}

pub(crate) enum Shape {
    /// A value that has the type which its JSON shows.
    Any,
    Bool,
    Int,
    Double,
    String,
    /// Base64 in JSON.
    Bytes,
    Date,
    DateTime,
    Duration,
    Library(Library),
    List(Schema, Order),
    Map(Schema),
    Object(Fields),
    /// An object that takes any field.
    Open(Option<Arc<str>>),
}

pub(crate) struct Fields {
    /// A name for the type; else it is named by its place.
    name: Option<Arc<str>>,
    resolve: Box<dyn Fn() -> Vec<Field> + Send + Sync>,
    /// Sorted by name.
    resolved: OnceLock<Vec<Field>>,
}

#[derive(Clone)]
pub struct Field {
    /// As in JSON, not escaped.
    pub name: Box<str>,
    pub schema: Schema,
    /// Required, and without a default: it counts for the least size of the object.
    pub required: bool,
}

impl Field {
    pub fn new(name: &str, schema: Schema) -> Self {
        Self { name: name.into(), schema, required: false }
    }

    pub fn required(self) -> Self {
        Self { required: true, ..self }
    }
}

impl Schema {
    fn new(shape: Shape, max: u64) -> Self {
        Self { node: Arc::new(Node { shape, max }), nullable: false }
    }

    /// Any JSON, as admission policies see objects.
    pub fn any() -> Self {
        Self::new(Shape::Any, MAX_REQUEST - 2)
    }

    /// An integer or a text of so many characters.
    pub fn any_up_to(max: u64) -> Self {
        Self::new(Shape::Any, max)
    }

    pub fn bool() -> Self {
        Self::new(Shape::Bool, 0)
    }

    pub fn int() -> Self {
        Self::new(Shape::Int, 0)
    }

    pub fn double() -> Self {
        Self::new(Shape::Double, 0)
    }

    pub fn string() -> Self {
        Self::string_up_to(MAX_REQUEST - 2)
    }

    pub fn string_up_to(max: u64) -> Self {
        Self::new(Shape::String, max)
    }

    pub fn bytes_up_to(max: u64) -> Self {
        Self::new(Shape::Bytes, max)
    }

    pub fn date() -> Self {
        Self::new(Shape::Date, 12)
    }

    pub fn date_time() -> Self {
        Self::new(Shape::DateTime, 32)
    }

    pub fn duration() -> Self {
        Self::new(Shape::Duration, 32)
    }

    pub fn library(library: Library) -> Self {
        Self::new(Shape::Library(library), 0)
    }

    /// Without `max`, as many items as a request can hold.
    pub fn list(items: Schema, order: Order, max: Option<u64>) -> Self {
        let max = max.unwrap_or_else(|| (MAX_REQUEST - 2) / (items.least_size() + 1));
        Self::new(Shape::List(items, order), max)
    }

    /// Keys are texts. Without `max`, as many entries as a request can hold.
    pub fn map(values: Schema, max: Option<u64>) -> Self {
        let max = max.unwrap_or_else(|| (MAX_REQUEST - 2) / (values.least_size() + 6));
        Self::new(Shape::Map(values), max)
    }

    pub fn object(fields: Vec<Field>) -> Self {
        Self::lazy_object(None, move || fields.clone())
    }

    /// An object whose type has this name wherever it is used.
    pub fn named_object(name: &str, fields: Vec<Field>) -> Self {
        Self::lazy_object(Some(name), move || fields.clone())
    }

    /// An object whose fields are asked for when an expression first uses one.
    pub fn lazy_object(
        name: Option<&str>,
        resolve: impl Fn() -> Vec<Field> + Send + Sync + 'static,
    ) -> Self {
        let fields = Fields {
            name: name.map(Arc::from),
            resolve: Box::new(resolve),
            resolved: OnceLock::new(),
        };
        Self::new(Shape::Object(fields), 0)
    }

    /// An object that takes any field; with a name, expressions can make one: `Name{field: 1}`.
    pub fn open_object(name: Option<&str>) -> Self {
        Self::new(Shape::Open(name.map(Arc::from)), 0)
    }

    /// Also allows null. Clones of the schema are not affected.
    pub fn nullable(self) -> Self {
        Self { nullable: true, ..self }
    }

    pub(crate) fn shape(&self) -> &Shape {
        &self.node.shape
    }

    pub(crate) fn is_nullable(&self) -> bool {
        self.nullable
    }

    /// Greatest number of characters, bytes, items or entries; 0 for numbers and the like.
    pub fn max(&self) -> u64 {
        self.node.max
    }

    /// Bytes of the shortest JSON.
    pub fn least_size(&self) -> u64 {
        match self.shape() {
            Shape::Any | Shape::Int | Shape::Double => 1,
            Shape::Bool => 4,
            Shape::String | Shape::Bytes | Shape::List(..) | Shape::Map(_) | Shape::Open(_) => 2,
            Shape::Duration => 3,
            Shape::Library(_) => 8,
            Shape::Date => 12,
            Shape::DateTime => 21,
            Shape::Object(fields) => {
                let required = fields.all().iter().filter(|field| field.required);
                2 + required
                    .map(|field| field.name.len() as u64 + field.schema.least_size() + 4)
                    .sum::<u64>()
            }
        }
    }

    /// A field by its name in JSON.
    pub fn field(&self, name: &str) -> Option<&Schema> {
        let Shape::Object(fields) = self.shape() else { return None };
        let all = fields.all();
        let index = all.binary_search_by(|field| field.name.as_ref().cmp(name)).ok()?;
        Some(&all[index].schema)
    }

    /// A field by its identifier. Reserved words are found in both spellings.
    pub(crate) fn member(&self, identifier: &str) -> Option<&Schema> {
        let name = escape::unescape(identifier)?;
        let schema = self.field(&name)?;
        let known = escape::is_keyword(identifier)
            || escape::escape(&name).is_some_and(|escaped| escaped == identifier);
        known.then_some(schema)
    }

    /// The type of values; objects without a name get that of their place.
    pub(crate) fn type_at(&self, place: &str) -> Type {
        match self.shape() {
            Shape::Any => Type::Dyn,
            Shape::Bool => Type::Bool,
            Shape::Int => Type::Int,
            Shape::Double => Type::Double,
            Shape::String => Type::String,
            Shape::Bytes => Type::Bytes,
            Shape::Date | Shape::DateTime => Type::Timestamp,
            Shape::Duration => Type::Duration,
            Shape::Library(library) => Type::Library(*library),
            Shape::List(items, _) => Type::list(items.type_at(&format!("{place}.@idx"))),
            Shape::Map(values) => {
                Type::map(Type::String, values.type_at(&format!("{place}.@elem")))
            }
            Shape::Object(Fields { name, .. }) | Shape::Open(name) => {
                let name = name.clone().unwrap_or_else(|| place.into());
                Type::Object(Object { name, schema: self.clone() })
            }
        }
    }
}

impl Fields {
    fn all(&self) -> &[Field] {
        self.resolved.get_or_init(|| {
            let mut fields = (self.resolve)();
            fields.order_by(|a, b| a.name.cmp(&b.name));
            fields
        })
    }
}

impl Object {
    /// The type of a field; `None` if it is not declared.
    pub(crate) fn field(&self, identifier: &str) -> Option<Type> {
        if let Shape::Open(_) = self.schema.shape() {
            return Some(Type::Dyn);
        }
        let field = self.schema.member(identifier)?;
        Some(field.type_at(&format!("{}.{identifier}", self.name)))
    }
}

impl fmt::Debug for Schema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The fields stay unresolved.
        write!(f, "{}", self.type_at("object"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_schema_becomes_nullable_for_one_use() {
        let shared = Schema::string();
        assert!(shared.clone().nullable().is_nullable());
        assert!(!shared.is_nullable());
    }
}
