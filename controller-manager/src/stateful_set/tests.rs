//! Tables of the next step.

use std::sync::Arc;

use serde_json::{Value, json};

use super::plan::Step::{Create, Delete};
use super::plan::{State, Step};
use crate::fixtures::{at, object, versioned_pod};

/// Three replicas; `pods` has one letter of [`versioned_pod`] per ordinal.
fn steps(mut spec: Value, pods: &str) -> Vec<Step> {
    spec["replicas"] = 3.into();
    let pods = pods.char_indices().filter(|(_, state)| *state != '-');
    let pods = pods.map(|(ordinal, state)| (ordinal, Arc::new(versioned_pod(state)))).collect();
    State {
        set: &object("web", spec),
        pods: &pods,
        current_revision: "old",
        update_revision: "new",
        now: at(0),
    }
    .plan()
}

#[test]
fn ordered_and_parallel() {
    let rows: [(&str, &[Step], &[Step]); 10] = [
        ("", &[Create(0)], &[Create(0), Create(1), Create(2)]),
        ("Nn", &[], &[Create(2)]),
        ("NfN", &[Delete(1)], &[Delete(1)]),
        ("NNNNN", &[Delete(4)], &[Delete(4), Delete(3)]),
        ("NNNNt", &[], &[Delete(3)]),
        ("NNNnn", &[], &[Delete(4), Delete(3)]),
        ("OOO", &[Delete(2)], &[Delete(2)]),
        ("OO-", &[Create(2)], &[Create(2)]),
        ("OOn", &[], &[]),
        ("NNo", &[], &[Delete(2)]),
    ];
    for (pods, ordered, parallel) in rows {
        assert_eq!(steps(json!({}), pods), ordered, "{pods}");
        assert_eq!(steps(json!({"podManagementPolicy": "Parallel"}), pods), parallel, "{pods}");
    }
}

#[test]
fn limits_of_an_update() {
    let rolling = |limits: Value| json!({"updateStrategy": {"rollingUpdate": limits}});
    assert_eq!(steps(rolling(json!({"partition": 2})), "OON"), []);
    assert_eq!(steps(rolling(json!({"maxUnavailable": "70%"})), "OOO"), [Delete(2), Delete(1)]);
    assert_eq!(steps(json!({"updateStrategy": {"type": "OnDelete"}}), "OOO"), []);
    assert_eq!(steps(json!({"minReadySeconds": 5}), "N"), []);
    assert_eq!(steps(json!({"ordinals": {"start": 1}}), "NNNN"), [Delete(0)]);
}
