//! Extreme numbers, times, strings and lengths of lists in the fields of the kinds that controllers, scheduler and kubelet read.
//!
//! The fields come from the schema table, and the apiserver decides which values are valid. Each value gets
//! an object of its own, then `CORACLE_SEED` combines some. `extremes.json` lists the kinds in order, each
//! with what it adds to the apiserver's sample so that more of its fields are valid.

use std::sync::{Arc, Mutex};

use kubelet_lite::rest::{self, PatchKind};
use objects::fields::items;
use objects::schema::{self, Schema, Type};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::cluster::{Cluster, pod_path};
use crate::recorder::Recorder;

const SAMPLES: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../apiserver/tests/conformance/samples");
/// Objects of each kind that combine values, and the values in each.
const COMBINATIONS: (usize, usize) = (4, 4);
/// The server owns metadata, templates are tried as Pods, and the actions would open connections.
const SKIPPED: [&str; 5] =
    ["ObjectMeta", "PodTemplateSpec", "HTTPGetAction", "TCPSocketAction", "GRPCAction"];

/// The beginnings of the names of the objects with extreme values.
const NAMES: [&str; 3] = ["sample", "one-", "some-"];

/// Length of long strings and lists. The test of limits on a real node has the largest ones, in fewer fields.
const LONG_BYTES: usize = 16 << 10;
const LONG_LIST: usize = 300;
/// Stands for a list's first element, repeated.
const REPEATED: Value = Value::Null;
const MAX_PEAK_KIB: u64 = 512 << 10;

/// The extreme values of a type.
type Extremes = fn(&Type) -> Vec<Value>;

/// The path of a field, and a value for it.
type Change = (Vec<&'static str>, Value);

fn numbers(kind: &Type) -> Vec<Value> {
    match kind {
        Type::Int32 => vec![json!(i32::MIN), json!(0), json!(i32::MAX)],
        Type::Int64 => vec![json!(i64::MIN), json!(0), json!(i32::MAX), json!(i64::MAX)],
        Type::Double => vec![json!(f64::MIN), json!(f64::MAX)],
        Type::Time => vec![json!("0001-01-01T00:00:01Z"), json!("9999-12-30T22:00:00Z")],
        Type::MicroTime => {
            vec![json!("0001-01-01T00:00:01.000000Z"), json!("9999-12-30T22:00:00.999999Z")]
        }
        Type::Quantity => {
            ["-9223372036854775807", "0", "1n", "9223372036854775807"].map(Value::from).into()
        }
        Type::IntOrString => vec![json!(0), json!(i32::MAX), json!("100%"), json!("2147483647%")],
        Type::List(element) | Type::Map(element) => numbers(element),
        _ => Vec::new(),
    }
}

fn strings_and_counts(kind: &Type) -> Vec<Value> {
    match kind {
        Type::String => {
            let long = |piece: &str| piece.repeat(LONG_BYTES / piece.len());
            [long("a"), long("$(*/"), "\u{1b}é\n\0".to_owned()].map(Value::from).into()
        }
        Type::List(element) => [vec![REPEATED], strings_and_counts(element)].concat(),
        Type::Map(element) => {
            strings_and_counts(element).into_iter().filter(|one| *one != REPEATED).collect()
        }
        _ => Vec::new(),
    }
}

/// Repeats the first element of a list, under other names.
fn repeat(list: &mut Value, element: &Type) {
    let mut first = list.get(0).cloned().unwrap_or_default();
    match element.schema() {
        Some(schema) => make(&mut first, schema),
        None if first.is_null() => first = json!("a"),
        None => {}
    }
    let copy = |number: usize| {
        let mut copy = first.clone();
        let name = if copy.is_object() { copy.get_mut("name") } else { Some(&mut copy) };
        if let Some(Value::String(name)) = name.filter(|_| number > 0) {
            name.push_str(&number.to_string());
        }
        copy
    };
    *list = (0..LONG_LIST).map(copy).collect();
}

fn changes(extremes: Extremes, schema: &'static Schema, parent: &[&'static str]) -> Vec<Change> {
    let mut all = Vec::new();
    for field in &schema.fields {
        let path = [parent, &[field.name]].concat();
        match field.kind.schema() {
            Some(inner) if SKIPPED.contains(&inner.type_name()) => {}
            inner => {
                all.extend(extremes(&field.kind).into_iter().map(|one| (path.clone(), one)));
                all.extend(inner.into_iter().flat_map(|inner| changes(extremes, inner, &path)));
            }
        }
    }
    all
}

/// Makes an object that is missing, with its required strings.
fn make(object: &mut Value, schema: &Schema) {
    if object.is_null() {
        for field in &schema.fields {
            if field.required && matches!(field.kind, Type::String) {
                object[field.name] = json!(if field.name == "status" { "True" } else { "a" });
            }
        }
    }
}

