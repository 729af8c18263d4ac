//! Bindings by namespace and subject: a check looks at those of its user and groups alone.

use std::sync::Arc;

use objects::Identity;
use objects::fields::{items, text};
use serde_json::Value;
use smallvec::SmallVec;

use super::roles::{RoleId, Roles};
use crate::cache::Entry;

/// Most names, and the one grant that most subjects have, lie in the table itself: there they cost no
/// further miss in the processor's caches.
type Name = SmallVec<u8, 48>;

/// Seeded at random, and several times as quick as the standard hash for short keys.
type Map<V> = std::collections::HashMap<Name, V, foldhash::fast::RandomState>;

/// A role that one binding gives to one subject.
pub struct Grant {
    pub role: RoleId,
    /// Names the binding and the subject, so it also identifies the grant.
    pub reason: Arc<str>,
}

type Grants = Map<SmallVec<Grant, 1>>;

#[derive(Default)]
struct Subjects {
    users: Grants,
    groups: Grants,
}

#[derive(Default)]
pub struct Bindings {
    cluster: Subjects,
    namespaces: Map<Subjects>,
}

/// A grant as a binding states it.
struct Stated {
    is_group: bool,
    holder: String,
    reason: String,
}

impl Subjects {
    fn find(
        &self,
        identity: &Identity,
        accepts: &mut impl FnMut(&Grant) -> bool,
    ) -> Option<&Grant> {
        find(&self.users, &identity.user, accepts)
            .or_else(|| identity.groups.iter().find_map(|group| find(&self.groups, group, accepts)))
    }

    fn grants(&mut self, is_group: bool) -> &mut Grants {
        if is_group { &mut self.groups } else { &mut self.users }
    }
}

fn find<'g>(
    grants: &'g Grants,
    holder: &str,
    accepts: &mut impl FnMut(&Grant) -> bool,
) -> Option<&'g Grant> {
    grants.get(holder.as_bytes())?.iter().find(|grant| accepts(grant))
}

impl Bindings {
    /// The first grant to a user that `accepts`: of the cluster-wide ones, then of those in the namespace.
    pub fn find(
        &self,
        identity: &Identity,
        namespace: &str,
        mut accepts: impl FnMut(&Grant) -> bool,
    ) -> Option<&Grant> {
        let cluster_wide = self.cluster.find(identity, &mut accepts);
        cluster_wide
            .or_else(|| self.namespaces.get(namespace.as_bytes())?.find(identity, &mut accepts))
    }

    pub fn insert(&mut self, entry: &Entry, roles: &mut Roles) {
        let Some((role, grants)) = read(entry) else { return };
        for Stated { is_group, holder, reason } in grants {
            let grant = Grant { role: roles.hold(&role), reason: reason.into() };
            let grants = self.scope(entry.namespace()).grants(is_group);
            grants.entry(holder.as_bytes().into()).or_default().push(grant);
        }
    }

    pub fn remove(&mut self, entry: &Entry, roles: &mut Roles) {
        let Some((_, grants)) = read(entry) else { return };
        let subjects = self.scope(entry.namespace());
        for Stated { is_group, holder, reason } in grants {
            let grants = subjects.grants(is_group);
            let Some(held) = grants.get_mut(holder.as_bytes()) else { continue };
            if let Some(at) = held.iter().position(|grant| *grant.reason == reason) {
                roles.release(held.remove(at).role);
            }
            if held.is_empty() {
                grants.remove(holder.as_bytes());
            }
        }
        if subjects.users.is_empty() && subjects.groups.is_empty() {
            self.namespaces.remove(entry.namespace().as_bytes());
        }
    }

    fn scope(&mut self, namespace: &str) -> &mut Subjects {
        match namespace {
            "" => &mut self.cluster,
            _ => self.namespaces.entry(namespace.as_bytes().into()).or_default(),
        }
    }
}

/// The key of a binding's role, and its grants.
fn read(entry: &Entry) -> Option<(String, Vec<Stated>)> {
    let binding = entry.resident_object()?;
    let (namespace, name) = (entry.namespace(), entry.name());
    let (kind, role) = (text(&binding, "roleRef.kind"), text(&binding, "roleRef.name"));
    let source = match namespace {
        "" => format!("ClusterRoleBinding {name:?}"),
        _ => format!("RoleBinding {:?}", format!("{name}/{namespace}")),
    };
    let grants = items(&binding, "subjects").iter().filter_map(|subject| {
        let (holder, shown) = names(subject, namespace)?;
        let holder_kind = text(subject, "kind");
        let reason =
            format!("RBAC: allowed by {source} of {kind} {role:?} to {holder_kind} {shown:?}");
        Some(Stated { is_group: holder_kind == "Group", holder, reason })
    });
    // Validation refuses such a name. In another writer's object it must not reach a foreign namespace's Role.
    let key = match kind {
        "ClusterRole" if role.contains('/') => return None,
        "ClusterRole" => role.to_owned(),
        _ => format!("{namespace}/{role}"),
    };
    Some((key, grants.collect()))
}

/// A subject's name as a user or group, and its name in a reason.
fn names(subject: &Value, namespace: &str) -> Option<(String, String)> {
    let name = text(subject, "name");
    match text(subject, "kind") {
        "User" | "Group" => Some((name.to_owned(), name.to_owned())),
        "ServiceAccount" => {
            let namespaces = [text(subject, "namespace"), namespace];
            let namespace = namespaces.into_iter().find(|name| !name.is_empty())?;
            Some((
                format!("system:serviceaccount:{namespace}:{name}"),
                format!("{name}/{namespace}"),
            ))
        }
        _ => None,
    }
}
