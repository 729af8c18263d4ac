//! The compiled rules of a schema.

use cel::Environment;
use objects::fields::{items, map, text};
use serde_json::Value;

use super::rule::Rule;

pub const KEYWORD: &str = "x-kubernetes-validations";

/// The rules at one position of a schema and below it.
pub struct Rules {
    pub(super) own: Vec<Rule>,
    /// The schema's `type`.
    pub(super) type_name: String,
    /// Bytes of the shortest value. `None` without own rules, or if expressions cannot see the value.
    pub(super) least_size: Option<u64>,
    pub(super) properties: Vec<(String, Rules)>,
    /// Of the values of a map.
    pub(super) values: Option<Box<Rules>>,
    pub(super) items: Option<Box<Rules>>,
    /// Fields that identify an item; none unless the list is a map.
    pub(super) keys: Vec<String>,
}

impl Rules {
    /// Compiles the rules of a resource's schema; `None` if it has none.
    pub fn compile(schema: &Value, environment: &Environment) -> Option<Self> {
        let kind = schema.get(KEYWORD).and_then(|_| cel::Schema::from_openapi(schema, true));
        Self::at(schema, kind.as_ref(), environment)
    }

    /// `known` is the type of the value if a rule further up has needed it already.
    fn at(schema: &Value, known: Option<&cel::Schema>, environment: &Environment) -> Option<Self> {
        let sources = items(schema, KEYWORD);
        let read = || sources.first().and_then(|_| cel::Schema::from_openapi(schema, false));
        let kind = known.cloned().or_else(read);
        let inner = |field| Self::at(schema.get(field)?, None, environment).map(Box::new);
        let (values, elements) = (inner("additionalProperties"), inner("items"));
        let mut properties = Vec::new();
        for (name, property) in map(schema, "properties").into_iter().flatten() {
            let known = kind.as_ref().and_then(|kind| kind.field(name));
            let rules = Self::at(property, known, environment);
            properties.extend(rules.map(|rules| (name.clone(), rules)));
        }
        if sources.is_empty() && properties.is_empty() && values.is_none() && elements.is_none() {
            return None;
        }
        let least_size = sources.first().and(kind.as_ref()).map(cel::Schema::least_size);
        let kind = kind.unwrap_or_else(cel::Schema::any);
        let keys = items(schema, "x-kubernetes-list-map-keys").iter().filter_map(Value::as_str);
        Some(Self {
            own: sources
                .iter()
                .map(|rule| Rule::compile(rule, schema, &kind, environment))
                .collect(),
            type_name: text(schema, "type").to_owned(),
            least_size,
            properties,
            values,
            items: elements,
            keys: keys.map(str::to_owned).collect(),
        })
    }
}
