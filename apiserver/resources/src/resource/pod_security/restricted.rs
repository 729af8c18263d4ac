//! Rules that the level `restricted` adds: a pod has no more privileges than it needs.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use serde_json::Value;

use super::baseline::{added_capabilities, masked_proc};
use super::profiles::{confines, loose_seccomp};
use super::subject::{Subject, named, uses, violation};
use super::{Rule, Violation};
use objects::fields::{at, has, items, text};

/// In upstream's order, that of their ids.
pub(super) const RULES: &[Rule] = &[
    Rule::new(escalation).since(8),
    Rule::new(capabilities).since(22),
    // Until then the same rule is in `baseline`; since then it is milder there.
    Rule::new(proc_mount).since(35),
    Rule::new(volumes),
    Rule::new(non_root),
    Rule::new(user).since(23),
    Rule::new(seccomp).since(19),
];

const VOLUMES: [&str; 9] = [
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "image",
    "persistentVolumeClaim",
    "projected",
    "secret",
];

/// Pods of Windows cannot have these fields, and need none.
fn is_exempt(subject: &Subject<'_>, version: u32) -> bool {
    version >= 25 && subject.is_windows()
}

fn escalation(subject: &Subject<'_>, version: u32) -> Option<Violation> {
    if is_exempt(subject, version) {
        return None;
    }
    let forbids = |container: &Value| {
        at(container, "securityContext.allowPrivilegeEscalation") == Some(&Value::Bool(false))
    };
    let who = subject.containers_that(|container| !forbids(container))?;
    violation(
        "allowPrivilegeEscalation != false",
        format!("{who} must set securityContext.allowPrivilegeEscalation=false"),
    )
}

fn capabilities(subject: &Subject<'_>, version: u32) -> Option<Violation> {
    if is_exempt(subject, version) {
        return None;
    }
    let drops_all = |container: &Value| {
        items(container, "securityContext.capabilities.drop").iter().any(|name| name == "ALL")
    };
    let keeps = subject
        .containers_that(|container| !drops_all(container))
        .map(|who| format!("{who} must set securityContext.capabilities.drop=[\"ALL\"]"));
    let adds = added_capabilities(subject, &["NET_BIND_SERVICE"]);
    let faults: Vec<String> = keeps.into_iter().chain(adds).collect();
    if faults.is_empty() {
        return None;
    }
    violation("unrestricted capabilities", faults.join("; "))
}

fn proc_mount(subject: &Subject<'_>, version: u32) -> Option<Violation> {
    masked_proc(subject, version)
}

fn volumes(subject: &Subject<'_>, _: u32) -> Option<Violation> {
    let volumes = items(subject.spec, "volumes").iter();
    let bad: Vec<&Value> =
        volumes.filter(|volume| !VOLUMES.iter().any(|kind| has(volume, kind))).collect();
    if bad.is_empty() {
        return None;
    }
    let names: Vec<&str> = bad.iter().map(|volume| text(volume, "name")).collect();
    let kind = |volume: &&Value| {
        let fields = volume.as_object().into_iter().flatten();
        let mut kinds = fields.filter(|(field, value)| *field != "name" && !value.is_null());
        kinds.next().map_or_else(|| "unknown".to_owned(), |(field, _)| field.clone())
    };
    let kinds: BTreeSet<String> = bad.iter().map(kind).collect_set();
    let kinds: Vec<&str> = kinds.iter().map(String::as_str).collect();
    violation(
        "restricted volume types",
        format!(
            "{} {} {}",
            named("volume", &names),
            uses(names.len()),
            named("restricted volume type", &kinds)
        ),
    )
}

fn non_root(subject: &Subject<'_>, version: u32) -> Option<Violation> {
    const REASON: &str = "runAsNonRoot != true";
    if version >= 35 && subject.has_own_users() {
        return None;
    }
    if let Some(setters) = subject.setters("runAsNonRoot", |value| *value == false) {
        let who = setters.who();
        return violation(REASON, format!("{who} must not set securityContext.runAsNonRoot=false"));
    }
    let who = subject.missing("runAsNonRoot", |value| *value == true)?;
    violation(REASON, format!("pod or {who} must set securityContext.runAsNonRoot=true"))
}

fn user(subject: &Subject<'_>, version: u32) -> Option<Violation> {
    if version >= 35 && subject.has_own_users() {
        return None;
    }
    let who = subject.setters("runAsUser", |value| *value == 0)?.who();
    violation("runAsUser=0", format!("{who} must not set runAsUser=0"))
}

fn seccomp(subject: &Subject<'_>, version: u32) -> Option<Violation> {
    if is_exempt(subject, version) {
        return None;
    }
    if let Some(loose) = loose_seccomp(subject) {
        return Some(loose);
    }
    let who = subject.missing("seccompProfile.type", confines)?;
    violation(
        "seccompProfile",
        format!(
            "pod or {who} must set securityContext.seccompProfile.type to \"RuntimeDefault\" or \
             \"Localhost\""
        ),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::{Level, Standard, show, violations};
    use super::*;

    #[test]
    fn each_rule() {
        let good = json!({
            "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{"name": "web", "securityContext": {
                "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}]});
        let changed = |path: &str, value: Value| {
            let mut spec = good.clone();
            *spec.pointer_mut(path).expect("a field of the spec") = value;
            spec
        };
        let context = "/containers/0/securityContext";
        for (spec, wanted) in [
            (good.clone(), ""),
            (
                changed(context, json!({})),
                "allowPrivilegeEscalation != false (container \"web\" must set \
                 securityContext.allowPrivilegeEscalation=false), unrestricted capabilities \
                 (container \"web\" must set securityContext.capabilities.drop=[\"ALL\"])",
            ),
            (
                changed(
                    &format!("{context}/capabilities"),
                    json!({"drop": ["ALL"], "add": ["CHOWN"]}),
                ),
                "unrestricted capabilities (container \"web\" must not include \"CHOWN\" in \
                 securityContext.capabilities.add)",
            ),
            (
                changed("/securityContext/runAsNonRoot", json!(false)),
                "runAsNonRoot != true (pod must not set securityContext.runAsNonRoot=false)",
            ),
            (
                changed("/securityContext", json!({"runAsUser": 0})),
                "runAsNonRoot != true (pod or container \"web\" must set \
                 securityContext.runAsNonRoot=true), runAsUser=0 (pod must not set runAsUser=0), \
                 seccompProfile (pod or container \"web\" must set \
                 securityContext.seccompProfile.type to \"RuntimeDefault\" or \"Localhost\")",
            ),
        ] {
            let standard = Standard { level: Level::Restricted, version: None };
            assert_eq!(show(&violations(standard, &json!({ "spec": spec }))), wanted);
        }
    }
}
