//! FlowSchemas and PriorityLevelConfigurations that every cluster has, with fixed specs.

use serde_json::{Value, json};

use super::GROUP;
use objects::fields::text;

pub(super) const LEVELS: &str = "prioritylevelconfigurations";
pub(super) const SCHEMAS: &str = "flowschemas";

/// The mandatory objects, each with the plural of its resource.
pub fn mandatory() -> Vec<(&'static str, Value)> {
    let object = |kind: &str, name: &str, spec: Value| {
        json!({"apiVersion": format!("{GROUP}/v1"), "kind": kind, "spec": spec,
            "metadata": {"name": name,
                "annotations": {"apf.kubernetes.io/autoupdate-spec": "true"}}})
    };
    let level = |name, spec| (LEVELS, object("PriorityLevelConfiguration", name, spec));
    let schema = |name, spec| (SCHEMAS, object("FlowSchema", name, spec));
    vec![
        level(
            "exempt",
            json!({"type": "Exempt",
                "exempt": {"nominalConcurrencyShares": 0, "lendablePercent": 0}}),
        ),
        level(
            "catch-all",
            json!({"type": "Limited", "limited": {"nominalConcurrencyShares": 5,
                "lendablePercent": 0, "limitResponse": {"type": "Reject"}}}),
        ),
        schema(
            "exempt",
            json!({"matchingPrecedence": 1, "priorityLevelConfiguration": {"name": "exempt"},
                "rules": [everything_of(&["system:masters"])]}),
        ),
        schema(
            "catch-all",
            json!({"matchingPrecedence": 10000,
                "priorityLevelConfiguration": {"name": "catch-all"},
                "distinguisherMethod": {"type": "ByUser"},
                "rules": [everything_of(&["system:unauthenticated", "system:authenticated"])]}),
        ),
    ]
}

/// A rule for all requests of the groups.
fn everything_of(groups: &[&str]) -> Value {
    let subjects: Vec<Value> =
        groups.iter().map(|group| json!({"kind": "Group", "group": {"name": group}})).collect();
    json!({
        "subjects": subjects,
        "resourceRules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"],
            "clusterScope": true, "namespaces": ["*"]}],
        "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}],
    })
}

/// The fixed spec of the object with this name.
pub(super) fn fixed_spec(plural: &str, name: &str) -> Option<Value> {
    let mut objects = mandatory().into_iter();
    let (_, fixed) =
        objects.find(|(kind, object)| *kind == plural && text(object, "metadata.name") == name)?;
    fixed.get("spec").cloned()
}
