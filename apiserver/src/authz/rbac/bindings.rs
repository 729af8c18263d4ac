//! Bindings by namespace and subject: a check looks at those of its user and groups alone.

use std::collections::HashMap;
use std::sync::Arc;

use api::Identity;
use api::resource::fields::{items, text};
use bytes::Bytes;
use serde_json::Value;

use crate::cache::{Entry, Indexed, ResourceCache};

/// A role that one binding gives to one subject.
pub struct Grant {
    binding: Bytes,
    pub is_cluster_role: bool,
    /// The role's key in its cache.
    pub role: String,
    pub reason: Arc<str>,
}

type Grants = HashMap<String, Vec<Grant>>;

#[derive(Default)]
struct Subjects {
    users: Grants,
    groups: Grants,
}

/// ClusterRoleBindings are in the empty namespace.
#[derive(Default)]
pub struct Bindings(HashMap<Box<str>, Subjects>);

impl Bindings {
    pub fn of(&self, identity: &Identity, namespace: &str) -> impl Iterator<Item = &Grant> {
        self.0.get(namespace).into_iter().flat_map(|subjects| {
            let groups = identity.groups.iter().filter_map(|group| subjects.groups.get(group));
            subjects.users.get(&identity.user).into_iter().chain(groups).flatten()
        })
    }
}

impl Subjects {
    /// The map for a subject's kind, its key there, and its name in a reason.
    fn place(&mut self, subject: &Value, namespace: &str) -> Option<(&mut Grants, String, String)> {
        let name = text(subject, "name");
        match text(subject, "kind") {
            "User" => Some((&mut self.users, name.to_owned(), name.to_owned())),
            "Group" => Some((&mut self.groups, name.to_owned(), name.to_owned())),
            "ServiceAccount" => {
                let namespaces = [text(subject, "namespace"), namespace];
                let namespace = namespaces.into_iter().find(|name| !name.is_empty())?;
                let user = format!("system:serviceaccount:{namespace}:{name}");
                Some((&mut self.users, user, format!("{name}/{namespace}")))
            }
            _ => None,
        }
    }
}

impl Indexed for Bindings {
    fn insert(&mut self, cache: &ResourceCache, key: &Bytes, entry: &Arc<Entry>) {
        let Some(binding) = entry.object() else { return };
        let (namespace, name) = (&entry.indexed.namespace, &entry.indexed.name);
        let name =
            if namespace.is_empty() { name.to_string() } else { format!("{name}/{namespace}") };
        let (kind, role) = (text(&binding, "roleRef.kind"), text(&binding, "roleRef.name"));
        let source = format!("RBAC: allowed by {} {name:?} of {kind} {role:?}", cache.row.kind);
        let is_cluster_role = kind == "ClusterRole";
        let subjects = self.0.entry(namespace.clone()).or_default();
        for subject in items(&binding, "subjects") {
            let Some((grants, holder, shown)) = subjects.place(subject, namespace) else {
                continue;
            };
            grants.entry(holder).or_default().push(Grant {
                binding: key.clone(),
                is_cluster_role,
                role: if is_cluster_role { role.to_owned() } else { format!("{namespace}/{role}") },
                reason: format!("{source} to {} {shown:?}", text(subject, "kind")).into(),
            });
        }
    }

    fn remove(&mut self, _: &ResourceCache, key: &Bytes, entry: &Entry) {
        let namespace = &entry.indexed.namespace;
        let (Some(binding), Some(subjects)) = (entry.object(), self.0.get_mut(namespace)) else {
            return;
        };
        for subject in items(&binding, "subjects") {
            let Some((grants, holder, _)) = subjects.place(subject, namespace) else { continue };
            let mut left = grants.remove(&holder).unwrap_or_default();
            left.retain(|grant| grant.binding != key);
            if !left.is_empty() {
                grants.insert(holder, left);
            }
        }
        if subjects.users.is_empty() && subjects.groups.is_empty() {
            self.0.remove(namespace);
        }
    }
}
