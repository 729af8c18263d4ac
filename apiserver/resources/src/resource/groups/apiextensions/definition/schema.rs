//! Validation of one schema of a definition, and warnings about it.

use base::order::Order;
use serde_json::{Map, Value};

use super::{defaults, keywords, structure};
use crate::custom_resource::Schema;
use crate::custom_resource::schema::Type;
use crate::custom_resource::validation::format;
use objects::fields::{at, flag, items, map, text};
use objects::validation::FieldError;

/// Keywords at the root that would be lost for `/status`, which has the schema of the status only.
const NOT_BESIDE_STATUS: [&str; 10] = [
    "additionalProperties",
    "allOf",
    "anyOf",
    "default",
    "enum",
    "maxProperties",
    "minProperties",
    "not",
    "oneOf",
    "x-kubernetes-embedded-resource",
];

const AT_ROOT: &str = "Description Type Format Title Maximum ExclusiveMaximum Minimum ExclusiveMinimum \
                       MaxLength MinLength Pattern MaxItems MinItems UniqueItems MultipleOf Required Items \
                       Properties ExternalDocs Example XPreserveUnknownFields XValidations";

pub(super) fn validate(schema: &Value, has_status: bool, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if has_status && NOT_BESIDE_STATUS.iter().any(|keyword| at(schema, keyword).is_some()) {
        let detail = format!(
            "only [{AT_ROOT}] fields are allowed at the root of the schema if the status subresource is \
             enabled"
        );
        errors.push(FieldError::invalid(path, schema.clone(), detail));
    }
    if flag(schema, "nullable") {
        let detail = "nullable cannot be true at the root";
        errors.push(FieldError::forbidden(format!("{path}.nullable"), detail));
    }
    // What is not supported at all is told by the keywords; the structure says nothing then.
    let unsupported = structure::unsupported(schema);
    if unsupported.is_none() {
        let faults = structure::check(schema, path);
        if faults.is_empty() {
            errors.extend(defaults::check(&Schema::read(schema), path));
        }
        errors.extend(faults);
    }
    errors.extend(keywords::check(schema, path));
    if errors.is_empty() {
        errors.extend(unsupported.map(|fault| FieldError::invalid(path, "", fault)));
    }
    errors
}

/// Warnings about formats that are not checked and sets of what is no scalar.
pub(super) fn warnings(definition: &Value) -> Vec<String> {
    let (mut formats, mut sets) = (Vec::new(), Vec::new());
    for version in items(definition, "spec.versions") {
        let Some(schema) = version.pointer("/schema/openAPIV3Schema") else { continue };
        visit(schema, &mut |schema| {
            let format = text(schema, "format");
            if !format.is_empty() && !is_checked(text(schema, "type"), format) {
                formats.push(format!("unrecognized format \"{format}\""));
            }
            let kind = text(schema, "items.type");
            if text(schema, "x-kubernetes-list-type") == "set" && matches!(kind, "object" | "array")
            {
                sets.push(format!(
                    "x-kubernetes-list-type: set for items of type \"{kind}\" is not supported by \
                     server-side apply or CEL validation rules"
                ));
            }
        });
    }
    sets.order();
    formats.extend(sets);
    formats.dedup();
    formats
}

fn is_checked(kind: &str, name: &str) -> bool {
    let kind = match kind {
        "" | "string" => Type::String,
        "integer" => Type::Integer,
        "number" => Type::Number,
        _ => return false,
    };
    format::known(kind, name).is_some()
}

/// Calls `look` with a schema and all schemas in it.
fn visit(schema: &Value, look: &mut impl FnMut(&Value)) {
    look(schema);
    for field in ["items", "not", "additionalProperties"] {
        if let Some(inner) = schema.get(field).filter(|inner| inner.is_object()) {
            visit(inner, look);
        }
    }
    for field in ["allOf", "anyOf", "oneOf"] {
        items(schema, field).iter().for_each(|inner| visit(inner, look));
    }
    let properties = map(schema, "properties").into_iter().flat_map(Map::values);
    properties.for_each(|property| visit(property, look));
}
