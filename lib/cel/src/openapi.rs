//! Schemas from OpenAPI: those of custom resource definitions, as JSON.

use serde_json::{Map, Value as Json};

use crate::schema::{Field, MAX_REQUEST, Order, Schema};

/// Greatest length of a name.
const MAX_NAME: u64 = 253;

impl Schema {
    /// The schema for expressions about values of `schema`; `None` if they cannot be seen, because it
    /// has no type. For a whole resource (`resource`, and where the schema says so) the fields
    /// apiVersion, kind, metadata.name and metadata.generateName are there in any case, and no other
    /// metadata.
    pub fn from_openapi(schema: &Json, resource: bool) -> Option<Self> {
        let schema = schema.as_object()?;
        let read = read(schema, resource || flag(schema, "x-kubernetes-embedded-resource"))?;
        Some(if flag(schema, "nullable") { read.nullable() } else { read })
    }
}

fn flag(schema: &Map<String, Json>, name: &str) -> bool {
    schema.get(name).and_then(Json::as_bool).unwrap_or(false)
}

/// A limit; a negative one is 0.
fn limit(schema: &Map<String, Json>, name: &str) -> Option<u64> {
    schema.get(name)?.as_i64().map(|limit| u64::try_from(limit).unwrap_or(0))
}

fn read(schema: &Map<String, Json>, resource: bool) -> Option<Schema> {
    // Up to four bytes a character.
    let length = limit(schema, "maxLength").map(|limit| limit.saturating_mul(4));
    if flag(schema, "x-kubernetes-int-or-string") {
        return Some(Schema::any_up_to(length.unwrap_or(MAX_REQUEST - 2)));
    }
    let text = |name| schema.get(name).and_then(Json::as_str).unwrap_or_default();
    match text("type") {
        "array" => {
            let items = Schema::from_openapi(schema.get("items")?, false)?;
            Some(Schema::list(items, order(schema), limit(schema, "maxItems")))
        }
        "object" => object(schema, resource),
        "string" => Some(match text("format") {
            "byte" => Schema::bytes_up_to(limit(schema, "maxLength").unwrap_or(MAX_REQUEST - 2)),
            "duration" => Schema::duration(),
            "date" => Schema::date(),
            "date-time" => Schema::date_time(),
            _ => Schema::string_up_to(length.unwrap_or_else(|| longest(schema))),
        }),
        "boolean" => Some(Schema::bool()),
        "number" => Some(Schema::double()),
        "integer" => Some(Schema::int()),
        _ => None,
    }
}

/// The longest value of an enumeration; without one, what a request can hold.
fn longest(schema: &Map<String, Json>) -> u64 {
    let values = schema.get("enum").and_then(Json::as_array).filter(|values| !values.is_empty());
    let length = |value: &Json| value.as_str().map_or(0, str::len) as u64;
    values.map_or(MAX_REQUEST - 2, |values| values.iter().map(length).max().unwrap_or(0))
}

fn order(schema: &Map<String, Json>) -> Order {
    match schema.get("x-kubernetes-list-type").and_then(Json::as_str) {
        Some("set") => Order::Set,
        Some("map") => {
            let keys = schema.get("x-kubernetes-list-map-keys").and_then(Json::as_array);
            let keys = keys.into_iter().flatten().filter_map(Json::as_str);
            Order::Keys(keys.map(str::to_owned).collect())
        }
        _ => Order::Atomic,
    }
}

fn object(schema: &Map<String, Json>, resource: bool) -> Option<Schema> {
    if let Some(values @ Json::Object(_)) = schema.get("additionalProperties") {
        let values = Schema::from_openapi(values, false)?;
        return Some(Schema::map(values, limit(schema, "maxProperties")));
    }
    let none = Map::new();
    let properties = schema.get("properties").and_then(Json::as_object).unwrap_or(&none);
    let required = schema.get("required").and_then(Json::as_array);
    let is_required = |name: &str| required.is_some_and(|names| names.iter().any(|n| n == name));
    let mut fields = Vec::new();
    for (name, property) in properties {
        if resource && matches!(name.as_str(), "apiVersion" | "kind" | "metadata") {
            continue;
        }
        let Some(schema) = Schema::from_openapi(property, false) else { continue };
        let field = Field::new(name, schema);
        let counts = is_required(name) && property.get("default").is_none();
        fields.push(if counts { field.required() } else { field });
    }
    if resource {
        fields.push(Field::new("apiVersion", Schema::string()));
        fields.push(Field::new("kind", Schema::string()));
        fields.push(Field::new("metadata", metadata(properties.get("metadata"))));
    }
    Some(Schema::object(fields))
}

fn metadata(schema: Option<&Json>) -> Schema {
    let name = |name: &str, most: u64| {
        let own = schema.and_then(|schema| schema["properties"][name]["maxLength"].as_u64());
        Field::new(name, Schema::string_up_to(4 * own.unwrap_or(most).min(most)))
    };
    Schema::object(vec![name("name", MAX_NAME), name("generateName", MAX_NAME - 1)])
}
