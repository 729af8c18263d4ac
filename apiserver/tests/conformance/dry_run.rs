//! Dry runs: every kind, writing verb and subresource, with `dryRun` in the query and in the body.
//! The whole store stays as it is, and the answer is that of the real request, which follows.
//!
//! A new kind needs its smallest valid object in `samples/`, a new subresource a change in `change`.

use http::Method;
use http::header::CONTENT_TYPE;
use resources::resource::{Resource, Verb, builtin};
use serde_json::{Value, json};
use store::{KeyRange, KeyValue, RangeRequest, Store};

use crate::harness::{Answer, World, pod};

/// Fields that differ between two equal requests: generated, allocated or dated.
const VARYING: [&str; 18] = [
    "time",
    "batch.kubernetes.io/controller-uid",
    "batch.kubernetes.io/job-name",
    "clusterIP",
    "clusterIPs",
    "controller-uid",
    "creationTimestamp",
    "deletionTimestamp",
    "job-name",
    "kubernetes.io/metadata.name",
    "lastPhaseTransitionTime",
    "lastTransitionTime",
    "lastUpdateTime",
    "name",
    "nodePort",
    "resourceVersion",
    "timeAdded",
    "uid",
];

/// The kind whose names are IP addresses, of which none is generated.
const ADDRESSES: &str = "ipaddresses";

/// The kind whose names are made of version and group, so that none is generated either.
const API_SERVICES: &str = "apiservices";
/// The kind whose names follow from the rest of the object, and whose status is written in the
/// background.
const DEFINITIONS: &str = "customresourcedefinitions";

/// A request, without `dryRun`.
struct Attempt {
    method: Method,
    path: String,
    query: String,
    content_type: &'static str,
    body: Value,
    /// The place of `dryRun` in the body, if any: a path of object members.
    dry_run_at: Option<&'static [&'static str]>,
}

/// The smallest valid object of a kind.
fn sample(row: &Resource, name: &str) -> Value {
    let containers = pod(name)["spec"].clone();
    let template = json!({"metadata": {"labels": {"app": name}}, "spec": containers});
    let mut object = match row.plural.as_ref() {
        "configmaps" | "endpoints" | "namespaces" | "nodes" | "secrets" | "serviceaccounts" => {
            json!({})
        }
        "events" if row.group.is_empty() => {
            json!({"involvedObject": {"kind": "Pod", "name": "p", "namespace": "default"}})
        }
        "pods" => {
            let mut spec = containers;
            spec["containers"][0]["resources"] = json!({"requests": {"cpu": "1"}});
            json!({ "spec": spec })
        }
        API_SERVICES => json!({"spec": {"version": "v1", "group": name.trim_start_matches("v1."),
            "groupPriorityMinimum": 1, "versionPriority": 1}}),
        "replicationcontrollers" => json!({"spec": {"replicas": 2, "template": template}}),
        "deployments" | "replicasets" => json!({"spec": {
            "replicas": 2, "selector": {"matchLabels": {"app": name}}, "template": template}}),
        "services" => json!({"spec": {"type": "NodePort", "ports": [{"port": 80}]}}),
        "leases" => json!({"spec": {"holderIdentity": "a"}}),
        "endpointslices" => json!({"addressType": "IPv4", "endpoints": [], "ports": []}),
        "certificatesigningrequests" => json!({"spec": {
            "request": crate::certificates::request("a", &[]), "signerName": "example.com/s",
            "usages": ["client auth"]}}),
        _ => sample_file(&row.group_resource()),
    };
    object["apiVersion"] = row.api_version().into();
    object["kind"] = row.kind.as_ref().into();
    object["metadata"] = json!({"name": name, "labels": {"case": name}});
    object
}

