//! Validation of Services, with upstream's messages and order.

use serde_json::Value;

use super::super::endpoints::unusable;
use super::ports;
use super::traits::{is_external, is_headless, needs_health_port};
use crate::resource::checks;
use objects::fields::{at, entry, has, items, number, text};
use objects::validation::{FieldError, ip, names, values};

const TYPES: [&str; 4] = ["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"];
const POLICIES: [&str; 2] = ["Cluster", "Local"];
const DISTRIBUTIONS: [&str; 3] = ["PreferClose", "PreferSameZone", "PreferSameNode"];
const RANGES_ANNOTATION: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";
const BALANCERS_ONLY: &str = "may only be used when `type` is 'LoadBalancer'";
const MAX_AFFINITY_SECONDS: i64 = 86_400;

pub(super) fn validate(service: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let kind = text(service, "spec.type");
    let all_ports = items(service, "spec.ports");
    if all_ports.is_empty() && !is_headless(service) && kind != "ExternalName" {
        errors.push(FieldError::required("spec.ports", ""));
    }
    errors.extend(validate_type(service, kind, all_ports));
    errors.extend(ports::validate(all_ports));
    errors.extend(checks::labels(service, "spec.selector", ""));
    errors.extend(validate_affinity(service));
    errors.extend(validate_external_ips(service));
    errors.extend(FieldError::one_of("spec.type", kind, &TYPES));
    if kind == "ClusterIP" {
        for (index, port) in all_ports.iter().enumerate() {
            if number(port, "nodePort") != 0 {
                let path = format!("spec.ports[{index}].nodePort");
                let detail = "may not be used when `type` is 'ClusterIP'";
                errors.push(FieldError::forbidden(path, detail));
            }
        }
    }
    errors.extend(ports::validate_unique(all_ports));
    errors.extend(validate_source_ranges(service, kind));
    errors.extend(validate_balancer_fields(service, kind));
    errors.extend(validate_policies(service));
    errors
}

fn validate_type(service: &Value, kind: &str, all_ports: &[Value]) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if kind == "LoadBalancer" {
        errors.extend(ports::validate_exposed(all_ports));
    }
    match kind {
        "NodePort" | "LoadBalancer" if is_headless(service) => {
            let detail = format!("may not be set to 'None' for {kind} services");
            errors.push(FieldError::invalid("spec.clusterIPs[0]", "None", detail));
        }
        "ExternalName" => {
            for field in ["clusterIPs", "ipFamilies", "ipFamilyPolicy"] {
                let path = format!("spec.{field}");
                if has(service, &path) {
                    let detail = "may not be set for ExternalName services";
                    errors.push(FieldError::forbidden(path, detail));
                }
            }
            // A trailing dot marks an absolute name.
            let name = text(service, "spec.externalName");
            let name = name.strip_suffix('.').unwrap_or(name);
            errors.extend(match name {
                "" => vec![FieldError::required("spec.externalName", "")],
                name => values::form("spec.externalName", name, names::dns1123_subdomain),
            });
        }
        _ => {}
    }
    errors
}

fn validate_affinity(service: &Value) -> Vec<FieldError> {
    const CONFIG: &str = "spec.sessionAffinityConfig";
    const TIMEOUT: &str = "spec.sessionAffinityConfig.clientIP.timeoutSeconds";
    let affinity = text(service, "spec.sessionAffinity");
    let error = FieldError::one_of("spec.sessionAffinity", affinity, &["ClientIP", "None"]);
    let seconds = number(service, TIMEOUT);
    let config_error = match affinity {
        "ClientIP" if !(1..=MAX_AFFINITY_SECONDS).contains(&seconds) => {
            let detail = format!("must be greater than 0 and less than {MAX_AFFINITY_SECONDS}");
            Some(FieldError::invalid(TIMEOUT, seconds, detail))
        }
        "None" if has(service, CONFIG) => {
            let detail = "must not be set when session affinity is None";
            Some(FieldError::forbidden(CONFIG, detail))
        }
        _ => None,
    };
    error.into_iter().chain(config_error).collect()
}

