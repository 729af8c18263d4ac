//! Shapes of built-in kinds for server-side apply.

use std::borrow::Cow;

use serde_json::Value;

use crate::apply::{Content, Identity, Keys, Scalar, Shape};
use objects::schema::{ListType, Presence, Schema, Type, zero};

/// Shape of the objects of a built-in definition.
pub fn builtin_shape(schema: &Schema) -> Shape<'_> {
    Shape::Object { content: schema, atomic: schema.atomic }
}

impl Content for Schema {
    fn field(&self, name: &str) -> Option<Shape<'_>> {
        let field = Schema::field(self, name)?;
        Some(shape_of(&field.kind, field.list_type))
    }

    fn others(&self) -> Option<Shape<'_>> {
        // As upstream, an object without declared fields may have any.
        self.fields.is_empty().then_some(Shape::Unknown { atomic: false })
    }

    fn default(&self, name: &str) -> Option<Cow<'_, Value>> {
        let field = Schema::field(self, name)?;
        match &field.default {
            Some(default) if default.condition.is_none() => Some(Cow::Borrowed(&default.value)),
            // OpenAPI gives the zero value as the default of fields that are always written.
            _ => (field.presence == Presence::Always).then(|| Cow::Owned(zero(&field.kind))),
        }
    }
}

/// The content of a list or map whose items have this type.
impl Content for Type {
    fn field(&self, _name: &str) -> Option<Shape<'_>> {
        None
    }

    fn others(&self) -> Option<Shape<'_>> {
        Some(shape_of(self, None))
    }

    fn default(&self, _name: &str) -> Option<Cow<'_, Value>> {
        None
    }
}

fn shape_of(kind: &Type, list_type: Option<ListType>) -> Shape<'_> {
    let is_atomic = list_type == Some(ListType::Atomic);
    match kind {
        Type::String | Type::Bytes => Shape::Scalar(Scalar::Text),
        Type::Bool => Shape::Scalar(Scalar::Boolean),
        Type::Int32 | Type::Int64 | Type::Double => Shape::Scalar(Scalar::Number),
        Type::Time | Type::MicroTime | Type::Quantity | Type::IntOrString => {
            Shape::Scalar(Scalar::Any)
        }
        Type::RawExtension => Shape::Unknown { atomic: true },
        Type::Fields
        | Type::Json
        | Type::SchemaOrArray
        | Type::SchemaOrBool
        | Type::SchemaOrStrings => Shape::Unknown { atomic: is_atomic },
        Type::Object(entry) => {
            let schema = entry.schema();
            let atomic = match list_type {
                Some(ListType::Granular) => false,
                _ => schema.atomic || is_atomic,
            };
            Shape::Object { content: schema, atomic }
        }
        Type::Map(values) => Shape::Object { content: &**values, atomic: is_atomic },
        Type::List(items) => Shape::List {
            content: &**items,
            identity: match list_type {
                Some(ListType::Set) => Identity::Value,
                Some(ListType::Map(keys)) => Identity::Keys(Keys::Joined(keys)),
                Some(ListType::Atomic | ListType::Granular) | None => Identity::None,
            },
        },
    }
}
