//! Taints that follow from a node's conditions.

use client::light::{Node, Taint};
use jiff::Timestamp;

use crate::clock::stamp;

pub const NO_EXECUTE: &str = "NoExecute";
const NO_SCHEDULE: &str = "NoSchedule";

const NOT_READY: &str = "node.kubernetes.io/not-ready";
const UNREACHABLE: &str = "node.kubernetes.io/unreachable";
const UNSCHEDULABLE: &str = "node.kubernetes.io/unschedulable";

/// Condition, its unhealthy status, and the taint for it.
const CONDITION_TAINTS: [(&str, &str, &str); 6] = [
    ("Ready", "False", NOT_READY),
    ("Ready", "Unknown", UNREACHABLE),
    ("MemoryPressure", "True", "node.kubernetes.io/memory-pressure"),
    ("DiskPressure", "True", "node.kubernetes.io/disk-pressure"),
    ("PIDPressure", "True", "node.kubernetes.io/pid-pressure"),
    ("NetworkUnavailable", "True", "node.kubernetes.io/network-unavailable"),
];

/// Change to the NoExecute taint of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoExecuteChange {
    /// Add the taint that matches its readiness.
    Add,
    /// Only update a taint that exists already.
    Update,
    /// Remove it, whatever the node's readiness.
    Remove,
}

/// Key of the NoExecute taint that matches the node's readiness.
pub fn no_execute_key(node: &Node) -> Option<&'static str> {
    match node.condition("Ready").map(|ready| ready.status.as_str()) {
        Some("False") => Some(NOT_READY),
        Some("Unknown") => Some(UNREACHABLE),
        _ => None,
    }
}

/// True if the node has a NoExecute taint of ours.
pub fn has_no_execute(node: &Node) -> bool {
    node.spec.taints.iter().any(|taint| is_ours(taint) && taint.effect == NO_EXECUTE)
}

/// The node's new taints, if they differ from the current ones. Taints that are not ours are kept.
pub fn plan(node: &Node, no_execute_change: NoExecuteChange, now: Timestamp) -> Option<Vec<Taint>> {
    let wanted = wanted(node, no_execute_change);
    let old = &node.spec.taints;
    let same =
        |taint: &Taint, (key, effect): (&str, &str)| taint.key == key && taint.effect == effect;
    let mut taints: Vec<Taint> = old
        .iter()
        .filter(|taint| !is_ours(taint) || wanted.iter().any(|wanted| same(taint, *wanted)))
        .cloned()
        .collect();
    for (key, effect) in wanted {
        if !taints.iter().any(|taint| same(taint, (key, effect))) {
            taints.push(Taint {
                key: key.to_owned(),
                effect: effect.to_owned(),
                time_added: Some(stamp(now)),
                value: None,
            });
        }
    }
    (taints != *old).then_some(taints)
}

fn wanted(node: &Node, no_execute_change: NoExecuteChange) -> Vec<(&'static str, &'static str)> {
    let bad = CONDITION_TAINTS.iter().filter(|(kind, status, _)| {
        node.condition(kind).is_some_and(|condition| condition.status == *status)
    });
    let mut wanted: Vec<_> = bad.map(|(_, _, key)| (*key, NO_SCHEDULE)).collect();
    if node.spec.unschedulable {
        wanted.push((UNSCHEDULABLE, NO_SCHEDULE));
    }
    let due = match no_execute_change {
        NoExecuteChange::Add => true,
        NoExecuteChange::Update => has_no_execute(node),
        NoExecuteChange::Remove => false,
    };
    wanted.extend(no_execute_key(node).filter(|_| due).map(|key| (key, NO_EXECUTE)));
    wanted
}

/// True for taints that this controller adds and removes.
fn is_ours(taint: &Taint) -> bool {
    let by_condition = CONDITION_TAINTS.iter().any(|(_, _, key)| *key == taint.key);
    match taint.effect.as_str() {
        NO_SCHEDULE => by_condition || taint.key == UNSCHEDULABLE,
        NO_EXECUTE => taint.key == NOT_READY || taint.key == UNREACHABLE,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{at, node};
    use NoExecuteChange::{Add, Remove, Update};

    fn text(taints: &[Taint]) -> Vec<String> {
        let mut all: Vec<String> = taints
            .iter()
            .map(|taint| {
                format!("{}:{}", taint.key.replace("node.kubernetes.io/", ""), taint.effect)
            })
            .collect();
        all.sort();
        all
    }

    fn taint(text: &str) -> Taint {
        let (key, effect) = text.split_once(':').expect("key:effect");
        let key = match key {
            "other" => key.to_owned(),
            ours => format!("node.kubernetes.io/{ours}"),
        };
        Taint { key, effect: effect.to_owned(), ..Taint::default() }
    }

    #[test]
    fn follow_the_conditions() {
        let schedule = "unreachable:NoSchedule";
        let execute = "unreachable:NoExecute";
        let (other, not_ready) = ("other:NoExecute", "not-ready:NoExecute");
        let cases: [(&str, &[&str], NoExecuteChange, &[&str]); 9] = [
            ("True", &[], Add, &[]),
            ("True", &["not-ready:NoSchedule", execute, other], Update, &[other]),
            ("False", &[], Add, &[not_ready, "not-ready:NoSchedule"]),
            ("Unknown", &[], Update, &[schedule]),
            ("Unknown", &[schedule], Add, &[execute, schedule]),
            ("Unknown", &[not_ready], Update, &[execute, schedule]),
            ("Unknown", &[execute, schedule], Update, &[execute, schedule]),
            ("Unknown", &[execute, schedule], Remove, &[schedule]),
            ("True", &["unschedulable:NoSchedule"], Add, &[]),
        ];
        for (ready, before, no_execute_change, expected) in cases {
            let mut node = node("n", ready);
            node.spec.taints = before.iter().map(|text| taint(text)).collect();
            let after = plan(&node, no_execute_change, at(1));
            let after = after.unwrap_or_else(|| node.spec.taints.clone());
            assert_eq!(text(&after), expected, "{ready} {before:?} {no_execute_change:?}");
            node.spec.taints = after;
            assert_eq!(
                plan(&node, no_execute_change, at(2)),
                None,
                "planning twice changes nothing"
            );
        }
    }

    #[test]
    fn a_cordon_and_pressure_are_taints_too() {
        let mut node = node("n", "True");
        node.spec.unschedulable = true;
        node.status.conditions.push(client::light::NodeCondition {
            type_: "DiskPressure".into(),
            status: "True".into(),
            ..Default::default()
        });
        let taints = plan(&node, Add, at(1)).expect("there is something to say");
        assert_eq!(text(&taints), ["disk-pressure:NoSchedule", "unschedulable:NoSchedule"]);
    }
}
