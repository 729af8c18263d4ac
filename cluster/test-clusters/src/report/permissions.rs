//! The rights that users needed, beyond those that everybody has.

use std::collections::BTreeSet;

use super::model::{Action, Permission, Target};
use super::observed::UNKNOWN_USER;
use super::table::Table;

/// A right that is needed in more namespaces counts as needed in the whole cluster: such a suite makes a
/// namespace for each test.
const MAX_NAMESPACES: usize = 8;

/// For these verbs a name is the test's choice. For others, such as `bind` and `sign`, it is part of the right.
const ORDINARY_VERBS: [&str; 8] =
    ["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"];

/// The namespaces of each right, which has none itself. An empty one stands for the whole cluster.
#[derive(Default)]
pub(super) struct Permissions(Table<Action, BTreeSet<String>>);

impl Permissions {
    pub fn add(&mut self, mut right: Action) {
        // A role for the anonymous user would be one for everybody.
        if [UNKNOWN_USER, "system:anonymous"].contains(&right.user.as_str())
            || is_everybodys(&right)
        {
            return;
        }
        if ORDINARY_VERBS.contains(&right.verb.as_str()) {
            right.target.name.clear();
        }
        let namespace = std::mem::take(&mut right.target.namespace);
        let Some(namespaces) = self.0.row(right) else { return };
        namespaces.insert(namespace);
        if namespaces.len() > MAX_NAMESPACES || namespaces.contains("") {
            *namespaces = BTreeSet::from([String::new()]);
        }
    }

    pub fn list(&self) -> Vec<Permission> {
        let mut list = Vec::new();
        for (right, namespaces) in &self.0.rows {
            list.extend(namespaces.iter().map(|namespace| Permission {
                target: Target { namespace: namespace.clone(), ..right.target.clone() },
                ..right.clone()
            }));
        }
        list
    }

    pub fn refused(&self) -> u64 {
        self.0.refused
    }
}

/// True for the rights of the default roles `system:discovery` and `system:basic-user`.
fn is_everybodys(Action { target, verb, .. }: &Action) -> bool {
    let resource = target.resource.as_str();
    match (verb.as_str(), target.group.as_str()) {
        ("get", "") => {
            let exact = [
                "/api",
                "/apis",
                "/openapi",
                "/healthz",
                "/livez",
                "/readyz",
                "/version",
                "/version/",
            ];
            exact.contains(&resource)
                || ["/api/", "/apis/", "/openapi/"].iter().any(|path| resource.starts_with(path))
        }
        ("create", "authorization.k8s.io") => {
            matches!(resource, "selfsubjectaccessreviews" | "selfsubjectrulesreviews")
        }
        ("create", "authentication.k8s.io") => resource == "selfsubjectreviews",
        _ => false,
    }
}
