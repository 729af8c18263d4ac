//! Requests past the limits of docs/reference/limits.md: each is refused, and the cluster goes on in bounded memory.

mod connections;
mod node;

use std::fs;

use serde_json::{Map, Value, json};
use tests::{Cluster, Proxy, Up, eventually};

const MAX_PEAK_KIB: u64 = 512 << 10;

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const LIMIT_RANGES: &str = "/api/v1/namespaces/default/limitranges";
const PODS: &str = "/api/v1/namespaces/default/pods";
const REVISIONS: &str = "/apis/apps/v1/namespaces/default/controllerrevisions";
const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const POLICIES: &str = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies";
const WIDGETS: &str = "/apis/example.com/v1/namespaces/default/widgets";

const JSON: &str = "application/json";
const YAML: &str = "application/yaml";
/// A rule whose cost is the square of the list's length.
const QUADRATIC: &str = "self.all(a, self.all(b, a + b >= 0))";

struct Request {
    method: &'static str,
    path: String,
    content_type: &'static str,
    body: String,
}

/// A request, with the code and a part of the message of its refusal.
type Case = (Request, u16, &'static str);

#[test]
fn requests_past_each_limit_are_refused_in_bounded_memory() {
    let cluster = Up::hollow().start();
    let proxy = Proxy::start(&cluster);
    create_targets(&proxy);
    let write = post(CONFIG_MAPS, json!({"metadata": {"generateName": "after-"}}));

    for (request, code, part) in
        [bodies(), patches(), fields(), expressions()].into_iter().flatten()
    {
        expect(&proxy, &request, code, part);
        expect(&proxy, &write, 201, "");
    }
    for (command, input, part) in store_calls() {
        let flags = ["--command-timeout=60s", "--max-request-bytes=8388608"];
        let args: Vec<&str> = flags.into_iter().chain(command.split(' ')).collect();
        let refusal = cluster.ctl_with(&args, &input).err();
        assert!(refusal.contains(part), "{command}: {part:?} is not in {refusal}");
        expect(&proxy, &write, 201, "");
    }

    let selector = vec!["label!=value"; 3000].join(",");
    cluster.kubectl(&["get", "pods", "--selector", &selector]).ok();

    let peak = peak_kib(&cluster);
    assert!(peak < MAX_PEAK_KIB, "the cluster took {peak} KiB");
}

#[test]
fn the_quota_of_up_follows_its_flag() {
    let cluster = Up::bare().arg("--quota-backend-bytes=8388608").start();
    let proxy = Proxy::start(&cluster);
    let map =
        json!({"metadata": {"generateName": "a-"}, "data": {"k": text(1_000_000)}}).to_string();
    let mut answers = (0..20).map(|_| proxy.send("POST", CONFIG_MAPS, JSON, map.as_bytes()));
    let refusal = answers.find(|answer| answer.code != 201).expect("20 MB do not fit");
    assert_eq!(refusal.code, 507, "{}", refusal.body);
    assert!(refusal.body.contains("--quota-backend-bytes"), "{}", refusal.body);
}

/// Creates the objects that the cases patch, and those that multiply them.
fn create_targets(proxy: &Proxy) {
    let item = json!({"type": "object",
        "properties": {"text": {"type": "string", "default": text(100_000)}}});
    let properties = json!({
        "spec": {"type": "array", "items": item},
        "numbers": numbers(),
    });
    let amounts: Map<String, Value> =
        (0..600).map(|at| (format!("example.com/r{at}"), json!("1"))).collect();
    let range = json!({"metadata": {"name": "wide"},
        "spec": {"limits": [{"type": "Container", "default": amounts}]}});
    for request in [
        post(LIMIT_RANGES, range),
        post(DEFINITIONS, definition("Widget", properties, &[])),
        post(REVISIONS, revision("deep", 100)),
        post(CONFIG_MAPS, json!({"metadata": {"name": "long"}, "data": {"k": text(500_000)}})),
    ] {
        expect(proxy, &request, 201, "");
    }
    for path in [WIDGETS, "/api/v1/namespaces/default/serviceaccounts/default"] {
        eventually(path, || proxy.send("GET", path, JSON, b"").code == 200);
    }
}

fn bodies() -> Vec<Case> {
    let lists = |levels: usize| format!("{}{}", "[".repeat(levels), "]".repeat(levels));
    let json = |body| post_text(CONFIG_MAPS, JSON, body);
    let yaml = |body| post_text(CONFIG_MAPS, YAML, body);
    let tenfold = |at: usize| vec![format!("*l{at}"); 10].join(",");
    let laughs: Vec<String> =
        (1..9).map(|at| format!("l{at}: &l{at} [{}]", tenfold(at - 1))).collect();
    vec![
        (post(CONFIG_MAPS, json!({"data": {"k": text(3 << 20)}})), 413, "limit is 3145728"),
        (json(format!("{{\"data\":{}}}", lists(127))), 400, "more than 127 levels"),
        (json(format!("{{\"data\":[{}0]}}", "0,".repeat(250_000))), 400, "more than 250000 values"),
        (yaml(format!("data: {}\n", lists(100))), 400, "limit is 64 levels"),
        (yaml(format!("l0: &l0 a\n{}\n", laughs.join("\n"))), 400, "limit is 10 events"),
        (
            yaml(format!("- &a {}\n{}", text(100_000), "- *a\n".repeat(50))),
            400,
            "bytes of text with all",
        ),
        (post(REVISIONS, revision("deeper", 121)), 400, "limit of 120 levels"),
    ]
}

fn patches() -> Vec<Case> {
    let deep = |operations| patch(format!("{REVISIONS}/deep"), operations);
    let long = |copies: usize| {
        let operations = (0..copies).map(|at| copy("/data/k", &format!("/data/k{at}")));
        patch(format!("{CONFIG_MAPS}/long"), operations.collect())
    };
    let test = json!({"op": "test", "path": "/revision", "value": 1});
    let add = json!({"op": "add", "path": "/data/a", "value": vec![0; 130_000]});
    let far_down = format!("/data{}/y", "/z".repeat(50));
    vec![
        (deep(vec![test; 10_001]), 413, "operations in a JSON patch is 10000"),
        (deep(vec![copy("/data", &far_down)]), 422, "limit of 128 levels"),
        (deep(vec![add, copy("/data/a", "/data/b")]), 413, "limit of 250000 values"),
        (long(6), 413, "limit of 3145728 bytes"),
        (long(5000), 413, "the JSON patch copies more than"),
    ]
}

fn fields() -> Vec<Case> {
    let named = |metadata: Value| post(CONFIG_MAPS, json!({"metadata": metadata}));
    let data = json!({"metadata": {"name": "a"}, "data": {"k": text((1 << 20) + 1)}});
    let managed = format!("{CONFIG_MAPS}?fieldManager={}", text(129));
    let slice = json!({"metadata": {"name": "a"}, "addressType": "IPv4",
        "endpoints": vec![json!({"addresses": ["10.0.0.1"]}); 1001]});
    let containers = many(600, |at| json!({"name": format!("c{at}"), "image": "image:1"}));
    let pod = json!({"metadata": {"name": "a"}, "spec": {"containers": containers}});
    let strings: Map<String, Value> =
        (0..9).map(|at| (format!("f{at}"), json!({"type": "string"}))).collect();
    let paths: Vec<Value> =
        strings.keys().map(|name| json!({"jsonPath": format!(".{name}")})).collect();
    vec![
        (named(json!({"name": text(254)})), 422, "no more than 253"),
        (named(json!({"name": "a", "labels": {"k": text(64)}})), 422, "no more than 63"),
        (named(json!({"name": "a", "annotations": {"k": text(256 << 10)}})), 422, "262144 bytes"),
        (post(CONFIG_MAPS, data), 422, "1048576 bytes"),
        (post(&managed, json!({"metadata": {"name": "a"}})), 422, "128 bytes"),
        (post(SLICES, slice), 422, "at most 1000 items"),
        (post(DEFINITIONS, definition("Gadget", strings.into(), &paths)), 422, "at most 8 items"),
        (widget("spec", many(3000, |_| json!({}))), 413, "the defaults of its definition"),
        (post(PODS, pod), 413, "the defaults of its LimitRanges"),
    ]
}

fn expressions() -> Vec<Case> {
    let checking = |expression: String| policy("validations", json!([{"expression": expression}]));
    let trivial = |count| many(count, |at| json!({"name": format!("v{at}"), "expression": "true"}));
    let unbounded = json!({"numbers": {"type": "array", "items": {"type": "integer"},
        "x-kubernetes-validations": [{"rule": QUADRATIC}]}});
    let all: Map<String, Value> = (0..101).map(|at| (format!("n{at}"), numbers())).collect();
    vec![
        (checking(format!("'{}' != ''", text(100_000))), 422, "limit 100000"),
        (checking(format!("{}true{}", "(".repeat(300), ")".repeat(300))), 422, "exceeded: 250"),
        (policy("variables", trivial(257)), 422, "at most 256 variables"),
        (policy("matchConditions", trivial(65)), 422, "at most 64 items"),
        (post(DEFINITIONS, definition("Gadget", unbounded, &[])), 422, "(the limit is 10000000)"),
        (post(DEFINITIONS, definition("Gadget", all.into(), &[])), 422, "(the limit is 100000000)"),
        (widget("numbers", many(700, |at| json!(at))), 422, "(the limit is 1000000)"),
    ]
}

/// Commands of `coracle ctl`, each with its standard input and a part of its refusal.
fn store_calls() -> Vec<(String, String, &'static str)> {
    let puts: Vec<String> = (0..129).map(|at| format!("put k{at} v")).collect();
    vec![
        ("put k".to_owned(), text((4 << 20) + 1), "request is too large"),
        ("put k".to_owned(), text(5 << 20), "larger than max"),
        ("txn".to_owned(), format!("\n{}\n\n\n", puts.join("\n")), "too many operations"),
        ("lease grant 9000000001".to_owned(), String::new(), "too large lease TTL"),
        (format!("user add a:{}", text(73)), String::new(), "exceeds 72 bytes"),
    ]
}

/// Asserts the code of the answer, and a part of its message.
fn expect(proxy: &Proxy, request: &Request, code: u16, part: &str) {
    let Request { method, path, content_type, body } = request;
    let answer = proxy.send(method, path, content_type, body.as_bytes());
    assert!(
        answer.code == code && answer.json()["message"].as_str().unwrap_or("").contains(part),
        "{method} {path} {body:.80}: expected {code} {part:?}, got {} {:.2000}",
        answer.code,
        answer.body
    );
}

/// The most memory that the cluster's process has had resident.
fn peak_kib(cluster: &Cluster) -> u64 {
    let status = fs::read_to_string(format!("/proc/{}/status", cluster.pid())).expect("it runs");
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("it has memory");
    peak.trim_end_matches("kB").trim().parse().expect("a number")
}

fn post(path: &str, object: Value) -> Request {
    post_text(path, JSON, object.to_string())
}

fn post_text(path: &str, content_type: &'static str, body: String) -> Request {
    Request { method: "POST", path: path.to_owned(), content_type, body }
}

fn patch(path: String, operations: Vec<Value>) -> Request {
    let body = Value::Array(operations).to_string();
    Request { method: "PATCH", path, content_type: "application/json-patch+json", body }
}

fn copy(from: &str, path: &str) -> Value {
    json!({"op": "copy", "from": from, "path": path})
}

fn text(bytes: usize) -> String {
    "x".repeat(bytes)
}

fn many(count: usize, item: impl Fn(usize) -> Value) -> Value {
    (0..count).map(item).collect()
}

/// An object of so many levels.
fn revision(name: &str, levels: usize) -> Value {
    let data = (2..levels).fold(json!({}), |inner, _| json!({"z": inner}));
    json!({"metadata": {"name": name}, "revision": 1, "data": data})
}

fn definition(kind: &str, properties: Value, selectable: &[Value]) -> Value {
    let plural = format!("{}s", kind.to_lowercase());
    let version = json!({"name": "v1", "served": true, "storage": true, "selectableFields": selectable,
        "schema": {"openAPIV3Schema": {"type": "object", "properties": properties}}});
    json!({"metadata": {"name": format!("{plural}.example.com")},
        "spec": {"group": "example.com", "scope": "Namespaced",
            "names": {"plural": plural, "kind": kind}, "versions": [version]}})
}

/// The schema of a list whose rule is estimated below the limit for a rule, but can cost more than one
/// evaluation may.
fn numbers() -> Value {
    json!({"type": "array", "maxItems": 700, "items": {"type": "integer"},
        "x-kubernetes-validations": [{"rule": QUADRATIC}]})
}

fn widget(field: &str, value: Value) -> Request {
    let mut widget =
        json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "a"}});
    widget[field] = value;
    post(WIDGETS, widget)
}

/// A policy that is valid but for this field of its spec.
fn policy(field: &str, value: Value) -> Request {
    let rule = json!({"apiGroups": ["example.com"], "apiVersions": ["v1"],
        "operations": ["CREATE"], "resources": ["widgets"]});
    let mut spec = json!({"matchConstraints": {"resourceRules": [rule]},
        "validations": [{"expression": "true"}]});
    spec[field] = value;
    post(POLICIES, json!({"metadata": {"name": "a"}, "spec": spec}))
}
