//! APIService: who serves a version of an API group, this server or another one behind it.
//!
//! A server has one for each version that it serves itself. Their priorities decide the order in
//! which clients see the groups.

use serde_json::{Value, json};

use super::GROUP;
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, entry, flag, has, items, number, text};
use objects::validation::{FieldError, names, values};

pub const PLURAL: &str = "apiservices";

/// Label of the objects that the server keeps for its own APIs.
const MANAGED: &str = "kube-aggregator.kubernetes.io/automanaged";

const MAX_GROUP_PRIORITY: i64 = 20_000;
const MAX_VERSION_PRIORITY: i64 = 1000;

/// Priorities of the built-in groups and of their versions, as upstream.
const PRIORITIES: [(&str, i64, i64); 23] = [
    ("", 18_000, 1),
    ("apps", 17_800, 15),
    ("events.k8s.io", 17_750, 15),
    ("authentication.k8s.io", 17_700, 15),
    ("authorization.k8s.io", 17_600, 15),
    ("autoscaling", 17_500, 15),
    ("batch", 17_400, 15),
    ("certificates.k8s.io", 17_300, 15),
    ("networking.k8s.io", 17_200, 15),
    ("policy", 17_100, 15),
    ("rbac.authorization.k8s.io", 17_000, 15),
    ("storage.k8s.io", 16_800, 15),
    ("apiextensions.k8s.io", 16_700, 15),
    ("admissionregistration.k8s.io", 16_700, 15),
    ("scheduling.k8s.io", 16_600, 15),
    ("coordination.k8s.io", 16_500, 15),
    ("node.k8s.io", 16_300, 15),
    ("discovery.k8s.io", 16_200, 15),
    ("resource.k8s.io", 16_200, 21),
    ("flowcontrol.apiserver.k8s.io", 16_100, 21),
    ("storagemigration.k8s.io", 15_800, 15),
    // Another version than the one above.
    ("autoscaling/v2", 17_500, 30),
    // Custom resources.
    ("*", 1000, 100),
];

pub fn row() -> Resource {
    Resource::row("APIService", PLURAL, ApiServiceStrategy)
        .in_group(GROUP)
        .in_category("api-extensions")
        .cluster_scoped()
        .status()
        .updating_known_versions()
        .named_by(names::path_segment)
        .stored_at("/registry/apiregistration.k8s.io/apiservices")
        .columns(vec![
            Column::object_name(),
            Column::new("Service", "string", "Service of the API's server.").by(|api, _| match at(
                api,
                "spec.service",
            ) {
                None => "Local".into(),
                Some(service) => {
                    format!("{}/{}", text(service, "namespace"), text(service, "name")).into()
                }
            }),
            Column::new("Available", "string", "True if the API can be used.")
                .by(|api, _| availability(api).into()),
            Column::age(),
        ])
}

fn availability(api: &Value) -> String {
    let mut conditions = items(api, "status.conditions").iter();
    let available = conditions.find(|condition| text(condition, "type") == "Available");
    let Some(available) = available else { return "Unknown".to_owned() };
    match text(available, "status") {
        "True" => "True".to_owned(),
        status => format!("{status} ({})", text(available, "reason")),
    }
}

/// The APIService of a version that this server serves itself.
pub fn local(group: &str, version: &str) -> Value {
    let find = |name: &str| PRIORITIES.iter().find(|(known, ..)| *known == name);
    let builtin = find(&format!("{group}/{version}")).or_else(|| find(group));
    let (_, of_group, of_version) = builtin.or_else(|| find("*")).expect("the table ends with it");
    let mut api = json!({
        "apiVersion": format!("{GROUP}/v1"),
        "kind": "APIService",
        "metadata": {"name": format!("{version}.{group}"),
            "labels": {MANAGED: if builtin.is_some() { "onstart" } else { "true" }}},
        "spec": {"version": version, "groupPriorityMinimum": of_group,
            "versionPriority": of_version},
    });
    if !group.is_empty() {
        api["spec"]["group"] = group.into();
    }
    api
}

/// True for an object that the server keeps for one of its own APIs.
pub fn is_managed(api: &Value) -> bool {
    entry(api, "metadata.labels", MANAGED).is_some() && !has(api, "spec.service")
}

struct ApiServiceStrategy;

impl Strategy for ApiServiceStrategy {
    fn prepare_for_create(&self, api: &mut Value) {
        api["status"] = json!({});
    }

    fn validate(&self, api: &Value) -> Vec<FieldError> {
        let mut errors: Vec<FieldError> = validate_name(api).into_iter().collect();
        let (group, version) = (text(api, "spec.group"), text(api, "spec.version"));
        if group.is_empty() && version != "v1" {
            let detail = "only v1 may have an empty group and it better be legacy kube";
            errors.push(FieldError::required("spec.group", detail));
        } else if !group.is_empty() {
            errors.extend(values::form("spec.group", group, names::dns1123_subdomain));
        }
        errors.extend(values::form("spec.version", version, names::dns1035_label));
        for (field, most) in [
            ("spec.groupPriorityMinimum", MAX_GROUP_PRIORITY),
            ("spec.versionPriority", MAX_VERSION_PRIORITY),
        ] {
            let priority = number(api, field);
            if !(1..=most).contains(&priority) {
                let detail = format!("must be positive and less than {most}");
                errors.push(FieldError::invalid(field, priority, detail));
            }
        }
        errors.extend(validate_server(api));
        errors
    }
}

