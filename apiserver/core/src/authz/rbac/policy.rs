//! All roles and bindings as one index of their four caches, so that a check takes one lock.

use std::sync::Arc;

use bytes::Bytes;
use objects::Identity;

use super::bindings::Bindings;
use super::compiled::CompiledRole;
use super::roles::Roles;
use crate::cache::{Entry, Indexed, ResourceCache};

#[derive(Default)]
pub struct Policy {
    bindings: Bindings,
    roles: Roles,
}

impl Policy {
    /// The reason of the first grant to a user whose role `accepts`; else the roles that are missing.
    pub fn find(
        &self,
        identity: &Identity,
        namespace: &str,
        mut accepts: impl FnMut(&CompiledRole) -> bool,
    ) -> Result<Arc<str>, Vec<String>> {
        let mut errors = Vec::new();
        let found =
            self.bindings.find(identity, namespace, |grant| match self.roles.get(grant.role) {
                Some(role) => accepts(role),
                None => {
                    errors.push(self.roles.missing(grant.role));
                    false
                }
            });
        found.map(|grant| grant.reason.clone()).ok_or(errors)
    }
}

fn has_bindings(cache: &ResourceCache) -> bool {
    cache.row.kind.ends_with("Binding")
}

impl Indexed for Policy {
    fn insert(&mut self, cache: &ResourceCache, key: &Bytes, entry: &Arc<Entry>) {
        if has_bindings(cache) {
            self.bindings.insert(entry, &mut self.roles);
        } else {
            self.roles.set(&String::from_utf8_lossy(key), Some(entry.clone()));
        }
    }

    fn remove(&mut self, cache: &ResourceCache, key: &Bytes, entry: &Entry) {
        if has_bindings(cache) {
            self.bindings.remove(entry, &mut self.roles);
        } else {
            self.roles.set(&String::from_utf8_lossy(key), None);
        }
    }
}

#[cfg(test)]
mod tests {
    use objects::object::{IndexedMetadata, encode};
    use serde_json::{Value, json};

    use super::*;

    fn entry(object: &Value) -> Arc<Entry> {
        let value = Bytes::from(encode(object));
        Arc::new(Entry::new(value.clone(), 1, &IndexedMetadata::read(&value).unwrap(), &[]))
    }

    fn role(verb: &str) -> Option<Arc<Entry>> {
        Some(entry(&json!({"metadata": {"name": "r"}, "rules": [{"verbs": [verb]}]})))
    }

    /// Its subject is named twice.
    fn binding(name: &str, kind: &str, role: &str) -> Arc<Entry> {
        let subject = json!({"kind": "User", "name": "u"});
        entry(&json!({"metadata": {"name": name, "namespace": "n"},
            "roleRef": {"kind": kind, "name": role}, "subjects": [subject, subject]}))
    }

    /// The verbs of the user's roles in a namespace, and the number of grants without a role.
    fn verbs(policy: &Policy, namespace: &str) -> (String, usize) {
        let mut verbs = Vec::new();
        let found = policy.find(&Identity::new("u", &[]), namespace, |role| {
            verbs.extend(role.rules().flat_map(|rule| rule.verbs));
            false
        });
        verbs.dedup();
        (verbs.join(" "), found.unwrap_err().len())
    }

    #[test]
    fn a_binding_follows_its_role_and_never_gets_another() {
        let (mut policy, bound) = (Policy::default(), binding("b", "Role", "r"));
        policy.bindings.insert(&bound, &mut policy.roles);
        for (key, entry, wanted) in [
            ("r", role("cluster"), ("", 2)),
            ("n/r", role("get"), ("get", 0)),
            ("n/r", role("list"), ("list", 0)),
            ("n/r", None, ("", 2)),
            ("other/r", role("other"), ("", 2)),
        ] {
            policy.roles.set(key, entry);
            assert_eq!(verbs(&policy, "n"), (wanted.0.to_owned(), wanted.1), "after {key}");
            assert_eq!(verbs(&policy, "other"), (String::new(), 0));
        }
        policy.bindings.insert(&binding("c", "ClusterRole", "other/r"), &mut policy.roles);
        policy.bindings.remove(&bound, &mut policy.roles);
        assert_eq!(verbs(&policy, "n"), (String::new(), 0));
        assert_eq!(policy.roles.len(), 2, "only roles that exist are left");
    }

    #[test]
    fn removing_a_binding_leaves_the_others() {
        let mut policy = Policy::default();
        policy.roles.set("r", role("get"));
        let bindings = ["a", "b"].map(|name| binding(name, "ClusterRole", "r"));
        bindings.iter().for_each(|binding| policy.bindings.insert(binding, &mut policy.roles));
        policy.bindings.remove(&bindings[0], &mut policy.roles);
        let reason = policy.find(&Identity::new("u", &[]), "n", |_| true).unwrap();
        assert_eq!(
            &*reason,
            r#"RBAC: allowed by RoleBinding "b/n" of ClusterRole "r" to User "u""#
        );
    }
}
