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
    own_roles: Table<(String, Target), ()>,
    /// Roles that were created during the run, and so may have other names in the next.
    made_roles: Table<Target, ()>,
    /// For a right `bind`, the rights in its role. None of them has a namespace.
    bound: Table<Action, BTreeSet<Action>>,
}

impl Permissions {
    pub fn next(&self) -> Self {
        Self {
            rights: Table::default(),
            made_namespaces: self.made_namespaces.clone(),
            made_roles: self.made_roles.clone(),
            own_roles: self.own_roles.clone(),
            bound: Table::default(),
        }
    }

    pub fn note(&mut self, user: &str, Change { kind, object, .. }: &Change) {
        if object.is("", "namespaces") && *kind == ChangeKind::Created {
            self.made_namespaces.row(object.name.clone());
        } else if object.is(RBAC, "roles") || object.is(RBAC, "clusterroles") {
            self.own_roles.row((user.to_owned(), object.clone()));
            if *kind == ChangeKind::Created {
                self.made_roles.row(object.clone());
            }
        }
    }

    fn binds_own_role(&self, right: &Action) -> bool {
        right.verb == "bind"
            && self.own_roles.rows.contains_key(&(right.user.clone(), role_of(right)))
    }

    /// Adds what a binding needs: the right `bind`, or else all the rights `in_role`.
    pub fn add_binding(&mut self, bind: Action, in_role: &[Action]) {
        if self.made_roles.rows.contains_key(&role_of(&bind)) {
            // These are no more than `bind`, with which the user could give them to itself.
            in_role.iter().for_each(|right| self.add(right.clone()));
            return;
        }
        if let Some(known) = self.bound.row(in_namespace(&bind, "")) {
            known.extend(in_role.iter().map(|right| in_namespace(right, "")));
        }
        self.add(bind);
    }

    /// True for a `bind` of a role whose rights are all `held` anyway.
    fn is_needless(&self, bind: &Permission, held: &BTreeSet<Permission>) -> bool {
        let is_held = |right: &Action| {
            let mut for_any_name = right.clone();
            for_any_name.target.name.clear();
            is_everybodys(right)
                || [right, &for_any_name].into_iter().any(|right| {
                    held.contains(right)
                        || held.contains(&in_namespace(right, &bind.target.namespace))
                })
        };
        self.bound
            .rows
            .get(&in_namespace(bind, ""))
            .is_some_and(|in_role| in_role.iter().all(is_held))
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
        let mut list: Vec<Permission> = Vec::new();
        let everywhere = BTreeSet::from([String::new()]);
        for (right, namespaces) in &self.rights.rows {
            // A controller may watch a namespace before the test makes it.
            let is_made =
                namespaces.iter().any(|name| self.made_namespaces.rows.contains_key(name));
            let namespaces = if is_made { &everywhere } else { namespaces };
            list.extend(namespaces.iter().map(|namespace| in_namespace(right, namespace)));
        }
        let held = list.iter().filter(|right| right.verb != "bind").cloned().collect();
        list.retain(|right| !self.is_needless(right, &held));
        list
    }

    pub fn refused(&self) -> u64 {
        self.rights.refused
    }
}

fn in_namespace(right: &Action, namespace: &str) -> Action {
    let mut right = right.clone();
    right.target.namespace = namespace.to_owned();
    right
}

/// The role that a right `bind` names. The right's namespace is that of the binding.
fn role_of(bind: &Action) -> Target {
    if bind.target.resource == "roles" {
        bind.target.clone()
    } else {
        in_namespace(bind, "").target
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
