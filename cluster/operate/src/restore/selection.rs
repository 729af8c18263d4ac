//! The objects of a backup that belong to one namespace, or to one object.

use std::collections::{BTreeMap, HashSet};

use anyhow::{Context, bail};
use apiserver::history::api::Object;
use apiserver::history::readiness::Workload;
use local::kubernetes::{elements, text};
use serde_json::Value;

pub const NAMESPACE: &str = "Namespace";
pub const CLAIM: &str = "PersistentVolumeClaim";
pub const VOLUME: &str = "PersistentVolume";
/// The places of a pod's spec in pods, in most workloads, in CronJobs, and in ControllerRevisions.
pub const POD_SPECS: [&str; 4] = [
    "/spec",
    "/spec/template/spec",
    "/spec/jobTemplate/spec/template/spec",
    "/data/spec/template/spec",
];

/// Gives the backup's objects whose keys pass a test. The others are not even decrypted.
pub type Lookup<'a> = &'a dyn Fn(&dyn Fn(&str) -> bool) -> anyhow::Result<Vec<Value>>;

#[derive(Debug, Default)]
pub struct Selection {
    pub objects: Vec<Value>,
    /// The namespaces and definitions that the objects need, by their paths in the API. Only those that are
    /// missing are restored, since the present ones serve other objects too.
    pub containers: BTreeMap<String, Value>,
    /// The workloads that a custom object's operator had made, and has to make again.
    pub operated: Vec<Object>,
}

impl Selection {
    pub fn of_namespace(lookup: Lookup<'_>, name: &str) -> anyhow::Result<Self> {
        let namespace = named(lookup, "namespaces", name)?;
        let namespace = namespace.with_context(|| format!("the backup has no namespace {name}"))?;
        let mut objects = in_namespace(lookup, name, "")?;
        objects.push(namespace);
        Self::completed(lookup, objects)
    }

    /// `kind` is written as for kubectl. A workload or a custom object comes with its claims.
    pub fn of_object(
        lookup: Lookup<'_>,
        kind: &str,
        name: &str,
        namespace: &str,
    ) -> anyhow::Result<Self> {
        let definitions = definitions(lookup)?;
        let ending = format!("/{name}");
        let mut found = lookup(&|key| key.ends_with(&ending))?;
        found.retain(|object| {
            ["", namespace].contains(&text(object, "/metadata/namespace"))
                && is_called(object, kind, &definitions)
        });
        match &found[..] {
            [] => bail!("the backup has no {kind}/{name}, in namespace {namespace} or without one"),
            [object] if is(object, NAMESPACE) => return Self::of_namespace(lookup, name),
            [_] => {}
            [one, other, ..] => {
                bail!(
                    "{kind} is in two groups; write {kind}.{} or {kind}.{}",
                    group(one),
                    group(other)
                )
            }
        }
        let mut claims = in_namespace(lookup, namespace, "persistentvolumeclaims/")?;
        let mut operated = Vec::new();
        if definitions.iter().any(|it| defines(it, &found[0])) {
            let family = with_dependents(lookup, &found[0], namespace)?;
            operated.extend(family.iter().filter_map(ready_workload));
            claims.retain(|claim| {
                let name = text(claim, "/metadata/name");
                let is_used = |it: &Value| {
                    uses(it, name) || owners(claim).any(|uid| it["metadata"]["uid"] == uid)
                };
                family.iter().any(is_used)
            });
        } else {
            claims.retain(|claim| uses(&found[0], text(claim, "/metadata/name")));
        }
        let mut selection = Self::completed(lookup, [found, claims].concat())?;
        selection.operated = operated;
        if !text(&selection.objects[0], "/metadata/namespace").is_empty() {
            let path = format!("/api/v1/namespaces/{namespace}");
            selection
                .containers
                .extend(named(lookup, "namespaces", namespace)?.map(|it| (path, it)));
        }
        Ok(selection)
    }

    /// Adds the volumes of claims, and the definitions of custom objects.
    fn completed(lookup: Lookup<'_>, mut objects: Vec<Value>) -> anyhow::Result<Self> {
        let mut volumes = lookup(&|key| key.starts_with("persistentvolumes/"))?;
        volumes.retain(|volume| {
            let holds =
                |claim: &Value| claim["metadata"]["uid"] == volume["spec"]["claimRef"]["uid"];
            objects.iter().any(|object| holds(object) && is(object, CLAIM))
        });
        objects.extend(volumes);
        let mut containers = BTreeMap::new();
        for definition in definitions(lookup)? {
            if objects.iter().any(|object| defines(&definition, object)) {
                let name = text(&definition, "/metadata/name");
                let path =
                    format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{name}");
                containers.insert(path, definition);
            }
        }
        Ok(Self { objects, containers, operated: Vec::new() })
    }
}

