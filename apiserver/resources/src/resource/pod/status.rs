//! Updates of a pod's status, which the kubelet and the scheduler make.

use std::collections::{BTreeMap, BTreeSet};

use base::order::CollectOrdered;
use serde_json::Value;

use crate::resource::checks;
use objects::fields::{at, has, items, items_mut, number, restore, text};
use objects::validation::{FieldError, ip, names, values};

/// Conditions whose names have no domain.
const CONDITIONS: [&str; 3] = ["PodScheduled", "Ready", "Initialized"];
const NO_RESTART: &str = "may not be transitioned to non-terminated state";

/// Keeps what a status update cannot change or clear: owners, the QoS class, the generated claims, and which
/// generation of the pod a condition is about.
pub(super) fn prepare(pod: &mut Value, old: &Value) {
    restore(pod, old, "spec");
    if let (Some(metadata), Some(before)) = (pod.get_mut("metadata"), old.get("metadata")) {
        restore(metadata, before, "ownerReferences");
    }
    let (Some(status), Some(before)) = (pod.get_mut("status"), old.get("status")) else { return };
    if text(status, "qosClass").is_empty() {
        restore(status, before, "qosClass");
    }
    if number(status, "observedGeneration") == 0 {
        restore(status, before, "observedGeneration");
    }
    for field in ["resourceClaimStatuses", "extendedResourceClaimStatus"] {
        if !has(status, field) {
            restore(status, before, field);
        }
    }
    // Several conditions of one type are allowed.
    let mut known: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for condition in items(before, "conditions").iter().rev() {
        known.entry(text(condition, "type")).or_default().push(condition);
    }
    for condition in items_mut(status, "conditions") {
        let before = known.get_mut(text(condition, "type")).and_then(Vec::pop);
        if let Some(before) = before.filter(|_| number(condition, "observedGeneration") == 0) {
            restore(condition, before, "observedGeneration");
        }
    }
}

/// Validates the new status.
pub(super) fn validate(pod: &Value, old: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (condition, path) in values::each(pod, "status.conditions", "") {
        errors.extend(validate_generation(condition, &path));
        let kind = text(condition, "type");
        if !CONDITIONS.contains(&kind) {
            errors.extend(values::form(format!("{path}.Type"), kind, names::qualified_name));
        }
    }
    let claims: BTreeSet<_> =
        items(pod, "spec.resourceClaims").iter().map(|claim| text(claim, "name")).collect_set();
    let mut seen = BTreeSet::new();
    for (claim, path) in values::each(pod, "status.resourceClaimStatuses", "") {
        errors.extend(checks::unique(&mut seen, format!("{path}.name"), text(claim, "name")));
        errors.extend(values::optional_form(
            claim,
            "resourceClaimName",
            &path,
            names::dns1123_subdomain,
        ));
        if !claims.contains(text(claim, "name")) {
            let detail = "must match the name of an entry in `spec.resourceClaims`";
            errors.push(FieldError::invalid(format!("{path}.name"), text(claim, "name"), detail));
        }
    }
    errors.extend(validate_nomination(pod, old));
    if let Some(status) = at(pod, "status") {
        errors.extend(validate_generation(status, "status"));
    }
    errors.extend(validate_addresses(pod, "podIPs"));
    let first = items(pod, "status.hostIPs").first().map(|address| text(address, "ip"));
    if let Some(first) = first.filter(|first| *first != text(pod, "status.hostIP")) {
        let detail = "must be equal to `hostIP`";
        errors.push(FieldError::invalid("status.hostIPs[0].ip", first, detail));
    }
    errors.extend(validate_addresses(pod, "hostIPs"));
    errors.extend(values::unchanged(pod, old, "status.qosClass"));
    for (statuses, containers) in [
        ("containerStatuses", "containers"),
        ("initContainerStatuses", "initContainers"),
        ("ephemeralContainerStatuses", "ephemeralContainers"),
    ] {
        errors.extend(validate_restarts(pod, old, statuses, containers));
        for (status, path) in values::each(pod, &format!("status.{statuses}"), "") {
            errors.extend(validate_user(status, &path));
        }
    }
    errors
}

