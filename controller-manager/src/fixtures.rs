//! Objects for tests.

use client::light::{Node, NodeCondition, Pod, PodCondition};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::json;

use crate::clock::stamp;
use crate::objects::{ReplicaSet, Template};

pub fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).expect("a time of our century")
}

pub fn meta(name: &str) -> ObjectMeta {
    ObjectMeta {
        name: Some(name.to_owned()),
        namespace: Some("default".to_owned()),
        uid: Some(format!("uid-{name}")),
        labels: Some([("app".to_owned(), "web".to_owned())].into()),
        ..ObjectMeta::default()
    }
}

/// A Pod in `default`, labelled `app: web`.
pub fn pod(name: &str) -> Pod {
    Pod { metadata: meta(name).into(), ..Pod::default() }
}

pub fn on_node(mut pod: Pod, node: &str) -> Pod {
    pod.spec.node_name = Some(node.into());
    pod
}

pub fn with_phase(mut pod: Pod, phase: &str) -> Pod {
    pod.status.phase = Some(phase.into());
    pod
}

pub fn created_at(mut pod: Pod, second: i64) -> Pod {
    pod.metadata.creation_timestamp = Some(stamp(at(second)));
    pod
}

pub fn terminating(mut pod: Pod) -> Pod {
    pod.metadata.deletion_timestamp = Some(stamp(at(1)));
    pod
}

pub fn ready_at(mut pod: Pod, second: i64) -> Pod {
    *pod.status.conditions = vec![PodCondition {
        type_: "Ready".to_owned(),
        status: "True".to_owned(),
        last_transition_time: Some(stamp(at(second))),
        ..PodCondition::default()
    }];
    pod
}

/// A ReplicaSet in `default` of Pods labelled `app: web`.
pub fn replica_set(name: &str, replicas: i32) -> ReplicaSet {
    let mut set = ReplicaSet { metadata: meta(name), ..ReplicaSet::default() };
    set.spec.replicas = Some(replicas);
    set.spec.selector.match_labels = set.metadata.labels.clone();
    set.spec.template = Template::of(&json!({"metadata": {"labels": {"app": "web"}}, "spec": {}}));
    set
}

/// A node whose condition Ready has this status.
pub fn node(name: &str, ready: &str) -> Node {
    let mut node = Node::default();
    node.metadata.name = Some(name.to_owned());
    node.status.conditions = vec![NodeCondition {
        type_: "Ready".to_owned(),
        status: ready.to_owned(),
        ..NodeCondition::default()
    }];
    node
}

/// An object of any kind with this spec.
pub fn object<K: serde::de::DeserializeOwned>(name: &str, spec: serde_json::Value) -> K {
    let text = json!({"metadata": meta(name), "spec": spec}).to_string();
    serde_json::from_str(&text).expect("a valid spec")
}

/// A Pod named by its state: `o`ld or `n`ew revision (capital if ready), `f`ailed, `t`erminating.
pub fn versioned_pod(state: char) -> Pod {
    let mut pod =
        with_phase(pod(&state.to_string()), if state == 'f' { "Failed" } else { "Running" });
    let revision = if matches!(state, 'o' | 'O') { "old" } else { "new" };
    pod.metadata.labels = Some([(crate::revision::REVISION_LABEL.into(), revision.into())].into());
    pod.metadata.deletion_timestamp = (state == 't').then(|| stamp(at(0)));
    if state.is_uppercase() { ready_at(pod, 0) } else { pod }
}
