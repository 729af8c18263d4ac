//! Defaults of a pod's spec, as upstream's v1 defaulting. All are idempotent. The schema has made
//! quantities canonical before.

use serde_json::{Map, Value, json};

use super::image::default_pull_policy;
use super::paths::{CONTAINER_LISTS, POD_LISTS};
use super::volume_defaults::default_volume;
use objects::fields::{at_mut, flag, has, items_mut, map, number, set_default, text};

/// Sets the defaults of the pod template at `path`.
pub fn default_template(object: &mut Value, path: &str) {
    if let Some(template) = at_mut(object, path)
        && let Some(spec) = at_mut(template, "spec")
    {
        default_spec(spec);
    }
}

/// Sets the defaults that only pods have; templates stay as they are.
pub fn default_pod(spec: &mut Value) {
    if number(spec, "terminationGracePeriodSeconds") < 0 {
        spec["terminationGracePeriodSeconds"] = 1.into();
    }
    set_default(spec, "", "enableServiceLinks", true);
    let uses_host = flag(spec, "hostNetwork");
    for list in POD_LISTS {
        for container in items_mut(spec, list) {
            default_requests(container);
            if uses_host {
                default_host_ports(container);
            }
        }
    }
}

/// Sets the defaults that templates and pods share.
pub fn default_spec(spec: &mut Value) {
    if kubernetes::Minor::current() != kubernetes::Minor::NEWEST {
        super::earlier::drop_disabled(spec);
    }
    default_text(spec, "", "restartPolicy", "Always");
    set_default(spec, "", "terminationGracePeriodSeconds", 30);
    default_text(spec, "", "dnsPolicy", "ClusterFirst");
    set_default(spec, "", "securityContext", json!({}));
    default_text(spec, "", "schedulerName", "default-scheduler");
    mirror_service_account(spec);
    for list in CONTAINER_LISTS {
        for container in items_mut(spec, list) {
            default_container(container);
        }
    }
    for volume in items_mut(spec, "volumes") {
        default_volume(volume);
    }
}

/// Sets a text that is absent or empty, which upstream does not tell apart. Creates no parents.
pub(super) fn default_text(object: &mut Value, path: &str, field: &str, default: &str) {
    if let Some(Value::Object(parent)) = at_mut(object, path)
        && parent.get(field).and_then(Value::as_str).unwrap_or_default().is_empty()
    {
        parent.insert(field.to_owned(), default.into());
    }
}

/// `serviceAccount` is the older name of `serviceAccountName`, which wins.
fn mirror_service_account(spec: &mut Value) {
    let older = text(spec, "serviceAccount").to_owned();
    if !older.is_empty() {
        default_text(spec, "", "serviceAccountName", &older);
    }
    let name = text(spec, "serviceAccountName").to_owned();
    if !name.is_empty() {
        spec["serviceAccount"] = name.into();
    } else if let Some(spec) = spec.as_object_mut() {
        spec.remove("serviceAccount");
    }
}

/// In the node's network, `hostPort` defaults to `containerPort`.
fn default_host_ports(container: &mut Value) {
    for port in items_mut(container, "ports") {
        if number(port, "hostPort") == 0
            && let Some(own) = port.get("containerPort").cloned()
        {
            port["hostPort"] = own;
        }
    }
}

/// Requests default to limits.
fn default_requests(container: &mut Value) {
    let Some(limits) = map(container, "resources.limits").filter(|map| !map.is_empty()) else {
        return;
    };
    let limits = limits.clone();
    set_default(container, "resources", "requests", Map::new());
    if let Some(Value::Object(requests)) = at_mut(container, "resources.requests") {
        for (name, amount) in limits {
            requests.entry(name).or_insert(amount);
        }
    }
}

fn default_container(container: &mut Value) {
    let policy = default_pull_policy(text(container, "image"));
    default_text(container, "", "imagePullPolicy", policy);
    default_text(container, "", "terminationMessagePath", "/dev/termination-log");
    default_text(container, "", "terminationMessagePolicy", "File");
    set_default(container, "", "resources", json!({}));
    for port in items_mut(container, "ports") {
        default_text(port, "", "protocol", "TCP");
    }
    for variable in items_mut(container, "env") {
        default_text(variable, "valueFrom.fieldRef", "apiVersion", "v1");
        set_default(variable, "valueFrom.resourceFieldRef", "divisor", "0");
        set_default(variable, "valueFrom.fileKeyRef", "optional", false);
    }
    for probe in ["livenessProbe", "readinessProbe", "startupProbe"] {
        default_probe(container, probe);
    }
    for hook in ["lifecycle.postStart.httpGet", "lifecycle.preStop.httpGet"] {
        default_http_get(container, hook);
    }
}

