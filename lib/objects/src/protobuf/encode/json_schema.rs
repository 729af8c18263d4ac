//! Encoder of values that are a JSON schema or something else, in custom resource definitions.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use super::message::{Encoder, Members, Slot};
use crate::schema::{Type, json_schema};

/// `JSONSchemaPropsOrArray {schema = 1, repeated jSONSchemas = 2}`,
/// `JSONSchemaPropsOrBool {allows = 1, schema = 2}` or
/// `JSONSchemaPropsOrStringArray {schema = 1, repeated property = 2}`.
pub(super) struct JsonSchemaOr<'a>(pub(super) Slot<'a>);

impl<'de> Visitor<'de> for JsonSchemaOr<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.kind.go_name())
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<(), E> {
        let Type::SchemaOrBool = self.0.kind else {
            return Err(E::invalid_type(serde::de::Unexpected::Bool(value), &self));
        };
        let Slot { number, encoder, .. } = self.0;
        let message = encoder.out.open(number);
        encoder.out.number(1, u64::from(value));
        encoder.out.close(message);
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, members: A) -> Result<(), A::Error> {
        let Slot { number, kind, encoder, .. } = self.0;
        let message = encoder.out.open(number);
        let inner = match kind {
            Type::SchemaOrBool => {
                // A schema allows what matches it.
                encoder.out.number(1, 1);
                encoder.out.open(2)
            }
            _ => encoder.out.open(1),
        };
        Members { schema: json_schema(), encoder: &mut *encoder }.visit_map(members)?;
        encoder.out.close(inner);
        encoder.out.close(message);
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let Slot { number, kind, encoder, .. } = self.0;
        let message = encoder.out.open(number);
        for index in 0.. {
            let item = match kind {
                Type::SchemaOrArray => items.next_element_seed(Schema(&mut *encoder)),
                _ => items.next_element_seed(Slot {
                    kind: &Type::String,
                    number: 2,
                    in_list: true,
                    encoder: &mut *encoder,
                }),
            };
            if item.inspect_err(|_| encoder.fault(&format!("[{index}]")))?.is_none() {
                break;
            }
        }
        encoder.out.close(message);
        Ok(())
    }
}

/// A schema in a list of them: field 2.
struct Schema<'a>(&'a mut Encoder);

impl<'de> DeserializeSeed<'de> for Schema<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        let message = self.0.out.open(2);
        Members { schema: json_schema(), encoder: &mut *self.0 }.deserialize(json)?;
        self.0.out.close(message);
        Ok(())
    }
}
