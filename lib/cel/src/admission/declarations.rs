//! Variables of admission expressions, with their types.

use crate::{Environment, Field, Library, Order, Schema, Type};

pub(super) fn with_request(environment: Environment, object: &Schema) -> Environment {
    environment
        .variable("object", object.clone())
        .variable("oldObject", object.clone())
        .variable("request", request())
        .variable("namespaceObject", namespace().nullable())
}

pub(super) fn with_authorizer(environment: Environment) -> Environment {
    environment
        .variable("authorizer", Schema::library(Library::Authorizer))
        .variable("authorizer.requestResource", Schema::library(Library::ResourceCheck))
}

/// The type that other expressions see of a policy's variable.
pub(super) fn schema_of(kind: &Type) -> Schema {
    match kind {
        Type::Bool => Schema::bool(),
        Type::Int => Schema::int(),
        Type::Double => Schema::double(),
        Type::String => Schema::string(),
        Type::Timestamp => Schema::date_time(),
        Type::Duration => Schema::duration(),
        Type::List(items) => list(schema_of(items)),
        Type::Map(keys, values) if **keys == Type::String => Schema::map(schema_of(values), None),
        _ => Schema::any(),
    }
}

fn list(items: Schema) -> Schema {
    Schema::list(items, Order::Atomic, None)
}

fn object(name: &str, texts: &[&str], others: &[(&str, &Schema)]) -> Schema {
    let texts = texts.iter().map(|name| Field::new(name, Schema::string()));
    let others = others.iter().map(|(name, schema)| Field::new(name, (*schema).clone()));
    Schema::named_object(&format!("kubernetes.{name}"), texts.chain(others).collect())
}

fn request() -> Schema {
    let kind = object("GroupVersionKind", &["group", "version", "kind"], &[]);
    let resource = object("GroupVersionResource", &["group", "version", "resource"], &[]);
    let texts = list(Schema::string());
    let extra = Schema::map(texts.clone(), None);
    let user = object("UserInfo", &["username", "uid"], &[("groups", &texts), ("extra", &extra)]);
    object(
        "AdmissionRequest",
        &["subResource", "requestSubResource", "name", "namespace", "operation"],
        &[
            ("kind", &kind),
            ("resource", &resource),
            ("requestKind", &kind),
            ("requestResource", &resource),
            ("userInfo", &user),
            ("dryRun", &Schema::bool()),
            ("options", &Schema::any()),
        ],
    )
}

fn namespace() -> Schema {
    let (texts, time) = (list(Schema::string()), Schema::date_time());
    let entries = Schema::map(Schema::string(), None);
    let metadata = object(
        "NamespaceMetadata",
        &["name", "generateName", "namespace", "uid", "resourceVersion"],
        &[
            ("labels", &entries),
            ("annotations", &entries),
            ("creationTimestamp", &time),
            ("deletionTimestamp", &time),
            ("deletionGracePeriodSeconds", &Schema::int()),
            ("generation", &Schema::int()),
            ("finalizers", &texts),
        ],
    );
    let spec = object("NamespaceSpec", &[], &[("finalizers", &texts)]);
    let condition = object(
        "NamespaceCondition",
        &["type", "status", "reason", "message"],
        &[("lastTransitionTime", &time)],
    );
    let status = object("NamespaceStatus", &["phase"], &[("conditions", &list(condition))]);
    object("Namespace", &[], &[("metadata", &metadata), ("spec", &spec), ("status", &status)])
}
