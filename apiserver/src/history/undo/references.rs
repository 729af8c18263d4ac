//! The objects that the specification of another one names. Pure.

use std::collections::BTreeMap;

use objects::fields::{flag, items, number, text};
use serde_json::Value;

use super::form;
use crate::history::api::Object;

/// Replicas of one StatefulSet whose claims are looked for.
const MAX_REPLICAS: i64 = 10_000;
/// Claims of one StatefulSet that are looked for. Further ones stay deleted.
const MAX_CLAIMS: usize = 10_000;

/// The resource and the kind of an object of the core group.
type Type = (&'static str, &'static str);
const CLAIM: Type = ("persistentvolumeclaims", "PersistentVolumeClaim");
const VOLUME: Type = ("persistentvolumes", "PersistentVolume");
const SECRET: Type = ("secrets", "Secret");
const CONFIG_MAP: Type = ("configmaps", "ConfigMap");
const ACCOUNT: Type = ("serviceaccounts", "ServiceAccount");

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    /// The user may have done without it.
    Optional,
    /// No pod starts without it.
    Required,
    /// It is required, and the user's status shows that it has existed.
    Used,
}

pub(super) type References = BTreeMap<Object, Need>;

/// The claims, volumes, Secrets, ConfigMaps and accounts that `user` names in this state.
pub(super) fn references(user: &Object, state: &Value) -> References {
    let mut found = Collector { namespace: &user.namespace, all: References::new() };
    let has_run = number(state, "status.readyReplicas") > 0
        || number(state, "status.numberReady") > 0
        || text(state, "status.phase") == "Running";
    let need = if has_run { Need::Used } else { Need::Required };
    match (&*user.group, &*user.resource) {
        _ if user.namespace.is_empty() => {}
        ("", "persistentvolumeclaims") => {
            found.add(VOLUME, text(state, "spec.volumeName"), Need::Required);
        }
        ("", "serviceaccounts") => found.walk(state, Need::Optional),
        // Its Deployment names all that the present revision needs.
        ("apps", "replicasets") if form::has_controller(state) => {}
        ("batch", "jobs") | ("", "pods") if super::finished::has_ended(state) => {}
        ("apps" | "batch", _) | ("", "pods" | "replicationcontrollers") => {
            let is_idle = state["spec"]["replicas"] == 0;
            found.walk(&state["spec"], if is_idle { Need::Optional } else { need });
            found.add_templates(&user.name, state);
        }
        // Ingresses and custom objects use the same words, but their controllers may make what they name.
        _ => found.walk(&state["spec"], Need::Optional),
    }
    found.all
}

struct Collector<'a> {
    namespace: &'a str,
    all: References,
}

impl Collector<'_> {
    fn add(&mut self, of: Type, name: &str, need: Need) {
        if name.is_empty()
            || [(ACCOUNT, "default"), (CONFIG_MAP, form::AUTHORITY)].contains(&(of, name))
        {
            return;
        }
        let (resource, kind) = of;
        let object = Object {
            group: String::new(),
            resource: resource.to_owned(),
            kind: kind.to_owned(),
            namespace: if of == VOLUME { "" } else { self.namespace }.to_owned(),
            name: name.to_owned(),
        };
        let known = self.all.entry(object).or_insert(need);
        *known = need.max(*known);
    }

    fn walk(&mut self, parent: &Value, need: Need) {
        for item in parent.as_array().into_iter().flatten() {
            self.walk(item, need);
        }
        for (field, value) in parent.as_object().into_iter().flatten() {
            let need = if flag(value, "optional") { Need::Optional } else { need };
            let name = value.as_str().unwrap_or_else(|| text(value, "name"));
            match field.as_str() {
                // The keys of these maps are their author's words.
                "metadata" | "selector" | "nodeSelector" | "matchLabels" | "volumeAttributes"
                | "options" => continue,
                "claimName" => self.add(CLAIM, name, need),
                "serviceAccountName" => self.add(ACCOUNT, name, need),
                "configMap" | "configMapRef" | "configMapKeyRef" => {
                    self.add(CONFIG_MAP, name, need)
                }
                "secret" | "secretName" | "secretRef" | "secretKeyRef" | "nodePublishSecretRef" => {
                    self.add(SECRET, name, need);
                }
                "imagePullSecrets" => {
                    for secret in items(parent, field) {
                        self.add(SECRET, text(secret, "name"), Need::Optional);
                    }
                }
                _ => {}
            }
            self.walk(value, need);
        }
    }

    fn add_templates(&mut self, name: &str, set: &Value) {
        let templates = items(set, "spec.volumeClaimTemplates");
        let replicas = 0..number(set, "spec.replicas").min(MAX_REPLICAS);
        let claims = replicas.flat_map(|index| templates.iter().map(move |it| (index, it)));
        for (index, template) in claims.take(MAX_CLAIMS) {
            let ordinal = number(set, "spec.ordinals.start") + index;
            let claim = format!("{}-{name}-{ordinal}", text(template, "metadata.name"));
            let had_pod = index < number(set, "status.replicas");
            self.add(CLAIM, &claim, if had_pod { Need::Used } else { Need::Required });
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_set_names_the_claims_of_its_ordinals_and_the_inputs_of_its_pods() {
        let pod = json!({
            "serviceAccountName": "default",
            "nodeSelector": {"secret": "no"},
            "containers": [{"envFrom": [{"configMapRef": {"name": "settings"}}]}],
            "volumes": [{"secret": {"secretName": "extra", "optional": true}}],
        });
        let spec = json!({
            "replicas": 2, "ordinals": {"start": 5}, "template": {"spec": pod},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
        });
        let set = Object {
            group: "apps".into(),
            namespace: "shop".into(),
            name: "db".into(),
            ..Object::default()
        };
        let found = references(&set, &json!({"spec": spec, "status": {"replicas": 1}}));
        let found: Vec<_> = found.iter().map(|(it, need)| (&*it.name, *need)).collect();
        let expected = [
            ("settings", Need::Required),
            ("data-db-5", Need::Used),
            ("data-db-6", Need::Required),
            ("extra", Need::Optional),
        ];
        assert_eq!(found, expected);
    }
}
