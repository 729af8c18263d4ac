//! The effect of a changed CustomResourceDefinition or APIService on the served kinds, as far as that object tells it.

use kube::Client;
use kube::core::{ApiResource, GroupVersionKind, Version};
use objects::condition;
use objects::fields::{has, text};
use serde::Deserialize;
use serde_json::Value;

use crate::error::Result;
use crate::kit::Collection;
use crate::kit::dynamic::{COLLECTION_VERBS, Kind, Kinds};

/// An object that defines kinds, by its name.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Source {
    Definition(String),
    ApiService(String),
}

pub enum Effect {
    None,
    Adds(Kind),
    /// Only a discovery can tell.
    Unknown,
}

/// A CustomResourceDefinition without its schemas.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Definition {
    metadata: Value,
    spec: Spec,
    status: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Spec {
    group: String,
    scope: String,
    versions: Vec<DefinedVersion>,
}

#[derive(Deserialize)]
struct DefinedVersion {
    name: String,
    served: bool,
}

/// Fails if `source` is gone.
pub async fn effect(client: &Client, source: &Source, known: &Kinds) -> Result<Effect> {
    match source {
        Source::Definition(name) => {
            let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
            let definitions = Collection::new(client, path.into(), "CustomResourceDefinition");
            Ok(decide(definitions.read(name).await?, known))
        }
        Source::ApiService(name) => {
            let path = "/apis/apiregistration.k8s.io/v1/apiservices";
            let api: Value = Collection::new(client, path.into(), "APIService").read(name).await?;
            // A local one only mirrors definitions.
            Ok(if has(&api, "spec.service") { Effect::Unknown } else { Effect::None })
        }
    }
}

fn decide(Definition { metadata, spec, status }: Definition, known: &Kinds) -> Effect {
    let object = serde_json::json!({"status": status});
    if condition::find(&object, "Established")["status"] != "True" {
        return Effect::None;
    }
    let served = spec.versions.iter().filter(|version| version.served);
    let version = served.max_by_key(|version| Version::parse(&version.name).priority());
    let Some(version) = version.filter(|_| !has(&metadata, "deletionTimestamp")) else {
        return Effect::Unknown;
    };
    let names = &status["acceptedNames"];
    let name = GroupVersionKind::gvk(&spec.group, &version.name, text(names, "kind"));
    let resource = ApiResource::from_gvk_with_plural(&name, text(names, "plural"));
    let namesake = known.iter().find(|kind| {
        let other = &kind.resource;
        other.group == resource.group
            && (other.plural == resource.plural || other.kind == resource.kind)
    });
    let namespaced = spec.scope == "Namespaced";
    match namesake {
        Some(same) if same.resource == resource && same.namespaced == namespaced => Effect::None,
        Some(_) => Effect::Unknown,
        None => Effect::Adds(Kind {
            resource,
            namespaced,
            operations: COLLECTION_VERBS.map(str::to_owned).into(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn definition(established: &str, served: &[&str]) -> Definition {
        let versions = ["v1beta1", "v1", "v2"]
            .map(|name| json!({"name": name, "served": served.contains(&name)}));
        let definition = json!({
            "spec": {"group": "x.io", "scope": "Namespaced", "versions": versions},
            "status": {"acceptedNames": {"kind": "Widget", "plural": "widgets"},
                "conditions": [{"type": "Established", "status": established}]}});
        serde_json::from_value(definition).unwrap()
    }

    #[test]
    fn only_a_change_of_a_known_kind_needs_a_discovery() {
        let none = Kinds::from_versions(Vec::new());
        assert!(matches!(decide(definition("False", &["v1"]), &none), Effect::None));
        let Effect::Adds(kind) = decide(definition("True", &["v1beta1", "v1"]), &none) else {
            panic!("an established definition adds its kind");
        };
        assert!(kind.namespaced && kind.is_collectable());
        let known = none.with(kind.into());
        assert!(matches!(decide(definition("True", &["v1"]), &known), Effect::None));
        assert!(matches!(decide(definition("True", &["v1", "v2"]), &known), Effect::Unknown));
        assert!(matches!(decide(definition("True", &[]), &known), Effect::Unknown));
    }
}
