//! Shapes of custom resources for server-side apply.

use std::borrow::Cow;

use serde_json::Value;

use super::types::{Additional, ListType, Schema, Type};
use crate::apply::{Content, Identity, Keys, Scalar, Shape};
use objects::schema::definition;

const METADATA: &str = "apimachinery.pkg.apis.meta.v1.ObjectMeta";

impl Schema {
    pub fn shape(&self) -> Shape<'_> {
        let object = Shape::Object { content: self, atomic: self.atomic };
        match self.kind {
            Type::Object => object,
            Type::Any if self.is_resource() || !self.properties.is_empty() => object,
            Type::Any | Type::IntOrString => Shape::Unknown { atomic: self.atomic },
            Type::String => Shape::Scalar(Scalar::Text),
            Type::Integer | Type::Number => Shape::Scalar(Scalar::Number),
            Type::Boolean => Shape::Scalar(Scalar::Boolean),
            Type::Array => Shape::List {
                content: self,
                identity: match &self.list {
                    ListType::Atomic => Identity::None,
                    ListType::Set => Identity::Value,
                    ListType::Map(keys) => Identity::Keys(Keys::List(keys)),
                },
            },
        }
    }

    fn is_resource(&self) -> bool {
        self.is_root || self.embedded
    }
}

impl Content for Schema {
    fn field(&self, name: &str) -> Option<Shape<'_>> {
        match name {
            "apiVersion" | "kind" if self.is_resource() => Some(Shape::Scalar(Scalar::Text)),
            "metadata" if self.is_resource() => {
                definition(METADATA).map(crate::apply::builtin_shape)
            }
            name => self.property(name).map(|property| property.shape()),
        }
    }

    fn others(&self) -> Option<Shape<'_>> {
        let is_open = match (&self.items, &self.additional) {
            (Some(inner), _) | (None, Additional::Values(inner)) => return Some(inner.shape()),
            (None, Additional::Any) => true,
            (None, Additional::Refused) => false,
            (None, Additional::Undefined) => {
                self.applies_unknown || self.properties.is_empty() && !self.is_resource()
            }
        };
        is_open.then_some(Shape::Unknown { atomic: false })
    }

    fn default(&self, name: &str) -> Option<Cow<'_, Value>> {
        self.property(name)?.default.as_deref().map(Cow::Borrowed)
    }
}
