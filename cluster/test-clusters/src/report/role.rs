//! The smallest roles for the rights that users needed, with their bindings, as manifests.

use std::collections::{BTreeMap, BTreeSet};

use base::order::CollectOrdered;
use serde::Serialize;
use serde_json::{Value, json};

use super::model::{Permission, Report, UserKind};

pub(super) const GROUP: &str = "rbac.authorization.k8s.io";
const ACCOUNT_PREFIX: &str = "system:serviceaccount:";

/// The manifests for the clients, or else for the administrators, as whom envtest's suites run their controllers.
pub(super) fn yaml(report: &Report) -> anyhow::Result<String> {
    let mut text = String::new();
    if report.dropped.permissions > 0 {
        text += "# These roles are incomplete: the requests needed more rights than the record keeps.\n";
    }
    let has_rights = |user: &str| report.permissions.iter().any(|right| right.user == user);
    let has_clients = report.users_of(UserKind::Client).any(|user| has_rights(&user.name));
    let kind = if has_clients { UserKind::Client } else { UserKind::Administrator };
    let all = Vec::from_iter(
        report.users_of(kind).flat_map(|user| manifests(&user.name, &report.permissions)),
    );
    if all.is_empty() {
        text += "# No request needed a right beyond those of every user.\n";
    }
    Ok(text + &documents(all)?)
}

pub fn documents(manifests: Vec<Value>) -> anyhow::Result<String> {
    let mut text = String::new();
    for document in manifests {
        text += "---\n";
        text += str::from_utf8(&objects::yaml::from_json(&serde_json::to_vec(&document)?)?)?;
    }
    Ok(text)
}

/// A ClusterRole, and a Role for each namespace that needs more.
pub fn manifests(user: &str, permissions: &[Permission]) -> Vec<Value> {
    let mut by_namespace: BTreeMap<&str, Vec<&Permission>> = BTreeMap::new();
    let own = permissions.iter().filter(|right| right.user == user).collect_set();
    for &right in &own {
        let mut everywhere = right.clone();
        everywhere.target.namespace.clear();
        if everywhere == *right || !own.contains(&everywhere) {
            by_namespace.entry(&right.target.namespace).or_default().push(right);
        }
    }
    let account = user.strip_prefix(ACCOUNT_PREFIX);
    let name = format!("{}-minimal", account.unwrap_or(user).replace(['/', '%'], "-"));
    let subject = match account.and_then(|account| account.split_once(':')) {
        Some((namespace, name)) => {
            json!({"kind": "ServiceAccount", "namespace": namespace, "name": name})
        }
        None => json!({"apiGroup": GROUP, "kind": "User", "name": user}),
    };
    let version = format!("{GROUP}/v1");
    let mut manifests = Vec::new();
    for (namespace, rights) in by_namespace {
        let (kind, metadata) = match namespace {
            "" => ("ClusterRole", json!({"name": name})),
            _ => ("Role", json!({"name": name, "namespace": namespace})),
        };
        manifests.push(json!({"apiVersion": version, "kind": kind, "metadata": metadata, "rules": rules(&rights)}));
        manifests.push(json!({
            "apiVersion": version,
            "kind": format!("{kind}Binding"),
            "metadata": metadata,
            "roleRef": {"apiGroup": GROUP, "kind": kind, "name": name},
            "subjects": [subject],
        }));
    }
    manifests
}

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Rule<'a> {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    api_groups: Vec<&'a str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    resources: Vec<&'a str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    resource_names: Vec<&'a str>,
    #[serde(rename = "nonResourceURLs", skip_serializing_if = "Vec::is_empty")]
    paths: Vec<&'a str>,
    verbs: BTreeSet<&'a str>,
}

/// Resources of one group share a rule if they have the same verbs.
fn rules<'a>(rights: &[&'a Permission]) -> Vec<Rule<'a>> {
    let mut verbs: BTreeMap<_, BTreeSet<&str>> = BTreeMap::new();
    for &Permission { target, verb, .. } in rights {
        verbs.entry(target).or_default().insert(verb);
    }
    let mut rules: Vec<Rule<'a>> = Vec::new();
    for (target, verbs) in verbs {
        let resource = target.resource.as_str();
        if target.is_path() {
            rules.push(Rule { paths: vec![resource], verbs, ..Rule::default() });
            continue;
        }
        let api_groups = vec![target.group.as_str()];
        let resource_names =
            Vec::from_iter(Some(target.name.as_str()).filter(|name| !name.is_empty()));
        let same = rules.iter_mut().find(|rule| {
            rule.api_groups == api_groups
                && rule.resource_names == resource_names
                && rule.verbs == verbs
        });
        match same {
            Some(rule) => rule.resources.push(resource),
            None => rules.push(Rule {
                api_groups,
                resources: vec![resource],
                resource_names,
                paths: Vec::new(),
                verbs,
            }),
        }
    }
    rules
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::model::Target;

    #[test]
    fn rights_are_grouped_by_namespace_and_verbs_and_bound_to_the_account() {
        let user = "system:serviceaccount:shop:operator";
        let right = |[verb, group, resource, namespace, name]: [&str; 5]| {
            let [group, resource, namespace, name] =
                [group, resource, namespace, name].map(String::from);
            Permission {
                user: user.into(),
                verb: verb.into(),
                target: Target { group, resource, namespace, name },
            }
        };
        let rights = [
            ["get", "", "pods", "a", ""],
            ["get", "", "services", "a", ""],
            ["patch", "apps", "deployments/scale", "a", ""],
            ["get", "", "/metrics", "", ""],
            ["bind", GROUP, "clusterroles", "", "view"],
        ];
        let made = manifests(user, &rights.map(right));
        let kinds = Vec::from_iter(made.iter().map(|manifest| &manifest["kind"]));
        assert_eq!(kinds, ["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]);
        let everywhere = json!([
            {"nonResourceURLs": ["/metrics"], "verbs": ["get"]},
            {"apiGroups": [GROUP], "resources": ["clusterroles"], "resourceNames": ["view"], "verbs": ["bind"]},
        ]);
        let in_a = json!([
            {"apiGroups": [""], "resources": ["pods", "services"], "verbs": ["get"]},
            {"apiGroups": ["apps"], "resources": ["deployments/scale"], "verbs": ["patch"]},
        ]);
        assert_eq!((&made[0]["rules"], &made[2]["rules"]), (&everywhere, &in_a));
        let subject = json!({"kind": "ServiceAccount", "namespace": "shop", "name": "operator"});
        assert_eq!(made[3]["subjects"], json!([subject]));
    }
}
