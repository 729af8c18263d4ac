//! Aggregated discovery: all groups of `/api` or `/apis` in one document (`apidiscovery.k8s.io`).

use base::order::Order;
use resources::resource::{Resource, Subresource};
use serde_json::{Map, Value, json};

use super::Versions;
use super::legacy::verb_names;

/// One group with the names of its versions, in order of preference. The core group's name is empty.
pub(super) fn outline(name: &str, versions: &Versions<'_>) -> Value {
    let mut metadata = Map::new();
    if !name.is_empty() {
        metadata.insert("name".into(), name.into());
    }
    let versions: Value = versions.iter().map(|(version, _)| json!({"version": version})).collect();
    json!({"metadata": metadata, "versions": versions})
}

/// The same with the resources of each version.
pub(super) fn group(name: &str, versions: &Versions<'_>) -> Value {
    let mut group = outline(name, versions);
    for (at, (_, resources)) in versions.iter().enumerate() {
        let mut sorted = resources.clone();
        sorted.order_by(|a, b| a.plural.cmp(&b.plural));
        let version = &mut group["versions"][at];
        version["resources"] = sorted.into_iter().map(resource_discovery).collect();
        version["freshness"] = "Current".into();
    }
    group
}

pub(super) fn group_discovery_list(version: &str, items: Vec<Value>) -> Value {
    let mut list = json!({
        "kind": "APIGroupDiscoveryList",
        "apiVersion": format!("apidiscovery.k8s.io/{version}"),
        "metadata": {},
    });
    // `json!` would copy them.
    list["items"] = items.into();
    list
}

fn resource_discovery(resource: &Resource) -> Value {
    let mut entry = json!({
        "resource": resource.plural,
        "responseKind": {
            "group": resource.group, "version": resource.version, "kind": resource.kind},
        "scope": if resource.namespaced { "Namespaced" } else { "Cluster" },
        "singularResource": resource.singular,
        "verbs": verb_names(&resource.verbs),
    });
    if !resource.short_names.is_empty() {
        entry["shortNames"] = json!(resource.short_names);
    }
    if !resource.categories.is_empty() {
        entry["categories"] = json!(resource.categories);
    }
    if !resource.subresources.is_empty() {
        let mut sorted = resource.all_subresources();
        sorted.order_by(|a, b| a.name.cmp(&b.name));
        entry["subresources"] =
            sorted.iter().map(|subresource| subresource_discovery(resource, subresource)).collect();
    }
    entry
}

fn subresource_discovery(resource: &Resource, subresource: &Subresource) -> Value {
    let (group, version, kind) = match &subresource.response_kind {
        Some((group, version, kind)) => (group, version, kind),
        None => (&resource.group, &resource.version, &resource.kind),
    };
    json!({
        "subresource": subresource.name,
        "responseKind": {"group": group, "version": version, "kind": kind},
        "verbs": verb_names(&subresource.verbs),
    })
}
