//! Schemas of built-in kinds, by which the expressions of policies are checked. They refer to the
//! table of schemas, and read as much of it as an expression names.

use objects::schema::{self as table, ListType, Type};

use crate::schema::{Field, MAX_REQUEST, Order, Schema};

impl Schema {
    /// The schema of a kind; `None` if it is not built in. Policies are evaluated with
    /// [`Schema::any`], because an object can be of other kinds too.
    pub fn of_kind(group: &str, version: &str, kind: &str) -> Option<Self> {
        let definition = table::lookup(group, version, kind)?;
        // Upstream puts digits of the time behind the kind.
        Some(object(definition, Some(&format!("{kind}0"))))
    }
}

fn object(definition: &'static table::Schema, name: Option<&str>) -> Schema {
    let field = |field: &table::Field| Field::new(field.name, value(&field.kind, field.list_type));
    Schema::lazy_object(name, move || definition.fields.iter().map(field).collect())
}

fn value(kind: &Type, list_type: Option<ListType>) -> Schema {
    match kind {
        Type::String => Schema::string(),
        Type::Bytes => Schema::bytes_up_to(MAX_REQUEST),
        Type::Bool => Schema::bool(),
        Type::Int32 | Type::Int64 => Schema::int(),
        Type::Double => Schema::double(),
        Type::Time | Type::MicroTime => Schema::date_time(),
        Type::Object(entry) => object(entry.schema(), None),
        Type::List(items) => Schema::list(value(items, None), order(list_type), Some(MAX_REQUEST)),
        Type::Map(values) => Schema::map(value(values, None), Some(MAX_REQUEST)),
        Type::Quantity
        | Type::IntOrString
        | Type::RawExtension
        | Type::Fields
        | Type::Json
        | Type::SchemaOrArray
        | Type::SchemaOrBool
        | Type::SchemaOrStrings => Schema::any(),
    }
}

fn order(list_type: Option<ListType>) -> Order {
    match list_type {
        Some(ListType::Set) => Order::Set,
        Some(keys @ ListType::Map(_)) => Order::Keys(keys.map_keys().map(str::to_owned).collect()),
        _ => Order::Atomic,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::environment::Environment;

    #[test]
    fn expressions_are_checked_against_a_kind() {
        let environment = |kind| {
            let schema = Schema::of_kind("apps", "v1", kind).expect("a built-in kind");
            Environment::stored().variable("object", schema)
        };
        for expression in [
            "object.spec.replicas <= 5",
            "object.spec.template.spec.containers.all(c, c.resources.limits['cpu'] == '1')",
            "object.metadata.labels['app'] == object.metadata.name",
            "object.metadata.creationTimestamp < timestamp('2030-01-01T00:00:00Z')",
        ] {
            environment("Deployment").compile(expression).unwrap_or_else(|error| panic!("{error}"));
        }
        let refused = |kind, expression| {
            environment(kind).compile(expression).expect_err(expression).to_string()
        };
        assert_eq!(
            refused("Deployment", "object.spec.replicas == \"5\""),
            "ERROR: <input>:1:22: found no matching overload for '_==_' applied to '(int, string)'\n \
             | object.spec.replicas == \"5\"\n | .....................^"
        );
        assert_eq!(
            refused("DaemonSet", "object.spec.replicas > 1"),
            "ERROR: <input>:1:12: undefined field 'replicas'\n | object.spec.replicas > 1\n | \
             ...........^"
        );
    }

    #[test]
    fn a_kind_that_contains_itself_has_a_schema() {
        let schema = Schema::of_kind("apiextensions.k8s.io", "v1", "CustomResourceDefinition");
        let environment = Environment::new().variable("object", schema.expect("a built-in kind"));
        let property = ".properties['a']".repeat(9);
        let text = format!("object.spec.versions[0].schema.openAPIV3Schema{property}.type == 'x'");
        assert!(environment.compile(&text).is_ok());
    }
}