/// `samples/<plural>.<group>.json`, without apiVersion, kind and metadata.
fn sample_file(resource: &str) -> Value {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/conformance/samples");
    let path = format!("{folder}/{resource}.json");
    let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"));
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// A change of an object or subresource, as a merge patch and as a JSON patch.
fn change(row: &Resource, subresource: &str) -> (Value, Value) {
    let (patch, path, value) = match subresource {
        // Status endpoints that keep the annotations.
        "status" if row.status_keeps.iter().any(|field| field == "annotations") => {
            let (field, value) = match &*row.plural {
                "volumeattachments" => ("attached", json!(true)),
                "resourceclaims" => (
                    "allocation",
                    json!({"nodeSelector": {"nodeSelectorTerms": [
                    {"matchExpressions": [{"key": "a", "operator": "Exists"}]}]}}),
                ),
                _ => (
                    "conditions",
                    json!([{"type": "Running", "status": "True", "reason": "Test",
                    "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"}]),
                ),
            };
            let status = json!({ field: value });
            (json!({ "status": status }), "/status", status)
        }
        "" | "status" => {
            let notes = json!({"note": "changed"});
            (json!({"metadata": {"annotations": notes}}), "/metadata/annotations", notes)
        }
        "scale" => (json!({"spec": {"replicas": 5}}), "/spec/replicas", json!(5)),
        "ephemeralcontainers" => {
            let containers = json!([{"name": "debug", "image": "i"}]);
            (
                json!({"spec": {"ephemeralContainers": containers}}),
                "/spec/ephemeralContainers",
                containers,
            )
        }
        "resize" => {
            let containers = json!([{"name": "c", "resources": {"requests": {"cpu": "2"}}}]);
            (json!({"spec": {"containers": containers}}), "/spec/containers", containers)
        }
        "finalize" => (json!({"spec": {"finalizers": ["example.com/x"]}}), "", Value::Null),
        "approval" => {
            let conditions = json!([{"type": "Approved", "status": "True", "reason": "Test"}]);
            (json!({"status": {"conditions": conditions}}), "/status/conditions", conditions)
        }
        other => panic!("say here how {}/{other} is changed", row.plural),
    };
    (patch, json!([{"op": "add", "path": path, "value": value}]))
}

/// The body of a POST to a subresource, and where it takes `dryRun`.
fn posted(
    row: &Resource,
    subresource: &str,
    name: &str,
) -> (Value, Option<&'static [&'static str]>) {
    match subresource {
        "binding" => (binding(name), None),
        "eviction" => (
            json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}),
            Some(&["deleteOptions", "dryRun"]),
        ),
        other => panic!("say here what is posted to {}/{other}", row.plural),
    }
}

fn binding(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Binding", "metadata": {"name": name},
           "target": {"kind": "Node", "name": "n"}})
}

fn collection(row: &Resource) -> String {
    let root = if row.group.is_empty() { "/api" } else { "/apis" };
    let namespace = if row.namespaced { "namespaces/default/" } else { "" };
    format!("{root}/{}/{namespace}{}", row.api_version(), row.plural)
}

/// Every way to send `verb` to a resource or subresource of the object `name`.
fn attempts(
    row: &Resource,
    subresource: &str,
    verb: Verb,
    name: &str,
    stored: &Value,
) -> Vec<Attempt> {
    let collection = collection(row);
    let object = match subresource {
        "" => format!("{collection}/{name}"),
        subresource => format!("{collection}/{name}/{subresource}"),
    };
    let attempt = |method, path: &str, content_type, body| Attempt {
        method,
        path: path.to_owned(),
        query: String::new(),
        content_type,
        body,
        dry_run_at: None,
    };
    let json = "application/json";
    match verb {
        Verb::Get | Verb::List | Verb::Watch => vec![],
        Verb::Create if row.plural == "bindings" => {
            vec![attempt(Method::POST, &collection, json, binding(name))]
        }
        Verb::Create if [ADDRESSES, API_SERVICES].contains(&&*row.plural) => {
            let other = format!("{}2", name.trim_end_matches('1'));
            vec![attempt(Method::POST, &collection, json, sample(row, &other))]
        }
        Verb::Create if subresource.is_empty() => {
            let mut generated = sample(row, name);
            generated["metadata"] = json!({"generateName": format!("{name}-")});
            let created = sample(row, &format!("{name}-new"));
            [created, generated].map(|body| attempt(Method::POST, &collection, json, body)).into()
        }
        Verb::Create => {
            let (body, dry_run_at) = posted(row, subresource, name);
            vec![Attempt { dry_run_at, ..attempt(Method::POST, &object, json, body) }]
        }
        Verb::Update => {
            let changed = objects::patch::merge(stored, &change(row, subresource).0);
            vec![attempt(Method::PUT, &object, json, changed)]
        }
        Verb::Patch => {
            let (merge, operations) = change(row, subresource);
            [
                ("application/merge-patch+json", merge.clone()),
                ("application/strategic-merge-patch+json", merge),
                ("application/json-patch+json", operations),
            ]
            .map(|(content_type, body)| attempt(Method::PATCH, &object, content_type, body))
            .into()
        }
        Verb::Delete | Verb::DeleteCollection => {
            let options = json!({"apiVersion": "v1", "kind": "DeleteOptions"});
            let (path, query) = match verb {
                Verb::Delete => (&object, String::new()),
                _ => (&collection, format!("labelSelector=case%3D{name}")),
            };
            [Value::Null, options]
                .map(|body| Attempt {
                    query: query.clone(),
                    dry_run_at: (!body.is_null()).then_some(&["dryRun"]),
                    ..attempt(Method::DELETE, path, json, body)
                })
                .into()
        }
    }
}

/// Everything in the store: its revision, all keys and values, and the leases.
async fn contents(world: &World) -> (i64, Vec<KeyValue>, Vec<i64>) {
    let all = RangeRequest { range: KeyRange::prefix(""), ..RangeRequest::default() };
    let found = world.store.range(all).await.expect("the contents");
    (found.header.revision, found.kvs, world.store.leases().await.expect("the leases"))
}

