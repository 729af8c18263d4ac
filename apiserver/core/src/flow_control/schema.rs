//! FlowSchemas, and the requests that they match.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use bytes::Bytes;
use http::HeaderValue;
use objects::Identity;
use objects::fields::{items, number, text};
use serde_json::Value;

use crate::cache::{Entry, Indexed, ResourceCache};
use crate::request::{Attributes, Path, ResourcePath};

pub struct Schema {
    pub name: Box<str>,
    pub uid: HeaderValue,
    pub level: Arc<str>,
    precedence: i64,
    spec: Value,
    pub dispatched: AtomicU64,
    /// By `Rejection`.
    pub rejected: [AtomicU64; 3],
}

/// In the order in which they are tried.
#[derive(Default)]
pub struct Schemas(pub Vec<Arc<Schema>>);

pub fn uid_of(entry: &Entry) -> HeaderValue {
    let object = entry.resident_object().unwrap_or_default();
    text(&object, "metadata.uid").parse().unwrap_or(HeaderValue::from_static(""))
}

impl Indexed for Schemas {
    fn insert(&mut self, _: &ResourceCache, _: &Bytes, entry: &Arc<Entry>) {
        let Some(mut schema) = entry.resident_object() else { return };
        let spec = schema["spec"].take();
        let new = Schema {
            name: entry.name().into(),
            uid: uid_of(entry),
            level: text(&spec, "priorityLevelConfiguration.name").into(),
            precedence: number(&spec, "matchingPrecedence"),
            spec,
            dispatched: AtomicU64::default(),
            rejected: Default::default(),
        };
        let at =
            self.0.partition_point(|old| (old.precedence, &old.name) < (new.precedence, &new.name));
        self.0.insert(at, Arc::new(new));
    }

    fn remove(&mut self, _: &ResourceCache, _: &Bytes, entry: &Entry) {
        self.0.retain(|schema| &*schema.name != entry.name());
    }
}

impl Schema {
    pub fn matches(&self, request: &Attributes<'_>) -> bool {
        matches(&self.spec, request)
    }

    /// The hash of the request's flow.
    pub fn flow(&self, request: &Attributes<'_>) -> u64 {
        let distinguisher = match (text(&self.spec, "distinguisherMethod.type"), request.path) {
            ("ByUser", _) => &request.identity.user,
            ("ByNamespace", Path::Resource(path)) => &path.namespace,
            _ => "",
        };
        let mut hasher = DefaultHasher::new();
        (&self.name, distinguisher).hash(&mut hasher);
        hasher.finish()
    }
}

fn matches(spec: &Value, request: &Attributes<'_>) -> bool {
    let list = if *request.path == Path::Other { "nonResourceRules" } else { "resourceRules" };
    let is_for_user = |rule: &&Value| {
        items(rule, "subjects").iter().any(|subject| is_subject(subject, request.identity))
    };
    items(spec, "rules").iter().filter(is_for_user).flat_map(|rule| items(rule, list)).any(|rule| {
        lists(rule, "verbs", &|verb| verb == request.verb)
            && match request.path {
                Path::Resource(path) => has_resource(rule, path),
                Path::Other => {
                    lists(rule, "nonResourceURLs", &|start| is_below(start, request.uri_path))
                }
            }
    })
}

fn lists(rule: &Value, field: &str, is_it: &dyn Fn(&str) -> bool) -> bool {
    items(rule, field).iter().filter_map(Value::as_str).any(|item| item == "*" || is_it(item))
}

/// Unlike in RBAC, `/readyz` includes `/readyz/etcd`.
fn is_below(pattern: &str, path: &str) -> bool {
    let rest = path.strip_prefix(pattern.trim_end_matches(['*', '/']));
    pattern == path || rest.is_some_and(|rest| rest.starts_with('/'))
}

fn has_resource(rule: &Value, path: &ResourcePath) -> bool {
    let resource = (&*path.plural, &*path.subresource);
    lists(rule, "apiGroups", &|group| group == path.group)
        && lists(rule, "resources", &|name| name.split_once('/').unwrap_or((name, "")) == resource)
        && match &*path.namespace {
            "" => rule["clusterScope"] == true,
            namespace => lists(rule, "namespaces", &|name| name == namespace),
        }
}

fn is_subject(subject: &Value, identity: &Identity) -> bool {
    let names =
        |kind: &str, name: &str| subject[kind]["name"] == name || subject[kind]["name"] == "*";
    match subject["kind"].as_str() {
        Some("User") => names("user", &identity.user),
        Some("Group") => subject["group"]["name"]
            .as_str()
            .is_some_and(|name| name == "*" || identity.is_in(name)),
        _ => {
            let account = identity.user.strip_prefix("system:serviceaccount:");
            account.and_then(|account| account.split_once(':')).is_some_and(|(namespace, name)| {
                subject["serviceAccount"]["namespace"] == namespace && names("serviceAccount", name)
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flow_control::suggested;

    #[test]
    fn the_suggested_schemas_sort_requests() {
        let jane = Identity::new("jane", &["system:authenticated"]);
        let lease = "/apis/coordination.k8s.io/v1/namespaces/a/leases/b";
        for (identity, uri_path, name) in [
            (&jane, "/readyz/etcd", "probes"),
            (&jane, "/readyzz", "global-default"),
            (&Identity::node("n"), "/api/v1/nodes/n/status", "system-node-high"),
            (&Identity::node("n"), "/api/v1/nodes/n/proxy", "system-nodes"),
            (&Identity::controller("c"), lease, "system-leader-election"),
            (
                &Identity::controller("c"),
                "/apis/coordination.k8s.io/v1/leases",
                "kube-system-service-accounts",
            ),
            (&Identity::service_account("a", "c"), lease, "service-accounts"),
        ] {
            let request =
                Attributes { identity, verb: "get", path: &Path::parse(uri_path), uri_path };
            let found =
                suggested().into_iter().find(|(_, schema)| matches(&schema["spec"], &request));
            assert_eq!(found.unwrap().1["metadata"]["name"], name, "{uri_path}");
        }
    }
}