fn validate_external_ips(service: &Value) -> Vec<FieldError> {
    let ips = items(service, "spec.externalIPs").iter().filter_map(Value::as_str).enumerate();
    ips.flat_map(|(index, text)| {
        let mut faults = ip::address(text);
        if let Ok(address) = text.parse()
            && faults.is_empty()
        {
            faults.extend(unusable(address).map(str::to_owned));
        }
        FieldError::each(&format!("spec.externalIPs[{index}]"), text, faults)
    })
    .collect()
}

/// The sources that a load balancer takes clients from, in the field or in its older annotation.
fn validate_source_ranges(service: &Value, kind: &str) -> Vec<FieldError> {
    // Upstream's name of the field.
    const FIELD: &str = "spec.LoadBalancerSourceRanges";
    let ranges = items(service, "spec.loadBalancerSourceRanges");
    let annotation = entry(service, "metadata.annotations", RANGES_ANNOTATION);
    let mut errors = Vec::new();
    let mut forbid = |path: &str| {
        if kind != "LoadBalancer" {
            errors.push(FieldError::forbidden(path, BALANCERS_ONLY));
        }
    };
    let given: Vec<(String, &str)> = match annotation {
        _ if !ranges.is_empty() => {
            forbid(FIELD);
            let ranges = ranges.iter().filter_map(Value::as_str).enumerate();
            ranges.map(|(index, range)| (format!("{FIELD}[{index}]"), range)).collect()
        }
        Some(list) => {
            let path = format!("metadata.annotations[{RANGES_ANNOTATION}]");
            forbid(&path);
            let ranges = list.split(',').filter(|_| !list.trim().is_empty());
            ranges.map(|range| (path.clone(), range)).collect()
        }
        None => Vec::new(),
    };
    for (path, range) in given {
        let range = range.trim();
        errors.extend(
            ip::parse_legacy_cidr(range).err().map(|fault| FieldError::invalid(path, range, fault)),
        );
    }
    errors
}

fn validate_balancer_fields(service: &Value, kind: &str) -> Vec<FieldError> {
    const CLASS: &str = "spec.loadBalancerClass";
    let mut errors = Vec::new();
    if kind != "LoadBalancer" {
        let fields = ["spec.allocateLoadBalancerNodePorts", CLASS];
        let given = fields.into_iter().filter(|field| has(service, field));
        errors.extend(given.map(|field| FieldError::forbidden(field, BALANCERS_ONLY)));
    } else if let Some(class) = at(service, CLASS).and_then(Value::as_str) {
        errors.extend(values::form(CLASS, class, names::qualified_name));
    }
    errors
}

