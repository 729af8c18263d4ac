//! Prevention of privilege escalation: users grant only what they hold, unless they have the verb
//! `escalate` on the role that they write, or `bind` on the role that they bind.

use std::collections::{BTreeMap, BTreeSet};

use base::order::CollectOrdered;
use objects::fields::{has, text};
use resources::Status;
use serde_json::Value;

use crate::intercept;
use crate::permission::coverage::{MAX_PERMISSIONS, count, uncovered};
use crate::permission::rule::{GROUP, Rule};
use crate::permission::{Authorizer, MASTERS, joined};
use crate::registry::{Registry, Scope};
use crate::request::{Attributes, Path, ResourcePath};

/// Checks a new or changed object; those of other groups pass.
pub fn check_grant(
    registry: &Registry,
    authorizer: &dyn Authorizer,
    scope: &Scope<'_>,
    object: &Value,
    old: Option<&Value>,
) -> Result<(), Status> {
    if scope.kind.row.group == GROUP && scope.kind.row.plural.ends_with("bindings") {
        // Also for a user who is not checked: the observer works out what a lesser one would need.
        intercept::note(|exchange| {
            let (plural, name) = role_of(object);
            exchange.bound_role =
                registry.cached(GROUP, plural, scope.namespace, name).ok().flatten();
        });
    }
    if scope.kind.row.group != GROUP
        || scope.identity.is_in(MASTERS)
        || old.is_some_and(|old| without_ownership(old) == without_ownership(object))
    {
        return Ok(());
    }
    let grantor = Grantor { authorizer, scope, name: text(object, "metadata.name") };
    if scope.kind.row.plural.ends_with("bindings") {
        return grantor.check_binding(registry, object);
    }
    if grantor.may("escalate", &scope.kind.row.plural, scope.name) {
        return Ok(());
    }
    grantor.holds(&Rule::of_role(object))?;
    // An aggregation can gather any rule.
    let aggregates = old.into_iter().chain([object]).any(|role| has(role, "aggregationRule"));
    if aggregates && grantor.holds(&Rule::everything()).is_err() {
        return Err(grantor.forbid("must have cluster-admin privileges to use the aggregationRule"));
    }
    Ok(())
}

/// The resource and the name of the role that a binding grants.
fn role_of(binding: &Value) -> (&'static str, &str) {
    let plural = if text(binding, "roleRef.kind") == "Role" { "roles" } else { "clusterroles" };
    (plural, text(binding, "roleRef.name"))
}

/// An object without the fields that the garbage collector changes.
fn without_ownership(object: &Value) -> Value {
    let mut object = object.clone();
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        for field in ["ownerReferences", "finalizers", "resourceVersion", "managedFields"] {
            metadata.remove(field);
        }
    }
    object
}

struct Grantor<'a> {
    authorizer: &'a dyn Authorizer,
    scope: &'a Scope<'a>,
    name: &'a str,
}

impl Grantor<'_> {
    fn check_binding(&self, registry: &Registry, binding: &Value) -> Result<(), Status> {
        let (plural, name) = role_of(binding);
        if self.may("bind", plural, name) {
            return Ok(());
        }
        let role = registry
            .cached(GROUP, plural, self.scope.namespace, name)?
            .ok_or_else(|| Status::not_found(self.scope.kind.target(name)))?;
        self.holds(&Rule::of_role(&role))
    }

    fn may(&self, verb: &str, plural: &str, name: &str) -> bool {
        let path =
            &Path::Resource(ResourcePath::new(GROUP, "*", plural, self.scope.namespace, name));
        let identity = self.scope.identity;
        self.authorizer.allows(&Attributes { identity, verb, path, uri_path: "" })
    }

    fn holds(&self, wanted: &[Rule]) -> Result<(), Status> {
        if count(wanted) > MAX_PERMISSIONS {
            return Err(self.forbid(&format!(
                "the role has more than {MAX_PERMISSIONS} combinations of verb, resource and name; \
                 split it"
            )));
        }
        let identity = self.scope.identity;
        let held = self.authorizer.rules(identity, self.scope.namespace);
        let missing = uncovered(&held.rules, wanted);
        if missing.is_empty() {
            return Ok(());
        }
        let mut cause = format!(
            "user {:?} (groups={}) is attempting to grant RBAC permissions not currently held:\n{}",
            identity.user,
            quoted(&identity.groups),
            describe(missing)
        );
        if !held.errors.is_empty() {
            cause += &format!("; resolution errors: [{}]", joined(&held.errors));
        }
        Err(self.forbid(&cause))
    }

    fn forbid(&self, cause: &str) -> Status {
        Status::forbidden(self.scope.kind.target(self.name), cause)
    }
}

/// A list as Go prints it with `%q`.
fn quoted(list: &[String]) -> String {
    let items: Vec<String> = list.iter().map(|item| format!("{item:?}")).collect();
    format!("[{}]", items.join(" "))
}

/// A sorted line for each target, with its verbs.
fn describe(missing: Vec<Rule>) -> String {
    let mut verbs: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for rule in missing {
        let lists = [
            ("APIGroups", &rule.groups),
            ("Resources", &rule.resources),
            ("NonResourceURLs", &rule.paths),
            ("ResourceNames", &rule.names),
        ];
        let lists = lists.iter().filter(|(_, list)| !list.is_empty());
        let target = lists.map(|(field, list)| format!("{field}:{}, ", quoted(list))).collect();
        verbs.entry(target).or_default().extend(rule.verbs);
    }
    let lines: BTreeSet<String> = verbs
        .iter()
        .map(|(target, verbs)| format!("{{{target}Verbs:{}}}", quoted(verbs)))
        .collect_set();
    Vec::from_iter(lines).join("\n")
}