async fn send(world: &World, attempt: &Attempt, query: &str, body: &Value) -> Answer {
    let query = [attempt.query.as_str(), query].join("&");
    let uri = format!("{}?{}", attempt.path, query.trim_matches('&'));
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let content_type = [(CONTENT_TYPE, attempt.content_type)];
    world.ask(attempt.method.clone(), &uri, &content_type, body).await
}

fn without_varying(mut value: Value) -> Value {
    match &mut value {
        Value::Object(members) => {
            members.retain(|key, _| !VARYING.contains(&key.as_str()));
            members.values_mut().for_each(|value| *value = without_varying(value.take()));
        }
        Value::Array(items) => {
            items.iter_mut().for_each(|item| *item = without_varying(item.take()));
        }
        _ => {}
    }
    value
}

/// Sends one request dry, in every way, and then for real.
async fn check(world: &World, attempt: &Attempt) {
    let what = format!("{} {} {}", attempt.method, attempt.path, attempt.content_type);
    let before = contents(world).await;
    let mut answers = vec![send(world, attempt, "dryRun=All", &attempt.body).await];
    if let Some(path) = attempt.dry_run_at {
        let dry_run = path.iter().rev().fold(json!(["All"]), |inner, name| json!({ *name: inner }));
        let body = objects::patch::merge(&attempt.body, &dry_run);
        answers.push(send(world, attempt, "", &body).await);
    }
    for wrong in ["dryRun=Some", "dryRun=All&dryRun=x"] {
        let (reason, message) = send(world, attempt, wrong, &attempt.body).await.refusal(422);
        assert_eq!(reason, "Invalid", "{what}");
        assert!(message.contains("dryRun: Unsupported value: ["), "{what}: {message}");
    }
    assert_eq!(contents(world).await, before, "{what} changed the store");

    let real = send(world, attempt, "", &attempt.body).await;
    assert!((200..300).contains(&real.code), "{what}: {}", real.text);
    assert_ne!(contents(world).await.0, before.0, "{what} changes nothing when it is real");
    for dry in answers {
        assert_eq!(dry.code, real.code, "{what}: {}", dry.text);
        assert_eq!(without_varying(dry.json()), without_varying(real.json()), "{what}");
    }
}

#[tokio::test]
async fn dry_runs_change_nothing_and_answer_like_real_requests() {
    // Flow control would write the status of FlowSchemas meanwhile.
    let world = World::configured(|config| config.access.seats = None).await;
    world.service_account().await;
    let rows = builtin();
    let pods = rows.iter().find(|row| row.plural == "pods").expect("in the table");
    // Reviews and tokens are answered: even a real request stores nothing.
    let is_stored = |row: &Resource| row.verbs.contains(&Verb::Get) || row.plural == "bindings";
    let creatable = rows.iter().filter(|row| {
        row.verbs.contains(&Verb::Create) && is_stored(row) && row.plural != DEFINITIONS
    });
    // Versions of a kind share its objects, so names have the row's position.
    for (at, row) in creatable.enumerate() {
        let own = row.verbs.iter().map(|verb| ("", *verb));
        let stored = row.subresources.iter().filter(|subresource| subresource.name != "token");
        let subresources = stored.flat_map(|subresource| {
            subresource.verbs.iter().map(|verb| (subresource.name.as_ref(), *verb))
        });
        for (index, (subresource, verb)) in own.chain(subresources).enumerate() {
            // Each way of sending the request has an object of its own, as real requests follow.
            for way in 0.. {
                let name = match row.plural.as_ref() {
                    ADDRESSES => format!("10.{index}.{way}.1"),
                    API_SERVICES => format!("v1.x{index}-{way}-1"),
                    _ => format!("{}-{at}-{index}-{way}", row.kind.to_lowercase()),
                };
                let target = if row.plural == "bindings" { pods } else { row };
                let object = sample(target, &name);
                let mut stored = world.post(&collection(target), &object).await.expect(201);
                if subresource == "scale" {
                    let uri = format!("{}/{name}/scale", collection(target));
                    stored = world.get(&uri).await.expect(200);
                }
                let attempts = attempts(row, subresource, verb, &name, &stored);
                let Some(attempt) = attempts.get(way) else { break };
                check(&world, attempt).await;
            }
        }
    }
}

#[tokio::test]
async fn a_dry_run_has_the_forms_of_a_real_answer() {
    let world = World::new().await;
    let path = "/api/v1/namespaces/default/configmaps?dryRun=All";
    let accept = (http::header::ACCEPT, "application/json;as=Table;v=v1;g=meta.k8s.io");
    let body = json!({"metadata": {"name": "a"}, "data": {"x": "y"}}).to_string();
    let table = world.ask(Method::POST, path, &[accept], body).await.expect(201);
    assert_eq!(table["rows"][0]["cells"][0], "a");
    assert_eq!(table["rows"][0]["object"]["metadata"].get("resourceVersion"), None);
}