fn default_probe(container: &mut Value, probe: &str) {
    if !has(container, probe) {
        return;
    }
    for (field, value) in [
        ("timeoutSeconds", 1),
        ("periodSeconds", 10),
        ("successThreshold", 1),
        ("failureThreshold", 3),
    ] {
        // Upstream treats zero as unset here.
        if let Some(Value::Object(probe)) = at_mut(container, probe)
            && probe.get(field).and_then(Value::as_i64).unwrap_or(0) == 0
        {
            probe.insert(field.to_owned(), value.into());
        }
    }
    default_http_get(container, &format!("{probe}.httpGet"));
    set_default(container, &format!("{probe}.grpc"), "service", "");
}

fn default_http_get(container: &mut Value, path: &str) {
    default_text(container, path, "path", "/");
    default_text(container, path, "scheme", "HTTP");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn defaulted(mut spec: Value) -> Value {
        default_spec(&mut spec);
        let once = spec.clone();
        default_spec(&mut spec);
        assert_eq!(spec, once, "defaulting twice changes nothing");
        spec
    }

    #[test]
    fn the_least_spec() {
        let wanted = json!({
            "containers": [{"name": "a", "image": "nginx", "imagePullPolicy": "Always",
                "terminationMessagePath": "/dev/termination-log",
                "terminationMessagePolicy": "File", "resources": {}}],
            "restartPolicy": "Always", "terminationGracePeriodSeconds": 30,
            "dnsPolicy": "ClusterFirst", "securityContext": {},
            "schedulerName": "default-scheduler"});
        let containers = json!([{"name": "a", "image": "nginx"}]);
        assert_eq!(defaulted(json!({ "containers": containers })), wanted);
        let empty = json!({"containers": containers, "dnsPolicy": "", "serviceAccount": ""});
        assert_eq!(defaulted(empty), wanted);
    }

    #[test]
    fn probes_env_and_service_account() {
        let spec = defaulted(json!({
            "hostNetwork": true, "serviceAccount": "sa",
            "containers": [{"name": "a", "image": "i:1",
                "ports": [{"containerPort": 80}],
                "env": [{"name": "A", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
                "livenessProbe": {"httpGet": {"port": 80}, "periodSeconds": 0}}]}));
        let container = &spec["containers"][0];
        assert_eq!(container["ports"], json!([{"containerPort": 80, "protocol": "TCP"}]));
        assert_eq!(container["env"][0]["valueFrom"]["fieldRef"]["apiVersion"], "v1");
        assert_eq!(
            container["livenessProbe"],
            json!({"httpGet": {"port": 80, "path": "/", "scheme": "HTTP"}, "timeoutSeconds": 1,
                   "periodSeconds": 10, "successThreshold": 1, "failureThreshold": 3})
        );
        assert_eq!(spec["serviceAccountName"], "sa");
    }

    #[test]
    fn pods_have_more() {
        let mut spec = json!({"hostNetwork": true, "terminationGracePeriodSeconds": -5,
            "initContainers": [{"ports": [{"containerPort": 80, "hostPort": 0}]}],
            "containers": [{"name": "a", "resources": {
                "limits": {"cpu": "1", "x.io/gpu": "1"}, "requests": {"cpu": "500m"}}}]});
        default_pod(&mut spec);
        assert_eq!(
            spec,
            json!({"hostNetwork": true, "terminationGracePeriodSeconds": 1,
                "enableServiceLinks": true,
                "initContainers": [{"ports": [{"containerPort": 80, "hostPort": 80}]}],
                "containers": [{"name": "a", "resources": {
                    "limits": {"cpu": "1", "x.io/gpu": "1"},
                    "requests": {"cpu": "500m", "x.io/gpu": "1"}}}]})
        );
    }
}