fn validate_policies(service: &Value) -> Vec<FieldError> {
    const EXTERNAL: &str = "spec.externalTrafficPolicy";
    const HEALTH_PORT: &str = "spec.healthCheckNodePort";
    let mut errors = Vec::new();
    let policy = text(service, EXTERNAL);
    if is_external(service) {
        errors.extend(FieldError::one_of(EXTERNAL, policy, &POLICIES));
    } else if !policy.is_empty() {
        let detail = "may only be set for externally-accessible services";
        errors.push(FieldError::invalid(EXTERNAL, policy, detail));
    }
    // Without a port the Service gets one when it is stored.
    let port = number(service, HEALTH_PORT);
    if port != 0 {
        let faults = if needs_health_port(service) {
            names::port_number(port)
        } else {
            let when = "`type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'";
            vec![format!("may only be set when {when}")]
        };
        errors
            .extend(faults.into_iter().map(|fault| FieldError::invalid(HEALTH_PORT, port, fault)));
    }
    errors.extend(values::one_of(service, "spec.internalTrafficPolicy", "", &POLICIES));
    errors.extend(values::one_of(service, "spec.trafficDistribution", "", &DISTRIBUTIONS));
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::patch::merge;
    use objects::validation::aggregate;

    /// The faults of a valid Service with `change` merged into its spec.
    fn check(change: Value) -> String {
        let valid = json!({"type": "ClusterIP", "sessionAffinity": "None",
            "ports": [{"port": 80, "targetPort": 80, "protocol": "TCP"}]});
        aggregate(&validate(&json!({ "spec": merge(&valid, &change) })))
    }

    #[test]
    fn refuses_in_upstreams_words() {
        let only = "Forbidden: may only be used when `type` is 'LoadBalancer'";
        let balancer = |field: &str, value: Value| {
            let mut spec = json!({"type": "LoadBalancer", "externalTrafficPolicy": "Cluster"});
            spec[field] = value;
            spec
        };
        let rows = [
            (json!({}), "[]".to_owned()),
            (json!({"ports": null}), "spec.ports: Required value".to_owned()),
            (json!({"ports": null, "clusterIPs": ["None"]}), "[]".to_owned()),
            (
                json!({"type": "X"}),
                "spec.type: Unsupported value: \"X\": supported values: \"ClusterIP\", \
                 \"ExternalName\", \"LoadBalancer\", \"NodePort\""
                    .to_owned(),
            ),
            (json!({"type": "ExternalName"}), "spec.externalName: Required value".to_owned()),
            (
                json!({"type": "ExternalName", "externalName": "a.b.", "clusterIPs": ["1.2.3.4"]}),
                "spec.clusterIPs: Forbidden: may not be set for ExternalName services".to_owned(),
            ),
            (
                json!({"type": "NodePort", "externalTrafficPolicy": "Local", "clusterIPs": ["None"]}),
                "spec.clusterIPs[0]: Invalid value: \"None\": may not be set to 'None' for \
                 NodePort services"
                    .to_owned(),
            ),
            (
                json!({"ports": [{"port": 80, "targetPort": 80, "protocol": "TCP", "nodePort": 30000}]}),
                "spec.ports[0].nodePort: Forbidden: may not be used when `type` is 'ClusterIP'"
                    .to_owned(),
            ),
            (
                json!({"sessionAffinity": "ClientIP",
                    "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": 90000}}}),
                "spec.sessionAffinityConfig.clientIP.timeoutSeconds: Invalid value: 90000: must be \
                 greater than 0 and less than 86400"
                    .to_owned(),
            ),
            (
                json!({"externalIPs": ["127.0.0.1", "x"], "externalTrafficPolicy": "Cluster"}),
                "[spec.externalIPs[0]: Invalid value: \"127.0.0.1\": may not be in the loopback \
                 range (127.0.0.0/8, ::1/128), spec.externalIPs[1]: Invalid value: \"x\": must be \
                 a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)]"
                    .to_owned(),
            ),
            (
                json!({"loadBalancerSourceRanges": ["10.0.0.0/8"]}),
                format!("spec.LoadBalancerSourceRanges: {only}"),
            ),
            (
                balancer("loadBalancerSourceRanges", json!(["10.0.0.1", " 10.0.0.0/8 "])),
                "spec.LoadBalancerSourceRanges[0]: Invalid value: \"10.0.0.1\": must be a valid \
                 CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"
                    .to_owned(),
            ),
            (json!({"loadBalancerClass": "a.b/c"}), format!("spec.loadBalancerClass: {only}")),
            (
                json!({"allocateLoadBalancerNodePorts": true}),
                format!("spec.allocateLoadBalancerNodePorts: {only}"),
            ),
            (
                balancer("healthCheckNodePort", json!(30555)),
                "spec.healthCheckNodePort: Invalid value: 30555: may only be set when `type` is \
                 'LoadBalancer' and `externalTrafficPolicy` is 'Local'"
                    .to_owned(),
            ),
            (
                json!({"externalTrafficPolicy": "Local"}),
                "spec.externalTrafficPolicy: Invalid value: \"Local\": may only be set for \
                 externally-accessible services"
                    .to_owned(),
            ),
            (
                json!({"trafficDistribution": "Close"}),
                "spec.trafficDistribution: Unsupported value: \"Close\": supported values: \
                 \"PreferClose\", \"PreferSameZone\", \"PreferSameNode\""
                    .to_owned(),
            ),
        ];
        for (change, expected) in rows {
            assert_eq!(check(change.clone()), expected, "{change}");
        }
    }

    #[test]
    fn the_older_annotation_has_sources_too() {
        let service = json!({
            "metadata": {"annotations": {RANGES_ANNOTATION: "10.0.0.0/8, x"}},
            "spec": {"type": "LoadBalancer", "sessionAffinity": "None",
                "externalTrafficPolicy": "Cluster",
                "ports": [{"port": 80, "targetPort": 80, "protocol": "TCP"}]}});
        let errors = aggregate(&validate(&service));
        let path = format!("metadata.annotations[{RANGES_ANNOTATION}]: Invalid value: \"x\"");
        assert!(errors.starts_with(&path), "{errors}");
    }
}
