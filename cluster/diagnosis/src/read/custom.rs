//! The custom objects that are not ready or attach to a Gateway, whatever their kind.

use std::collections::HashSet;
use std::time::Instant;

use http_ports::Policy;
use serde_json::Value;

use super::evidence::{TIME_LIMIT, skip};
use super::{Error, JSON, Source, each, json};
use crate::fields::{condition, elements, encode, text, uid};
use crate::rules::custom::Unready;
use crate::spec::strings;
use crate::{Evidence, Kind, State};

const DISCOVERY: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
const MAX_KINDS: usize = 200;
/// Two pages of a list.
const MAX_OBJECTS_OF_KIND: usize = 1000;
const MAX_UNREADY: usize = 100;
const WHAT: &str = "some custom objects";

struct CustomKind {
    group: String,
    name: String,
    /// As kubectl takes it: `certificates.cert-manager.io`.
    resource: String,
    path: String,
}

pub(super) fn read(source: &dyn Source, state: &State, evidence: &mut Evidence) {
    let start = Instant::now();
    let kinds = match json(source, "/apis", DISCOVERY) {
        Ok(discovery) => custom_kinds(&discovery, state),
        Err(error) => return skip(evidence, WHAT, &error.why()),
    };
    let mut judged = HashSet::new();
    for (index, kind) in kinds.iter().enumerate() {
        if index == MAX_KINDS || start.elapsed() > TIME_LIMIT {
            skip(evidence, WHAT, &format!("only {index} of {} kinds were read", kinds.len()));
            break;
        }
        match list(source, kind, &mut judged, evidence) {
            // The definition has just been deleted.
            Err(error) if error.code() == Some(404) => {}
            Err(error) => skip(evidence, WHAT, &error.why()),
            Ok(()) => {}
        }
    }
    // An owner's condition speaks for its parts, among which are the failed attempts of the past.
    evidence.unready.retain(|object| !object.owners.iter().any(|owner| judged.contains(owner)));
}

/// Adds the UIDs of all objects that have the condition to `judged`.
fn list(
    source: &dyn Source,
    kind: &CustomKind,
    judged: &mut HashSet<String>,
    evidence: &mut Evidence,
) -> Result<(), Error> {
    let mut listed = 0;
    each(source, &kind.path, JSON, &mut |object| {
        listed += 1;
        if listed > MAX_OBJECTS_OF_KIND || evidence.unready.len() == MAX_UNREADY {
            skip(evidence, WHAT, &format!("there are too many to read all {}", kind.resource));
            return false;
        }
        evidence.policies.extend(Policy::from_object(&kind.group, &kind.name, &object));
        if !condition(&object, "Ready").is_null() {
            judged.insert(uid(&object).to_owned());
            evidence.unready.extend(Unready::from_object(&kind.name, &kind.resource, &object));
        }
        true
    })
}

/// Each kind comes once, in the most preferred version that has it.
fn custom_kinds(discovery: &Value, state: &State) -> Vec<CustomKind> {
    let mut kinds = Vec::new();
    let mut seen = HashSet::new();
    for group in elements(&discovery["items"]) {
        let name = text(group, "/metadata/name");
        for version in elements(&group["versions"]).iter().filter(|_| is_custom(name, state)) {
            let root = format!("/apis/{}/{}", encode(name), encode(text(version, "/version")));
            for resource in elements(&version["resources"]) {
                let scope = match &state.namespace {
                    None => String::new(),
                    Some(_) if resource["scope"] != "Namespaced" => continue,
                    Some(namespace) => format!("/namespaces/{}", encode(namespace)),
                };
                let plural = text(resource, "/resource");
                // What cannot be watched is computed for each request, and has no conditions.
                if strings(&resource["verbs"]).any(|verb| verb == "watch")
                    && seen.insert((name, plural))
                {
                    kinds.push(CustomKind {
                        group: name.to_owned(),
                        name: text(resource, "/responseKind/kind").to_owned(),
                        resource: format!("{plural}.{name}"),
                        path: format!("{root}{scope}/{}", encode(plural)),
                    });
                }
            }
        }
    }
    kinds
}

/// False for the groups of Kubernetes, and for those of aggregated servers, which may be slow.
fn is_custom(group: &str, state: &State) -> bool {
    let is_aggregated = state
        .all(Kind::ApiService)
        .any(|api| api["spec"]["group"] == group && api["spec"]["service"].is_object());
    group.contains('.') && !group.ends_with(".k8s.io") && !is_aggregated
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    struct Operator;

    impl Source for Operator {
        fn fetch(&self, path: &str, _: &str) -> Result<String, Error> {
            let resource = |plural: &str| json!({"resource": plural, "scope": "Namespaced", "verbs": ["watch"]});
            let object = |uid: &str, owner: &str, ready: &str| {
                let metadata = json!({"name": uid, "uid": uid, "ownerReferences": [{"uid": owner}], "creationTimestamp": "2030-01-01T00:00:00Z"});
                json!({"metadata": metadata, "status": {"conditions": [{"type": "Ready", "status": ready}]}})
            };
            let items = match path.split('?').next().unwrap() {
                "/apis" => {
                    let versions = ["v2", "v1"].map(|version| json!({"version": version, "resources": [resource("sites"), resource("keys")]}));
                    json!(
                        ["a.test", "storage.k8s.io", "apps"]
                            .map(|name| json!({"metadata": {"name": name}, "versions": versions}))
                    )
                }
                "/apis/a.test/v2/sites" => json!([
                    object("attempt", "good", "False"),
                    object("good", "", "True"),
                    object("bad", "", "False")
                ]),
                "/apis/a.test/v2/keys" => {
                    return Err(Error::Refused { code: 403, message: String::new() });
                }
                other => panic!("{other}"),
            };
            Ok(json!({"items": items}).to_string())
        }
    }

    #[test]
    fn each_custom_kind_is_read_once_and_an_owner_speaks_for_its_parts() {
        let mut evidence = Evidence::default();
        read(&Operator, &State::default(), &mut evidence);
        let names: Vec<&str> = evidence.unready.iter().map(|object| object.name.as_str()).collect();
        assert_eq!(names, ["bad"]);
        assert_eq!(evidence.unchecked, [crate::Unchecked::new(WHAT, crate::read::FORBIDDEN)]);
    }
}