fn validate_user(status: &Value, path: &str) -> Vec<FieldError> {
    let within = |holder, field, path: &str, most: u32| {
        checks::within(
            holder,
            field,
            path,
            0..=i64::from(most),
            &format!("must be between 0 and {most}, inclusive"),
        )
    };
    let most_group = i32::MAX.unsigned_abs();
    let mut errors = Vec::from_iter(within(status, "user.linux.uid", path, u32::MAX));
    errors.extend(within(status, "user.linux.gid", path, most_group));
    for (group, path) in values::each(status, "user.linux.supplementalGroups", path) {
        errors.extend(
            within(group, "", &path, most_group).map(|error| FieldError { field: path, ..error }),
        );
    }
    errors
}

fn validate_generation(holder: &Value, path: &str) -> Option<FieldError> {
    checks::within(holder, "observedGeneration", path, 0.., "must be a non-negative integer")
}

/// The scheduler nominates a node for a pod that waits for others to leave it.
fn validate_nomination(pod: &Value, old: &Value) -> Vec<FieldError> {
    const PATH: &str = "status.nominatedNodeName";
    let node = text(pod, PATH);
    if node.is_empty() || node == text(old, PATH) {
        return Vec::new();
    }
    let mut errors = values::form(PATH, node, names::dns1123_subdomain);
    if !text(old, "spec.nodeName").is_empty()
        && kubernetes::is_enabled("ClearingNominatedNodeNameAfterBinding")
    {
        let detail = "may not be set on pods that are already bound to a node";
        errors.push(FieldError::forbidden(PATH, detail));
    }
    errors
}

/// A pod and its node have one address of each IP family at most.
fn validate_addresses(pod: &Value, field: &str) -> Vec<FieldError> {
    let path = format!("status.{field}");
    let addresses = items(pod, &path);
    let mut errors: Vec<FieldError> = addresses
        .iter()
        .enumerate()
        .flat_map(|(index, address)| {
            values::form(format!("{path}[{index}]"), text(address, "ip"), ip::address)
        })
        .collect();
    let of_six = addresses.iter().filter(|address| text(address, "ip").contains(':')).count();
    if of_six > 1 || addresses.len() - of_six > 1 {
        let detail = "may specify no more than one IP for each IP family";
        errors.push(FieldError::invalid(path, addresses.to_vec(), detail));
    }
    errors
}

/// A container that has ended stays so, unless it restarts.
fn validate_restarts(
    pod: &Value,
    old: &Value,
    statuses: &str,
    containers: &str,
) -> Vec<FieldError> {
    let named =
        |list: &str, name: &str| items(pod, list).iter().find(|item| text(item, "name") == name);
    let path = format!("status.{statuses}");
    let mut errors = Vec::new();
    for (index, before) in items(old, &path).iter().enumerate() {
        let Some(end) = at(before, "state.terminated") else { continue };
        let name = text(before, "name");
        let runs = named(&path, name).is_some_and(|now| !has(now, "state.terminated"));
        let restarts = named(&format!("spec.{containers}"), name)
            .is_some_and(|container| restarts(pod, container, number(end, "exitCode")));
        if runs && (!restarts || containers == "ephemeralContainers") {
            errors.push(FieldError::forbidden(format!("{path}[{index}].state"), NO_RESTART));
        }
    }
    errors
}