fn validate_name(api: &Value) -> Option<FieldError> {
    let name = text(api, "metadata.name");
    let wanted = format!("{}.{}", text(api, "spec.version"), text(api, "spec.group"));
    if name.is_empty() || name == wanted {
        return None; // An empty name is refused with the rest of the metadata.
    }
    let detail = format!("must be `spec.version+\".\"+spec.group`: \"{wanted}\"");
    Some(FieldError::invalid("metadata.name", name, detail))
}

fn validate_server(api: &Value) -> Vec<FieldError> {
    const INSECURE: &str = "spec.insecureSkipTLSVerify";
    let (insecure, bundle) = (flag(api, INSECURE), text(api, "spec.caBundle"));
    let mut errors = Vec::new();
    let Some(service) = at(api, "spec.service") else {
        if !bundle.is_empty() {
            let detail = "local APIServices may not have a caBundle";
            errors.push(FieldError::invalid("spec.caBundle", bundle, detail));
        }
        if insecure {
            let detail = "local APIServices may not have insecureSkipTLSVerify";
            errors.push(FieldError::invalid(INSECURE, true, detail));
        }
        return errors;
    };
    for field in ["namespace", "name"] {
        errors.extend(values::required(service, field, "spec.service"));
    }
    errors.extend(checks::service_port("spec.service.port", number(service, "port")));
    if insecure && !bundle.is_empty() {
        let detail = "may not be true if caBundle is present";
        errors.push(FieldError::invalid(INSECURE, true, detail));
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resource::builtin;
    use objects::validation::aggregate;

    fn api() -> Value {
        json!({"metadata": {"name": "v1.metrics.example.com"}, "spec": {
            "group": "metrics.example.com", "version": "v1", "groupPriorityMinimum": 100,
            "versionPriority": 10, "insecureSkipTLSVerify": true,
            "service": {"name": "metrics", "namespace": "default", "port": 443}}})
    }

    fn check(change: impl FnOnce(&mut Value)) -> String {
        let mut api = api();
        change(&mut api["spec"]);
        aggregate(&ApiServiceStrategy.validate(&api))
    }

    #[test]
    fn every_served_version_has_a_valid_one() {
        // The group that has them is not one that they are about.
        for row in builtin().into_iter().filter(|row| row.group != GROUP) {
            let api = local(&row.group, &row.version);
            assert_eq!(ApiServiceStrategy.validate(&api), [], "{api}");
            assert!(is_managed(&api) && ApiServiceStrategy.warnings(&api).is_empty());
            assert!(number(&api, "spec.groupPriorityMinimum") > 1000, "{api}");
        }
        let custom = local("example.com", "v1beta1");
        assert_eq!(custom["metadata"]["name"], "v1beta1.example.com");
        assert_eq!(custom["spec"]["groupPriorityMinimum"], 1000);
        assert_eq!(local("autoscaling", "v2")["spec"]["versionPriority"], 30);
    }

    #[test]
    fn name_and_priorities() {
        assert_eq!(check(|_| {}), "[]");
        assert_eq!(
            check(|spec| spec["group"] = json!("x")),
            "metadata.name: Invalid value: \"v1.metrics.example.com\": must be \
             `spec.version+\".\"+spec.group`: \"v1.x\""
        );
        assert_eq!(
            check(|spec| {
                spec["groupPriorityMinimum"] = json!(20_001);
                spec["versionPriority"] = json!(0);
            }),
            "[spec.groupPriorityMinimum: Invalid value: 20001: must be positive and less than \
             20000, spec.versionPriority: Invalid value: 0: must be positive and less than 1000]"
        );
    }

    #[test]
    fn servers() {
        assert_eq!(
            check(|spec| spec["service"] = Value::Null),
            "spec.insecureSkipTLSVerify: Invalid value: true: local APIServices may not have \
             insecureSkipTLSVerify"
        );
        assert_eq!(
            check(|spec| spec["caBundle"] = json!("eA==")),
            "spec.insecureSkipTLSVerify: Invalid value: true: may not be true if caBundle is present"
        );
        assert_eq!(
            check(|spec| spec["service"] = json!({"port": 0})),
            "[spec.service.namespace: Required value, spec.service.name: Required value, \
             spec.service.port: Invalid value: 0: port is not valid: must be between 1 and 65535, \
             inclusive]"
        );
    }

    #[test]
    fn availability_is_told_with_its_reason() {
        let shown = |api: &Value, status: &str, reason: &str| {
            let condition = json!({"type": "Available", "status": status, "reason": reason});
            let mut api = api.clone();
            api["status"] = json!({"conditions": [condition]});
            row().cells(&api, 0)[1..3].to_vec()
        };
        assert_eq!(shown(&local("apps", "v1"), "True", "Local"), ["Local", "True"]);
        assert_eq!(
            shown(&api(), "False", "ServiceNotFound"),
            ["default/metrics", "False (ServiceNotFound)"]
        );
        assert_eq!(availability(&api()), "Unknown");
    }
}