/// The name of a Deployment or a StatefulSet that is ready. The names of an operator's other workloads may be random.
fn ready_workload(state: &Value) -> Option<Object> {
    let kind = text(state, "/kind");
    let resource = match (group(state), kind) {
        ("apps", "Deployment") => "deployments",
        ("apps", "StatefulSet") => "statefulsets",
        _ => return None,
    };
    let workload = Workload { resource, state };
    workload.unready(None).is_none().then(|| Object {
        group: "apps".to_owned(),
        resource: resource.to_owned(),
        kind: kind.to_owned(),
        namespace: text(state, "/metadata/namespace").to_owned(),
        name: text(state, "/metadata/name").to_owned(),
    })
}

/// The UIDs of an object's owners.
pub fn owners(object: &Value) -> impl Iterator<Item = &str> {
    elements(&object["metadata"]["ownerReferences"]).iter().map(|owner| text(owner, "/uid"))
}

/// The object and all that its operator has made for it, at any depth, except Secrets.
fn with_dependents(
    lookup: Lookup<'_>,
    root: &Value,
    namespace: &str,
) -> anyhow::Result<Vec<Value>> {
    let mut others =
        lookup(&|key| !key.starts_with("secrets/") && key.rsplit('/').nth(1) == Some(namespace))?;
    let mut family = vec![root.clone()];
    loop {
        let uids: HashSet<&str> = family.iter().map(|it| text(it, "/metadata/uid")).collect();
        let owned: Vec<Value> =
            others.extract_if(.., |it| owners(it).any(|uid| uids.contains(uid))).collect();
        if owned.is_empty() {
            return Ok(family);
        }
        family.extend(owned);
    }
}

fn named(lookup: Lookup<'_>, folder: &str, name: &str) -> anyhow::Result<Option<Value>> {
    let wanted = format!("{folder}/{name}");
    Ok(lookup(&|key| key == wanted)?.pop())
}

fn in_namespace(lookup: Lookup<'_>, namespace: &str, folder: &str) -> anyhow::Result<Vec<Value>> {
    let mut found =
        lookup(&|key| key.starts_with(folder) && key.rsplit('/').nth(1) == Some(namespace))?;
    found.retain(|object| text(object, "/metadata/namespace") == namespace);
    Ok(found)
}

fn definitions(lookup: Lookup<'_>) -> anyhow::Result<Vec<Value>> {
    lookup(&|key| key.starts_with("apiextensions.k8s.io/customresourcedefinitions/"))
}

pub fn group(object: &Value) -> &str {
    text(object, "/apiVersion").rsplit_once('/').map_or("", |(group, _)| group)
}

/// True for an object of this kind of the core group.
pub fn is(object: &Value, kind: &str) -> bool {
    group(object).is_empty() && object["kind"] == kind
}

pub fn defines(definition: &Value, object: &Value) -> bool {
    text(definition, "/spec/group") == group(object)
        && definition["spec"]["names"]["kind"] == object["kind"]
}

/// True if `word` is the object's kind, plural or short name, with or without its group.
fn is_called(object: &Value, word: &str, definitions: &[Value]) -> bool {
    let (kind, rows) = (text(object, "/kind"), resources::resource::builtin());
    let mut names = vec![kind];
    for row in rows.iter().filter(|row| row.group == group(object) && row.kind == kind) {
        names.extend(row.short_names.iter().chain([&row.plural]).map(|name| &**name));
    }
    for definition in definitions.iter().filter(|definition| defines(definition, object)) {
        let own = &definition["spec"]["names"];
        let all = elements(&own["shortNames"]).iter().chain([&own["plural"], &own["singular"]]);
        names.extend(all.filter_map(Value::as_str));
    }
    let (word, wanted) = word.split_once('.').unwrap_or((word, group(object)));
    wanted == group(object) && names.iter().any(|name| name.eq_ignore_ascii_case(word))
}

/// True for the claim of a pod's ephemeral volume, which is made anew with its pod.
pub fn is_ephemeral(object: &Value) -> bool {
    let name = text(object, "/metadata/name");
    is(object, CLAIM)
        && elements(&object["metadata"]["ownerReferences"]).iter().any(|owner| {
            owner["kind"] == "Pod" && name.starts_with(&format!("{}-", text(owner, "/name")))
        })
}

