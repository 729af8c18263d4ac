//! Validation of a pod's spec and of pod templates, with upstream's messages and in its order.

use serde_json::{Value, json};

use super::context::Context;
use super::paths::{every_container, indexed};
use super::{
    annotations, claims, containers, env, mounts, network, pod_resources, ports, requirements,
    scheduling, security, spread, volumes, windows,
};
use crate::resource::checks;
use objects::fields::{at, flag, has, items, map, text};
use objects::validation::{FieldError, metadata, names, values};

const RESTART_POLICIES: [&str; 3] = ["Always", "OnFailure", "Never"];
const DNS_POLICIES: [&str; 4] = ["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"];
const PREEMPTION_POLICIES: [&str; 2] = ["PreemptLowerPriority", "Never"];

/// Validates the template at `path`.
pub fn validate_template(template: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let spec = at(template, "spec").unwrap_or(&Value::Null);
    // Upstream's paths leave out `metadata`.
    errors.extend(checks::labels(&template["metadata"], "labels", path));
    if let Some(own) = map(template, "metadata.annotations") {
        let path = format!("{path}.annotations");
        errors.extend(metadata::validate_annotations(own, &path));
        errors.extend(annotations::validate(own, spec, &path));
    }
    let path = format!("{path}.spec");
    errors.extend(validate(spec, &path, None));
    errors.extend(annotations::validate_profiles(template, &path));
    if !items(spec, "ephemeralContainers").is_empty() {
        let detail = "ephemeral containers not allowed in pod template";
        errors.push(FieldError::forbidden(format!("{path}.ephemeralContainers"), detail));
    }
    errors
}

/// Validates the spec at `path`. `pod` is the name of the pod, `None` for a template.
pub fn validate(spec: &Value, path: &str, pod: Option<&str>) -> Vec<FieldError> {
    let (volumes, mut errors) = volumes::validate(spec, pod.unwrap_or_default(), path);
    let context = Context::new(spec, volumes);
    errors.extend(claims::validate(spec, path));
    errors.extend(containers::validate(&context, path));
    errors.extend(pod_resources::validate(&context, path));
    errors.extend(ports::validate_host_network(spec, pod.is_some(), path));
    let policy = |field: &str, known: &[&str]| {
        FieldError::one_of(&format!("{path}.{field}"), text(spec, field), known)
    };
    errors.extend(policy("restartPolicy", &RESTART_POLICIES));
    errors.extend(policy("dnsPolicy", &DNS_POLICIES));
    errors.extend(checks::labels(spec, "nodeSelector", path));
    errors.extend(security::validate_pod(spec, path));
    if flag(spec, "shareProcessNamespace") && flag(spec, "hostPID") {
        let detail = "ShareProcessNamespace and HostPID cannot both be enabled";
        errors.push(FieldError::invalid(format!("{path}.shareProcessNamespace"), true, detail));
    }
    errors.extend(scheduling::validate_node_affinity(spec, path));
    errors.extend(spread::validate_affinity(spec, path));
    errors.extend(network::validate_dns(spec, path));
    errors.extend(validate_gates(spec, path));
    errors.extend(spread::validate_constraints(spec, path));
    errors.extend(windows::validate_host_processes(spec, path));
    errors.extend(validate_own_users(&context, path));
    errors.extend(network::validate_hostname(spec, path));
    errors.extend(validate_names(spec, &["serviceAccountName", "nodeName"], SUBDOMAIN, path));
    errors.extend(validate_deadline(spec, path));
    errors.extend(validate_names(spec, &["hostname", "subdomain"], names::dns1123_label, path));
    let tolerations = items(spec, "tolerations");
    errors.extend(scheduling::validate_tolerations(tolerations, &format!("{path}.tolerations")));
    errors.extend(network::validate_aliases(spec, path));
    errors.extend(validate_names(spec, &["priorityClassName"], SUBDOMAIN, path));
    errors.extend(values::optional_form(spec, "runtimeClassName", path, SUBDOMAIN));
    if has(spec, "preemptionPolicy") {
        errors.extend(policy("preemptionPolicy", &PREEMPTION_POLICIES));
    }
    if let Some(overhead) = at(spec, "overhead") {
        let limits = json!({ "limits": overhead });
        let path = format!("{path}.overhead");
        errors.extend(requirements::validate(&limits, requirements::container_name, &path));
    }
    errors.extend(windows::validate_os(spec, path));
    errors.extend(env::validate_file_volumes(spec, path));
    errors
}

const SUBDOMAIN: names::NameCheck = names::dns1123_subdomain;

/// Validates fields that hold a name, unless they are empty.
fn validate_names(
    spec: &Value,
    fields: &[&str],
    check: names::NameCheck,
    path: &str,
) -> Vec<FieldError> {
    fields.iter().flat_map(|field| checks::form_if_set(spec, field, path, check)).collect()
}

fn validate_deadline(spec: &Value, path: &str) -> Option<FieldError> {
    let detail = "must be between 1 and 2147483647, inclusive";
    checks::within(spec, "activeDeadlineSeconds", path, 1..=i64::from(i32::MAX), detail)
}

