//! Aggregated APIs among this server's own, in the form of aggregated discovery.

use std::cmp::Reverse;

use apiserver_core::api_service::{Remote, Remotes};
use base::order::Order;
use objects::fields::{flag, items, number, text};
use resources::custom_resource::definition::priority;
use resources::resource::apiregistration::{GROUP, api_service};
use serde_json::{Value, json};

/// Priority of the group of APIServices, which has none itself: it stays first.
const FIRST: i64 = i64::MAX;

/// Adds the versions of `remotes` to `groups`, and orders both by the priorities of their APIServices.
pub(super) fn merge(groups: &mut Vec<Value>, remotes: &Remotes) {
    if remotes.is_empty() {
        return;
    }
    let priorities = |group: &str, version: &Value| {
        let version = text(version, "version");
        if let Some(remote) = remotes.get(&format!("{version}.{group}")) {
            return (remote.group_priority, remote.version_priority);
        }
        let local = api_service::local(group, version);
        let of_group =
            if group == GROUP { FIRST } else { number(&local, "spec.groupPriorityMinimum") };
        (of_group, number(&local, "spec.versionPriority"))
    };
    for remote in remotes.values() {
        let known = groups.iter().position(|group| text(group, "metadata.name") == remote.group);
        let group = known.map_or_else(|| json!({}), |position| groups.remove(position));
        let mut versions = items(&group, "versions").to_vec();
        versions.retain(|version| version["version"] != remote.version);
        versions.push(version(remote));
        versions.order_by_key(|version| {
            Reverse((priorities(&remote.group, version).1, priority(text(version, "version"))))
        });
        groups.push(json!({"metadata": {"name": remote.group}, "versions": versions}));
    }
    groups.order_by_key(|group| {
        let name = text(group, "metadata.name");
        let highest =
            items(group, "versions").iter().map(|version| priorities(name, version).0).max();
        (Reverse(highest), name.to_owned())
    });
}

fn version(remote: &Remote) -> Value {
    let Some(offer) = &remote.offer else {
        return json!({"version": remote.version, "freshness": "Stale"});
    };
    let mut resources = serde_json::Map::new();
    for listed in items(&offer.discovery, "resources") {
        let name = text(listed, "name");
        let (plural, subresource) = name.split_once('/').unwrap_or((name, ""));
        let scope = if flag(listed, "namespaced") { "Namespaced" } else { "Cluster" };
        // Metrics servers list subresources whose parents they do not have.
        let resource = resources.entry(plural).or_insert_with(|| {
            json!({"resource": plural, "scope": scope, "singularResource": "", "verbs": [],
                "responseKind": {"group": "", "version": "", "kind": ""}})
        });
        describe(resource, subresource, listed, remote);
    }
    let resources: Vec<Value> = resources.into_values().collect();
    json!({"version": remote.version, "resources": resources, "freshness": "Current"})
}

/// Adds an `APIResource`. Only texts are taken: a wrong type would spoil discovery of all groups.
fn describe(resource: &mut Value, subresource: &str, listed: &Value, remote: &Remote) {
    let texts = |field| items(listed, field).iter().filter_map(Value::as_str).collect::<Value>();
    let (group, version) = match text(listed, "version") {
        "" => (&*remote.group, &*remote.version),
        version => (text(listed, "group"), version),
    };
    let kind = json!({"group": group, "version": version, "kind": text(listed, "kind")});
    if !subresource.is_empty() {
        let entry =
            json!({"subresource": subresource, "responseKind": kind, "verbs": texts("verbs")});
        match &mut resource["subresources"] {
            Value::Array(known) => known.push(entry),
            none => *none = json!([entry]),
        }
        return;
    }
    resource["responseKind"] = kind;
    resource["singularResource"] = text(listed, "singularName").into();
    for field in ["verbs", "shortNames", "categories"] {
        if !items(listed, field).is_empty() {
            resource[field] = texts(field);
        }
    }
}