/// True if the pods of a workload mount this claim.
pub fn uses(workload: &Value, claim: &str) -> bool {
    let specs = POD_SPECS.iter().filter_map(|at| workload.pointer(at));
    let mut volumes = specs.flat_map(|spec| elements(&spec["volumes"]));
    let is_made_from = |template: &Value| {
        let start =
            format!("{}-{}-", text(template, "/metadata/name"), text(workload, "/metadata/name"));
        claim.strip_prefix(&start).is_some_and(|number| number.parse::<u32>().is_ok())
    };
    volumes.any(|volume| text(volume, "/persistentVolumeClaim/claimName") == claim)
        || elements(&workload["spec"]["volumeClaimTemplates"]).iter().any(is_made_from)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn lookup(is_wanted: &dyn Fn(&str) -> bool) -> anyhow::Result<Vec<Value>> {
        let definition = |group| json!({"group": group, "names": {"kind": "Toy", "plural": "toys", "shortNames": ["ty"]}});
        let volume = |uid| json!({"claimRef": {"uid": format!("persistentvolumeclaims/{uid}")}});
        let mounts = json!({"volumes": [{"persistentVolumeClaim": {"claimName": "files"}}]});
        let all = [
            ("namespaces/a", "v1", NAMESPACE, json!({})),
            ("namespaces/b", "v1", NAMESPACE, json!({})),
            ("secrets/a/db", "v1", "Secret", json!({})),
            ("secrets/b/db", "v1", "Secret", json!({})),
            (
                "statefulsets/a/db",
                "apps/v1",
                "StatefulSet",
                json!({"volumeClaimTemplates": [{"metadata": {"name": "d"}}]}),
            ),
            ("deployments/b/web", "apps/v1", "Deployment", json!({"template": {"spec": mounts}})),
            ("persistentvolumeclaims/a/d-db-0", "v1", CLAIM, json!({})),
            ("persistentvolumeclaims/a/d-db-old-0", "v1", CLAIM, json!({})),
            ("persistentvolumeclaims/b/files", "v1", CLAIM, json!({})),
            ("persistentvolumes/one", "v1", "PersistentVolume", volume("a/d-db-0")),
            ("persistentvolumes/two", "v1", "PersistentVolume", volume("b/files")),
            ("x.io/toys/b/top", "x.io/v1", "Toy", json!({})),
            ("y.io/toys/b/top", "y.io/v1", "Toy", json!({})),
            (
                "apiextensions.k8s.io/customresourcedefinitions/toys.x.io",
                "k/v1",
                "Definition",
                definition("x.io"),
            ),
            (
                "apiextensions.k8s.io/customresourcedefinitions/toys.y.io",
                "k/v1",
                "Definition",
                definition("y.io"),
            ),
        ];
        let objects =
            all.into_iter().filter(|(key, ..)| is_wanted(key)).map(|(key, version, kind, spec)| {
                let mut parts = key.rsplit('/');
                let (name, namespace) = (parts.next(), parts.next().filter(|it| it.len() == 1));
                let mut metadata = json!({"name": name, "namespace": namespace, "uid": key});
                if kind == "Deployment" {
                    metadata["ownerReferences"] = json!([{"uid": "y.io/toys/b/top"}]);
                }
                json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec})
            });
        Ok(objects.collect())
    }

    #[test]
    fn a_selection_has_what_its_objects_need_and_no_more() {
        for (kind, name, namespace, expected) in [
            ("ns", "a", "default", "db db d-db-0 d-db-old-0 a one | "),
            ("namespace", "b", "default", "db web files top top b two | toys.x.io toys.y.io"),
            ("Secret", "db", "a", "db | a"),
            ("sts", "db", "a", "db d-db-0 one | a"),
            ("deployments.apps", "web", "b", "web files two | b"),
            ("pvc", "files", "b", "files two | b"),
            ("pv", "one", "default", "one | "),
            ("ty.x.io", "top", "b", "top | b toys.x.io"),
            ("ty.y.io", "top", "b", "top files two | b toys.y.io"),
            ("toys", "top", "b", "toys is in two groups; write toys.x.io or toys.y.io"),
            ("deploy", "web", "a", "the backup has no deploy/web, in namespace a or without one"),
        ] {
            let names = |all: Vec<Value>| {
                Vec::from_iter(all.iter().map(|it| text(it, "/metadata/name"))).join(" ")
            };
            let told = match Selection::of_object(&lookup, kind, name, namespace) {
                Ok(it) => format!(
                    "{} | {}",
                    names(it.objects),
                    names(it.containers.into_values().collect())
                ),
                Err(error) => error.to_string(),
            };
            assert_eq!(told, expected);
        }
    }

    #[test]
    fn the_workloads_of_a_custom_objects_operator_are_expected() -> anyhow::Result<()> {
        for (kind, name, expected) in
            [("ty.y.io", "top", "Deployment b/web"), ("ty.x.io", "top", ""), ("deploy", "web", "")]
        {
            let selection = Selection::of_object(&lookup, kind, name, "b")?;
            let names: Vec<_> = selection.operated.iter().map(ToString::to_string).collect();
            assert_eq!(names.join(", "), expected, "{kind}");
        }
        Ok(())
    }
}
