//! Validation of the status of Services.

use serde_json::Value;

use objects::fields::{has, items, text};
use objects::validation::{FieldError, ip, names, values};

const INGRESS: &str = "status.loadBalancer.ingress";

pub(super) fn validate(service: &Value) -> Vec<FieldError> {
    let points = items(service, INGRESS);
    if !points.is_empty() && text(service, "spec.type") != "LoadBalancer" {
        let detail = "may only be used when `spec.type` is 'LoadBalancer'";
        return vec![FieldError::forbidden(INGRESS, detail)];
    }
    let points = values::each(service, INGRESS, "");
    points.flat_map(|(point, path)| validate_point(point, &path)).collect()
}

fn validate_point(point: &Value, path: &str) -> Vec<FieldError> {
    let (address, host, mode) = (text(point, "ip"), text(point, "hostname"), text(point, "ipMode"));
    let mut errors = Vec::new();
    let mode_path = format!("{path}.ipMode");
    if !address.is_empty() {
        errors.extend(FieldError::each(&format!("{path}.ip"), address, ip::address(address)));
    }
    match (has(point, "ipMode"), address.is_empty()) {
        (false, false) => {
            errors.push(FieldError::required(mode_path, "must be specified when `ip` is set"));
        }
        (true, true) => {
            let detail = "may not be specified when `ip` is not set";
            errors.push(FieldError::forbidden(mode_path, detail));
        }
        (true, false) if !matches!(mode, "Proxy" | "VIP") => {
            errors.push(FieldError::not_supported(mode_path, mode, &["Proxy", "VIP"]));
        }
        _ => {}
    }
    if !host.is_empty() {
        let path = format!("{path}.hostname");
        errors.extend(values::form(&path, host, names::dns1123_subdomain));
        if ip::looks_like_address(host) {
            errors.push(FieldError::invalid(path, host, "must be a DNS name, not an IP address"));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn only_load_balancers_have_addresses() {
        let check = |kind: &str, point: Value| {
            aggregate(&validate(&json!({"spec": {"type": kind},
                "status": {"loadBalancer": {"ingress": [point]}}})))
        };
        let good = json!({"ip": "1.2.3.4", "ipMode": "VIP", "hostname": "a.example.com"});
        assert_eq!(check("LoadBalancer", good.clone()), "[]");
        assert_eq!(
            check("ClusterIP", good),
            "status.loadBalancer.ingress: Forbidden: may only be used when `spec.type` is \
             'LoadBalancer'"
        );
        assert_eq!(
            check("LoadBalancer", json!({"ip": "1.2.3", "ipMode": "x", "hostname": "1.2.3.4"})),
            "[status.loadBalancer.ingress[0].ip: Invalid value: \"1.2.3\": must be a valid IP \
             address, (e.g. 10.9.8.7 or 2001:db8::ffff), status.loadBalancer.ingress[0].ipMode: \
             Unsupported value: \"x\": supported values: \"Proxy\", \"VIP\", \
             status.loadBalancer.ingress[0].hostname: Invalid value: \"1.2.3.4\": must be a DNS \
             name, not an IP address]"
        );
    }
}
