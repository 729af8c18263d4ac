//! The facts, pods, events and plots of one object.

use std::collections::HashSet;

use diagnosis::fields::{elements, name, namespace, text};
use diagnosis::{Health, Kind, Problem, Reference, excerpt};
use serde_json::{Value, json};

use super::applications::{Column, column};
use super::events::{involved, last_seen, newest, occurrences};
use super::owners::{custom_owner, workload};
use super::picture::template;
use super::summary::{Pod, statuses};
use super::{Picture, Series};

/// Pods in the detail of a workload. Broken ones come first.
const MAX_PODS: usize = 500;
const MAX_EVENTS: usize = 100;
const MAX_PROBLEMS: usize = 3;
/// The fields that are shown. Variables, arguments and annotations are not among them, since they may hold secrets.
const FACTS: [(&str, &str); 12] = [
    ("Created", "/metadata/creationTimestamp"),
    ("Node", "/spec/nodeName"),
    ("Address", "/status/podIP"),
    ("Address", "/spec/clusterIP"),
    ("Class", "/spec/ingressClassName"),
    ("Class", "/spec/storageClassName"),
    ("Volume", "/spec/volumeName"),
    ("Last run", "/status/lastScheduleTime"),
    ("Pod network", "/spec/podCIDR"),
    ("System", "/status/nodeInfo/osImage"),
    ("Kernel", "/status/nodeInfo/kernelVersion"),
    ("Runtime", "/status/nodeInfo/containerRuntimeVersion"),
];

/// `None` unless the object is on the map, a pod or a node.
pub fn detail(picture: &Picture, series: &Series, object: &Reference) -> Option<Value> {
    let found = picture.facts.state.find(object);
    if !picture.shows(object) {
        return None;
    }
    let mut pods = picture.pods(object);
    pods.truncate(MAX_PODS);
    let listed: Vec<_> = pods.iter().map(|pod| with_containers(picture, pod)).collect();
    let measured = if object.kind == Kind::Node { Kind::Node } else { Kind::Pod };
    let mut notes = Vec::new();
    notes.extend(
        series
            .usage_faults
            .get(&measured)
            .map(|why| format!("CPU and memory are not measured: {why}.")),
    );
    if matches!(column(object.kind), Column::Route | Column::Service) {
        notes.extend(
            series
                .requests_fault
                .as_ref()
                .map(|why| format!("Counts of requests are missing: {why}.")),
        );
    }
    Some(json!({
        "facts": found.map(facts).unwrap_or_default(), "pods": listed, "events": events(picture, object, &pods),
        "plots": series.plots(object), "notes": notes, "problems": problems(picture, object, &pods),
    }))
}

/// The problems of an object, of its owner and of its broken pods. A problem names one pod, and the workloads of those
/// like it.
fn problems<'a>(picture: &'a Picture, object: &Reference, pods: &[&Value]) -> Vec<&'a Problem> {
    let mut subjects = HashSet::from([object.clone()]);
    if object.kind != Kind::Node {
        for pod in pods.iter().filter(|pod| picture.health(pod) == Health::Broken) {
            let pod = Reference::to(Kind::Pod, pod);
            subjects.extend([workload(&picture.facts.state, &pod), pod]);
        }
    }
    let owner = picture.facts.state.find(object).and_then(custom_owner);
    let own = picture.diagnosis.problems.iter().filter(|problem| {
        problem.object.iter().chain(&problem.affects).any(|named| subjects.contains(named))
            || owner.is_some_and(|owner| owner.is_subject_of(problem))
    });
    own.take(MAX_PROBLEMS).collect()
}

/// The container that keeps a pod from being ready. One that has failed counts also in the moments in which it runs again.
fn failing_container(pod: &Value, health: Health) -> Option<&Value> {
    let unready = || {
        statuses(pod).filter(|status| {
            status["ready"] != true && status["state"]["terminated"]["exitCode"] != 0
        })
    };
    let failed = unready().find(|status| {
        status["state"]["terminated"].is_object() || status["lastState"]["terminated"].is_object()
    });
    let waiting = unready().next().filter(|_| health == Health::Broken);
    failed.or(waiting).map(|status| &status["name"])
}

fn with_containers(picture: &Picture, pod: &Value) -> Value {
    let containers = ["containers", "initContainers", "ephemeralContainers"]
        .into_iter()
        .flat_map(|list| elements(&pod["spec"][list]));
    let mut names: Vec<_> = containers.map(|container| &container["name"]).collect();
    let default = &pod["metadata"]["annotations"]["kubectl.kubernetes.io/default-container"];
    let failing = failing_container(pod, picture.health(pod));
    if let Some(place) = names.iter().position(|name| *name == failing.unwrap_or(default)) {
        names[..=place].rotate_right(1);
    }
    let mut shown = json!(Pod::new(picture, pod));
    shown["containers"] = json!(names);
    shown
}

fn facts(object: &Value) -> Vec<(&'static str, String)> {
    let pod = template(object);
    let images: Vec<_> =
        elements(&pod["spec"]["containers"]).iter().map(|it| text(it, "/image")).collect();
    let ports = elements(&object["spec"]["ports"]).iter();
    let ports: Vec<_> = ports.map(|it| format!("{} → {}", it["port"], it["targetPort"])).collect();
    let derived = [
        ("Images", images.join(", ")),
        ("Ports", ports.join(", ")),
        ("Selector", pairs(&object["spec"]["selector"])),
        (
            if std::ptr::eq(pod, object) { "Labels" } else { "Labels of pods" },
            pairs(&pod["metadata"]["labels"]),
        ),
    ];
    let plain = FACTS.map(|(label, pointer)| (label, text(object, pointer).to_owned()));
    let all = derived.into_iter().chain(plain).filter(|(_, text)| !text.is_empty());
    all.map(|(label, text)| (label, excerpt(&text))).collect()
}

fn pairs(labels: &Value) -> String {
    let pairs = labels.as_object().into_iter().flatten();
    pairs
        .filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?)))
        .collect::<Vec<_>>()
        .join(", ")
}

fn events(picture: &Picture, object: &Reference, pods: &[&Value]) -> Vec<Value> {
    let state = &picture.facts.state;
    let mut subjects =
        HashSet::from([[object.kind.name(), object.namespace.as_str(), object.name.as_str()]]);
    if object.kind != Kind::Node {
        subjects.extend(pods.iter().map(|pod| ["Pod", namespace(pod), name(pod)]));
    }
    // These tell why a workload has no pods.
    for kind in [Kind::ReplicaSet, Kind::Job] {
        for part in state.within(kind, &object.namespace) {
            let owner = &part["metadata"]["ownerReferences"][0];
            if owner["kind"] == object.kind.name() && owner["name"] == object.name {
                subjects.insert([kind.name(), namespace(part), name(part)]);
            }
        }
    }
    let own = picture.facts.events().filter(|event| subjects.contains(&involved(event)));
    let shown = newest(own.collect(), MAX_EVENTS).into_iter().map(|event| {
        json!({
            "time": last_seen(event), "object": involved(event).join("/"), "warning": event["type"] == "Warning",
            "reason": excerpt(text(event, "/reason")), "message": diagnosis::event_message(state, event), "count": occurrences(event),
        })
    });
    shown.collect()
}
