//! CustomResourceDefinition.
//!
//! `strategy` has defaults and preparation. The validation of a definition is in parts: `spec` for its
//! names and versions, `structure` and `keywords` for schemas, `defaults` for the default values in
//! them, `paths` for columns, scale and selectable fields, `conversion` for webhooks.

mod conversion;
mod defaults;
mod keywords;
mod paths;
mod schema;
mod spec;
mod strategy;
mod structure;
#[cfg(test)]
mod tests;
mod v1beta1;

use base::order::Order;
use serde_json::Value;

use crate::custom_resource::status::is_true;
use crate::resource::{Column, Resource};
use objects::fields::{flag, items, text};

pub fn row() -> Resource {
    let wide = Column::wide;
    Resource::row(
        "CustomResourceDefinition",
        "customresourcedefinitions",
        strategy::DefinitionStrategy,
    )
    .in_group("apiextensions.k8s.io")
    .cluster_scoped()
    .short_names(&["crd", "crds"])
    .in_category("api-extensions")
    .status()
    .with_generation()
    .updating_known_versions()
    .stored_at("/registry/apiextensions.k8s.io/customresourcedefinitions")
    .columns(vec![
        Column::object_name(),
        Column::new("Scope", "string", "Namespaced or Cluster.").at("spec.scope"),
        Column::new("Versions", "string", "Served versions.").by(|crd, _| versions(crd)),
        Column::created_at(),
        wide("Group", "string", "API group.").at("spec.group"),
        wide("Kind", "string", "Kind of the custom resource.").at("spec.names.kind"),
        wide("ShortNames", "string", "Short names.").by(|crd, _| short_names(crd)),
        wide("Established", "boolean", "True if the resource is served.")
            .by(|crd, _| is_true(crd, "Established").into()),
    ])
}

fn versions(definition: &Value) -> Value {
    let served =
        items(definition, "spec.versions").iter().filter(|version| flag(version, "served"));
    let mut names: Vec<String> = served
        .map(|version| {
            let storage = if flag(version, "storage") { "(storage)" } else { "" };
            format!("{}{storage}", text(version, "name"))
        })
        .collect();
    names.order();
    names.join(",").into()
}

fn short_names(definition: &Value) -> Value {
    let names = items(definition, "spec.names.shortNames").iter().filter_map(Value::as_str);
    names.collect::<Vec<_>>().join(",").into()
}