fn set(object: &mut Value, schema: &Schema, path: &[&str], extreme: &Value) {
    make(object, schema);
    let field = schema.field(path[0]).expect("a path from the schema");
    set_within(&mut object[field.name], &field.kind, &path[1..], extreme);
}

/// Follows the first element of a list, and all entries of a map.
fn set_within(value: &mut Value, kind: &Type, path: &[&str], extreme: &Value) {
    match (kind, kind.schema()) {
        (Type::List(element), _) if path.is_empty() && *extreme == REPEATED => {
            repeat(value, element)
        }
        (Type::List(element), _) => {
            if value.get(0).is_none() {
                *value = json!([null]);
            }
            set_within(&mut value[0], element, path, extreme);
        }
        (Type::Map(element), _) => {
            if value.is_null() {
                *value = json!({"memory": null});
            }
            for entry in value.as_object_mut().expect("a map").values_mut() {
                set_within(entry, element, path, extreme);
            }
        }
        (_, Some(schema)) => set(value, schema, path, extreme),
        (_, None) => *value = extreme.clone(),
    }
}

/// False if the server has refused the request as invalid.
fn is_accepted<T>(result: kube::Result<T>, what: &Value) -> bool {
    let Err(error) = result else { return true };
    assert!(
        matches!(rest::code(&error), Some(400 | 403 | 409 | 413 | 422)),
        "{error}: {:.2000}",
        what.to_string()
    );
    false
}

struct Kind {
    schema: &'static Schema,
    collection: String,
    sample: Value,
    has_status: bool,
}

impl Kind {
    fn new(resource: &str, additions: &Value) -> Self {
        let row = resources::resource::builtin()
            .into_iter()
            .find(|row| row.group_resource() == resource && row.conversion.is_none())
            .unwrap_or_else(|| panic!("no resource {resource}"));
        let text = std::fs::read_to_string(format!("{SAMPLES}/{resource}.json"));
        let sample = text.map_or(json!({}), |text| serde_json::from_str(&text).expect("JSON"));
        let mut sample = objects::patch::merge(&sample, additions);
        sample["apiVersion"] = json!(row.api_version());
        sample["kind"] = json!(row.kind);
        sample["metadata"]["name"] = json!("sample");
        let root = if row.group.is_empty() { "api" } else { "apis" };
        let scope = match sample["metadata"]["namespace"].as_str() {
            _ if !row.namespaced => String::new(),
            namespace => format!("/namespaces/{}", namespace.unwrap_or("owners")),
        };
        Self {
            schema: schema::lookup(&row.group, &row.version, &row.kind).expect("a built-in kind"),
            collection: format!("/{root}/{}{scope}/{}", row.api_version(), row.plural),
            sample,
            has_status: row.has_status(),
        }
    }

    /// Creates an object with the changes, or writes them to the status of the sample. True if accepted.
    async fn write(&self, cluster: &Cluster, name: String, changes: &[&Change]) -> bool {
        let mut object = self.sample.clone();
        for (path, extreme) in changes {
            set(&mut object, self.schema, path, extreme);
        }
        let is_status = self.has_status && changes.iter().all(|(path, _)| path[0] == "status");
        let result: kube::Result<Value> = if is_status {
            let path = format!("{}/sample/status", self.collection);
            let patch = json!({"status": object["status"]});
            rest::patch(&cluster.admin, &path, PatchKind::Merge, &patch).await
        } else {
            object["metadata"]["name"] = json!(name);
            rest::create(&cluster.admin, &self.collection, &object).await
        };
        is_accepted(result, &object)
    }

    /// Returns the changes that are valid.
    async fn try_all(
        &self,
        cluster: &Cluster,
        extremes: Extremes,
        random: &mut StdRng,
    ) -> Vec<Change> {
        cluster.create(&self.collection, &self.sample).await;
        let mut valid = Vec::new();
        for (number, change) in changes(extremes, self.schema, &[]).into_iter().enumerate() {
            if self.write(cluster, format!("one-{number}"), &[&change]).await {
                valid.push(change);
            }
        }
        for number in 0..COMBINATIONS.0.min(valid.len()) {
            let some: Vec<&Change> = valid.sample(random, COMBINATIONS.1).collect();
            self.write(cluster, format!("some-{number}"), &some).await;
        }
        valid
    }
}

/// Returns once a new Deployment has passed through the queues of controllers, scheduler and kubelet.
async fn roll_out(cluster: &Cluster, name: &str) {
    let path = "/apis/apps/v1/namespaces/default/deployments";
    let spec = json!({"containers": [{"name": "c", "image": "hello:1"}],
        "nodeSelector": {"kubernetes.io/hostname": "n1"}, "tolerations": [{"operator": "Exists"}]});
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
        "spec": {"selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": spec}}});
    cluster.create(path, &deployment).await;
    let is_ready = |deployment: &Value| deployment["status"]["readyReplicas"] == 1;
    cluster.until(&format!("{path}/{name}"), "ready", is_ready).await;
}

