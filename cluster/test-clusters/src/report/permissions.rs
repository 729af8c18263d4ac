//! The rights that users needed, beyond those that everybody has.

use std::collections::BTreeSet;

use super::model::{Action, Change, ChangeKind, Permission, Target};
use super::observed::UNKNOWN_USER;
use super::role::GROUP as RBAC;
use super::table::Table;

/// A right that is needed in more namespaces counts as needed in the whole cluster: such a suite makes a
/// namespace for each test.
const MAX_NAMESPACES: usize = 8;

/// For these verbs a name is the test's choice. For others, such as `bind` and `sign`, it is part of the right.
const ORDINARY_VERBS: [&str; 8] =
    ["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"];

#[derive(Default)]
pub(super) struct Permissions {
    /// The namespaces of each right, which has none itself. An empty one stands for the whole cluster.
    rights: Table<Action, BTreeSet<String>>,
    /// The next run does not have these when its roles are applied.
    made_namespaces: Table<String, ()>,
    /// Roles with their authors, who hold the rights in them, and so may bind them.
    made_roles: Table<(String, Target), ()>,
}

impl Permissions {
    pub fn next(&self) -> Self {
        Self {
            rights: Table::default(),
            made_namespaces: self.made_namespaces.clone(),
            made_roles: self.made_roles.clone(),
        }
    }

    pub fn note(&mut self, user: &str, Change { kind, object, .. }: &Change) {
        if object.is("", "namespaces") && *kind == ChangeKind::Created {
            self.made_namespaces.row(object.name.clone());
        } else if object.is(RBAC, "roles") || object.is(RBAC, "clusterroles") {
            self.made_roles.row((user.to_owned(), object.clone()));
        }
    }

    fn binds_own_role(&self, Action { user, target, verb }: &Action) -> bool {
        let namespace =
            if target.resource == "roles" { target.namespace.clone() } else { String::new() };
        verb == "bind"
            && self
                .made_roles
                .rows
                .contains_key(&(user.clone(), Target { namespace, ..target.clone() }))
    }

    pub fn add(&mut self, mut right: Action) {
        // A role for the anonymous user would be one for everybody.
        if [UNKNOWN_USER, "system:anonymous"].contains(&right.user.as_str())
            || is_everybodys(&right)
            || self.binds_own_role(&right)
        {
            return;
        }
        if ORDINARY_VERBS.contains(&right.verb.as_str()) {
            right.target.name.clear();
        }
        let namespace = std::mem::take(&mut right.target.namespace);
        let Some(namespaces) = self.rights.row(right) else { return };
        namespaces.insert(namespace);
        if namespaces.len() > MAX_NAMESPACES || namespaces.contains("") {
            *namespaces = BTreeSet::from([String::new()]);
        }
    }

    pub fn list(&self) -> Vec<Permission> {
        let mut list = Vec::new();
        let everywhere = BTreeSet::from([String::new()]);
        for (right, namespaces) in &self.rights.rows {
            // A controller may watch a namespace before the test makes it.
            let is_made =
                namespaces.iter().any(|name| self.made_namespaces.rows.contains_key(name));
            let namespaces = if is_made { &everywhere } else { namespaces };
            list.extend(namespaces.iter().map(|namespace| Permission {
                target: Target { namespace: namespace.clone(), ..right.target.clone() },
                ..right.clone()
            }));
        }
        list
    }

    pub fn refused(&self) -> u64 {
        self.rights.refused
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