/// Validates the conditions under which the pod is ready, and is scheduled.
fn validate_gates(spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (index, gate) in items(spec, "readinessGates").iter().enumerate() {
        let path = format!("{}.conditionType", indexed(path, "readinessGates", index));
        errors.extend(values::form(path, text(gate, "conditionType"), names::qualified_name));
    }
    let gates = items(spec, "schedulingGates");
    for (index, gate) in gates.iter().enumerate() {
        let path = indexed(path, "schedulingGates", index);
        let name = text(gate, "name");
        errors.extend(values::form(&path, name, names::qualified_name));
        if gates[..index].iter().any(|other| text(other, "name") == name) {
            errors.push(FieldError::duplicate(path, name));
        }
    }
    errors
}

/// A pod with its own users has no access to processes and devices of the node.
fn validate_own_users(context: &Context<'_>, path: &str) -> Vec<FieldError> {
    const DETAIL: &str = "when `hostUsers` is false";
    if !context.has_own_users() {
        return Vec::new();
    }
    // Upstream's spelling.
    let shared = [("hostNetwork", "hostNetwork"), ("hostPID", "HostPID"), ("hostIPC", "HostIPC")];
    let shared = shared.into_iter().filter(|(field, _)| flag(context.spec, field));
    let mut errors: Vec<FieldError> =
        shared.map(|(_, shown)| FieldError::forbidden(format!("{path}.{shown}"), DETAIL)).collect();
    for (path, container) in every_container(context.spec, path) {
        errors.extend(mounts::forbid_devices(container, &path));
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resource::pod_spec::default_spec;
    use objects::validation::aggregate;

    /// Errors for a valid spec changed by `extra`.
    fn check(extra: Value) -> String {
        let mut spec = json!({"containers": [{"name": "a", "image": "i:1"}]});
        objects::patch::merge_into(&mut spec, &extra);
        default_spec(&mut spec);
        aggregate(&validate(&spec, "s", Some("web")))
    }

    #[test]
    fn fields() {
        for (extra, wanted) in [
            (json!({}), "[]"),
            (json!({"containers": null}), "s.containers: Required value"),
            (
                json!({"restartPolicy": "Sometimes"}),
                "s.restartPolicy: Unsupported value: \"Sometimes\": supported values: \"Always\", \
                 \"OnFailure\", \"Never\"",
            ),
            (
                json!({"activeDeadlineSeconds": 0}),
                "s.activeDeadlineSeconds: Invalid value: 0: must be between 1 and 2147483647, \
                 inclusive",
            ),
            // Upstream only warns about these two.
            (json!({"terminationGracePeriodSeconds": -1}), "[]"),
            (json!({"imagePullSecrets": [{}]}), "[]"),
            (
                json!({"hostNetwork": true, "containers": [{"name": "a", "image": "i",
                    "ports": [{"containerPort": 80, "hostPort": 81}]}]}),
                "s.containers[0].ports[0].hostPort: Invalid value: 81: must match `containerPort` \
                 when `hostNetwork` is true",
            ),
            (
                json!({"shareProcessNamespace": true, "hostPID": true}),
                "s.shareProcessNamespace: Invalid value: true: ShareProcessNamespace and HostPID \
                 cannot both be enabled",
            ),
            (
                json!({"hostUsers": false, "hostNetwork": true, "hostIPC": true}),
                "[s.hostNetwork: Forbidden: when `hostUsers` is false, s.HostIPC: Forbidden: when \
                 `hostUsers` is false]",
            ),
            (
                json!({"schedulingGates": [{"name": "a"}, {"name": "a"}]}),
                "s.schedulingGates[1]: Duplicate value: \"a\"",
            ),
            (
                json!({"overhead": {"cpu": "-1"}}),
                "s.overhead.limits[cpu]: Invalid value: \"-1\": must be greater than or equal to 0",
            ),
            (json!({"preemptionPolicy": ""}), "s.preemptionPolicy: Required value"),
        ] {
            assert_eq!(check(extra), wanted);
        }
        for field in ["hostname", "nodeName", "runtimeClassName", "priorityClassName"] {
            let mut extra = json!({});
            extra[field] = json!("A_b");
            let start = format!("s.{field}: Invalid value: \"A_b\": a lowercase RFC 1123");
            assert!(check(extra).starts_with(&start), "{field}");
        }
    }

    #[test]
    fn containers_and_volumes_come_together() {
        assert_eq!(
            check(json!({"volumes": [{"name": "v"}], "containers": [{"name": "a", "image": "i",
                "volumeMounts": [{"name": "v", "mountPath": "/a"}, {"name": "w", "mountPath": "/b"}]}]})),
            "s.containers[0].volumeMounts[1].name: Not found: \"w\""
        );
    }

    #[test]
    fn templates() {
        let mut template = json!({
            "metadata": {"labels": {"a": "b c"}},
            "spec": {"hostNetwork": true,
                "containers": [{"name": "a", "image": "i", "ports": [{"containerPort": 80}]}],
                "ephemeralContainers": [{"name": "b", "image": "i"}]}});
        default_spec(&mut template["spec"]);
        let errors = validate_template(&template, "t");
        let fields: Vec<&str> = errors.iter().map(|error| error.field.as_str()).collect();
        assert_eq!(fields, ["t.labels", "t.spec.ephemeralContainers"]);
    }
}