/// A quota in `owners` keeps two billion replicas from being created.
async fn make_namespaces(cluster: &Cluster) {
    for name in ["owners", "quotas"] {
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        cluster.create("/api/v1/namespaces", &namespace).await;
    }
    let path = "/api/v1/namespaces/owners/resourcequotas";
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "pods"},
        "spec": {"hard": {"pods": "20"}}});
    cluster.create(path, &quota).await;
    let is_counted = |quota: &Value| quota["status"]["used"]["pods"] == "0";
    cluster.until(&format!("{path}/pods"), "in force", is_counted).await;
}

/// Lets the pods' tolerations run, then deletes the pods with the longest grace period.
async fn end_pods(cluster: &Cluster) {
    let taint = json!({"spec": {"taints": [{"key": "extreme", "effect": "NoExecute"}]}});
    let tainted =
        rest::patch::<Value>(&cluster.admin, "/api/v1/nodes/n1", PatchKind::Merge, &taint);
    tainted.await.expect("a taint");
    roll_out(cluster, "tainted").await;
    let pods = cluster.get("/api/v1/namespaces/default/pods").await.expect("a list");
    for pod in items(&pods, "items") {
        let path = pod_path(pod["metadata"]["name"].as_str().expect("a name"));
        match rest::delete(&cluster.admin, &path, &json!({"gracePeriodSeconds": i64::MAX})).await {
            Err(error) if rest::is_not_found(&error) => {}
            result => _ = is_accepted(result, pod),
        }
    }
    roll_out(cluster, "last").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn extreme_values_panic_no_controller_scheduler_or_kubelet() {
    assert_eq!(try_kinds(numbers).await, [""; 0], "these took no extreme number");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn extreme_values_of_strings_and_lists_panic_nothing_and_take_bounded_memory() {
    let untouched = try_kinds(strings_and_counts).await;
    assert!(!untouched.iter().any(|resource| resource == "pods"), "{untouched:?}");
    let status = std::fs::read_to_string("/proc/self/status").expect("readable");
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("a peak");
    let peak: u64 = peak.trim_end_matches("kB").trim().parse().expect("a number");
    assert!(peak < MAX_PEAK_KIB, "the cluster took {peak} KiB");
}

/// Returns the resources for which no value was valid.
async fn try_kinds(extremes: Extremes) -> Vec<String> {
    // The components catch their panics, so only the hook sees them all.
    static PANICS: Mutex<Vec<String>> = Mutex::new(Vec::new());
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        PANICS.lock().unwrap().push(panic.to_string());
        print(panic);
    }));
    // A cache skips an object that it cannot decode, and only its warning tells.
    let log = tempfile::NamedTempFile::new().expect("a file");
    let subscriber = tracing_subscriber::fmt().with_env_filter("client::cache=warn");
    // Tests that share a process share the first subscriber.
    _ = subscriber.with_writer(log.reopen().expect("writable")).try_init();
    let seed: u64 = std::env::var("CORACLE_SEED").map_or(1, |text| text.parse().expect("a number"));
    let mut random = StdRng::seed_from_u64(seed);

    let cluster = Cluster::with(Arc::new(Recorder::new())).await;
    let _kubelet = cluster.kubelet_with(|config| config.capacity.pods = 1000).await;
    let cancel = CancellationToken::new();
    let _running = cancel.clone().drop_guard();
    let controllers = controller_manager::Config::new(cluster.connector.clone());
    tokio::spawn(controller_manager::run(controllers, cancel.clone()));
    let scheduling =
        scheduler::Config { seed, ..scheduler::Config::new(cluster.connector.clone()) };
    tokio::spawn(scheduler::run(scheduling, cancel));
    make_namespaces(&cluster).await;

    let kinds: Vec<(String, Value)> =
        serde_json::from_str(include_str!("extremes.json")).expect("pairs");
    let mut untouched = Vec::new();
    for (resource, additions) in kinds {
        let valid = Kind::new(&resource, &additions).try_all(&cluster, extremes, &mut random).await;
        untouched.extend(valid.is_empty().then_some(resource));
    }
    roll_out(&cluster, "first").await;
    end_pods(&cluster).await;
    let panics = PANICS.lock().unwrap().clone();
    assert!(panics.is_empty(), "with CORACLE_SEED={seed}: {panics:#?}");
    let warnings = std::fs::read_to_string(log).expect("readable");
    let is_skipped = |line: &&str| {
        line.contains("does not parse") && NAMES.iter().any(|name| line.contains(name))
    };
    let skipped: Vec<&str> = warnings.lines().filter(is_skipped).collect();
    assert!(skipped.is_empty(), "with CORACLE_SEED={seed}:\n{}", skipped.join("\n"));
    untouched
}