/// True if the container runs again after this exit code: by its rules, its policy, or the pod's.
fn restarts(pod: &Value, container: &Value, code: i64) -> bool {
    let all = items(pod, "spec.initContainers").iter().chain(items(pod, "spec.containers"));
    let mut rules = all.flat_map(|one| items(one, "restartPolicyRules"));
    if rules.any(|rule| text(rule, "action") == "RestartAllContainers") {
        return true;
    }
    let matches = |rule: &&Value| {
        let listed = items(rule, "exitCodes.values").iter().any(|value| *value == code);
        match text(rule, "exitCodes.operator") {
            "In" => listed,
            "NotIn" => !listed,
            _ => false,
        }
    };
    let own = text(container, "restartPolicy");
    let rule = items(container, "restartPolicyRules").iter().find(matches);
    if !own.is_empty() && rule.is_some_and(|rule| text(rule, "action") == "Restart") {
        return true;
    }
    let policy = if own.is_empty() { text(pod, "spec.restartPolicy") } else { own };
    match policy {
        "Never" => false,
        "OnFailure" => code != 0,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn some_fields_stay() {
        let old = json!({"spec": {"nodeName": "n"}, "metadata": {}, "status": {
            "qosClass": "BestEffort", "observedGeneration": 2,
            "conditions": [{"type": "Ready", "observedGeneration": 2}]}});
        let mut new = json!({"metadata": {"ownerReferences": []}, "spec": {}, "status": {
            "phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}});
        prepare(&mut new, &old);
        assert_eq!(
            new,
            json!({"metadata": {}, "spec": {"nodeName": "n"}, "status": {
                "phase": "Running", "qosClass": "BestEffort", "observedGeneration": 2,
                "conditions": [{"type": "Ready", "status": "True", "observedGeneration": 2}]}})
        );
    }

    #[test]
    fn values() {
        let old = json!({"spec": {"nodeName": "n"}, "status": {"qosClass": "Burstable"}});
        for (status, wanted) in [
            (json!({"podIPs": [{"ip": "10.0.0.1"}, {"ip": "fd00::1"}]}), "[]"),
            (
                json!({"podIPs": [{"ip": "x"}]}),
                "status.podIPs[0]: Invalid value: \"x\": must be a valid IP address, (e.g. 10.9.8.7 \
                 or 2001:db8::ffff)",
            ),
            (
                json!({"podIPs": [{"ip": "10.0.0.1"}, {"ip": "10.0.0.2"}]}),
                "status.podIPs: Invalid value: [{\"ip\":\"10.0.0.1\"},{\"ip\":\"10.0.0.2\"}]: may \
                 specify no more than one IP for each IP family",
            ),
            (
                json!({"hostIPs": [{"ip": "10.0.0.1"}]}),
                "status.hostIPs[0].ip: Invalid value: \"10.0.0.1\": must be equal to `hostIP`",
            ),
            (
                json!({"qosClass": "BestEffort"}),
                "status.qosClass: Invalid value: \"BestEffort\": field is immutable",
            ),
            (
                json!({"nominatedNodeName": "m"}),
                "status.nominatedNodeName: Forbidden: may not be set on pods that are already bound \
                 to a node",
            ),
            (
                json!({"conditions": [{"type": "example.com/ok"}, {"type": "Ready", "observedGeneration": -1}]}),
                "status.conditions[1].observedGeneration: Invalid value: -1: must be a non-negative \
                 integer",
            ),
        ] {
            let mut pod = old.clone();
            objects::patch::merge_into(&mut pod["status"], &status);
            assert_eq!(aggregate(&validate(&pod, &old)), wanted);
        }
    }

    #[test]
    fn only_some_containers_restart() {
        let check = |policy: &str, container: Value, code: i64| {
            let mut container = container;
            container["name"] = json!("a");
            let pod = |state: Value| {
                json!({"spec": {"restartPolicy": policy, "containers": [container]},
                    "status": {"containerStatuses": [{"name": "a", "state": state}]}})
            };
            let old = pod(json!({"terminated": {"exitCode": code}}));
            validate(&pod(json!({"running": {}})), &old).is_empty()
        };
        let rule = json!({"restartPolicy": "Never", "restartPolicyRules": [
            {"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}]});
        for (policy, container, code, wanted) in [
            ("Always", json!({}), 0, true),
            ("OnFailure", json!({}), 1, true),
            ("OnFailure", json!({}), 0, false),
            ("Never", json!({}), 1, false),
            ("Never", json!({"restartPolicy": "Always"}), 0, true),
            ("Always", rule.clone(), 42, true),
            ("Always", rule, 1, false),
        ] {
            assert_eq!(
                check(policy, container.clone(), code),
                wanted,
                "{policy} {container} {code}"
            );
        }
    }
}
