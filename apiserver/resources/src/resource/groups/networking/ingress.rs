//! Ingress.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use serde_json::{Value, json};

use super::{GROUP, ingress_rules};
use crate::resource::{Column, Resource, Strategy, address_warnings};
use objects::fields::{entry, has, items, text};
use objects::validation::{FieldError, ip, names, values};

/// Set before there was `spec.ingressClassName`.
const CLASS_ANNOTATION: &str = "kubernetes.io/ingress.class";
/// Number of hosts in a table cell.
const SHOWN_HOSTS: usize = 3;

pub fn row() -> Resource {
    Resource::row("Ingress", "ingresses", IngressStrategy)
        .in_group(GROUP)
        .short_names(&["ing"])
        .stored_at("/registry/ingress")
        .with_generation()
        .status()
        .columns(vec![
            Column::object_name(),
            Column::new("Class", "string", "Class of the controller that serves it.")
                .at("spec.ingressClassName")
                .or("<none>"),
            Column::new("Hosts", "string", "Host names of the rules.")
                .by(|object, _| hosts(object)),
            Column::new("Address", "string", "Addresses of the load balancer.")
                .by(|object, _| addresses(object)),
            Column::new("Ports", "string", "Ports that are served.")
                .by(|object, _| ports(object).into()),
            Column::age(),
        ])
}

struct IngressStrategy;

impl Strategy for IngressStrategy {
    fn prepare_for_create(&self, ingress: &mut Value) {
        ingress["status"] = json!({});
    }

    fn validate(&self, ingress: &Value) -> Vec<FieldError> {
        let mut errors = ingress_rules::validate(ingress);
        errors.extend(validate_class_annotation(ingress));
        errors
    }

    fn validate_update(&self, ingress: &Value, _old: &Value) -> Vec<FieldError> {
        ingress_rules::validate(ingress)
    }

    fn validate_status_update(&self, ingress: &Value, old: &Value) -> Vec<FieldError> {
        validate_status(ingress, old)
    }

    fn warnings(&self, ingress: &Value) -> Vec<String> {
        let by_annotation = entry(ingress, "metadata.annotations", CLASS_ANNOTATION).is_some();
        if !by_annotation || has(ingress, "spec.ingressClassName") {
            return Vec::new();
        }
        vec![format!(
            "annotation \"{CLASS_ANNOTATION}\" is deprecated, please use 'spec.ingressClassName' \
             instead"
        )]
    }

    fn status_warnings(&self, ingress: &Value) -> Vec<String> {
        address_warnings::in_load_balancer(ingress)
    }
}

fn validate_class_annotation(ingress: &Value) -> Option<FieldError> {
    let annotation = entry(ingress, "metadata.annotations", CLASS_ANNOTATION)?;
    let differs = has(ingress, "spec.ingressClassName")
        && text(ingress, "spec.ingressClassName") != annotation;
    differs.then(|| {
        FieldError::invalid(
            format!("annotations.{CLASS_ANNOTATION}"),
            annotation,
            "must match `ingressClassName` when both are specified",
        )
    })
}

const BALANCERS: &str = "status.loadBalancer.ingress";

fn validate_status(ingress: &Value, old: &Value) -> Vec<FieldError> {
    let known: BTreeSet<&str> =
        items(old, BALANCERS).iter().map(|balancer| text(balancer, "ip")).collect_set();
    let mut errors = Vec::new();
    for (index, balancer) in items(ingress, BALANCERS).iter().enumerate() {
        let path = |field: &str| format!("{BALANCERS}[{index}].{field}");
        let (address, host) = (text(balancer, "ip"), text(balancer, "hostname"));
        if !address.is_empty() && !known.contains(address) {
            errors.extend(FieldError::each(&path("ip"), address, ip::address(address)));
        }
        if !host.is_empty() {
            errors.extend(values::form(path("hostname"), host, names::dns1123_subdomain));
            errors.extend(ingress_rules::refuse_address(host, &path("hostname")));
        }
    }
    errors
}

fn hosts(ingress: &Value) -> Value {
    let rules = items(ingress, "spec.rules");
    let mut rest = rules.iter();
    let hosts = rest.by_ref().map(|rule| text(rule, "host")).filter(|host| !host.is_empty());
    let hosts: Vec<&str> = hosts.take(SHOWN_HOSTS).collect();
    match hosts.join(",") {
        none if none.is_empty() => "*".into(),
        shown if !rest.as_slice().is_empty() => {
            format!("{shown} + {} more...", rules.len() - SHOWN_HOSTS).into()
        }
        shown => shown.into(),
    }
}

fn addresses(ingress: &Value) -> Value {
    let addresses = items(ingress, BALANCERS).iter().map(|balancer| match text(balancer, "ip") {
        "" => text(balancer, "hostname"),
        address => address,
    });
    let addresses: BTreeSet<&str> = addresses.filter(|address| !address.is_empty()).collect_set();
    addresses.into_iter().collect::<Vec<_>>().join(",").into()
}

fn ports(ingress: &Value) -> &'static str {
    if items(ingress, "spec.tls").is_empty() { "80" } else { "80, 443" }
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn cells() {
        let rule = |host: &str| json!({ "host": host });
        let ingress = json!({
            "metadata": {"name": "shop"},
            "spec": {"rules": [rule("a.b"), rule("c.d"), rule("e.f"), rule("g.h")], "tls": [{}]},
            "status": {"loadBalancer": {"ingress": [{"ip": "2.2.2.2"}, {"hostname": "1.example"}]}}});
        assert_eq!(
            Value::from(row().cells(&ingress, 0)),
            json!([
                "shop",
                "<none>",
                "a.b,c.d,e.f + 1 more...",
                "1.example,2.2.2.2",
                "80, 443",
                "<unknown>"
            ])
        );
        assert_eq!(hosts(&json!({})), "*");
    }

    #[test]
    fn the_old_annotation() {
        let mut ingress = json!({"metadata": {"annotations": {CLASS_ANNOTATION: "nginx"}},
            "spec": {"defaultBackend": {"service": {"name": "a", "port": {"number": 1}}}}});
        assert_eq!(IngressStrategy.warnings(&ingress).len(), 1);
        ingress["spec"]["ingressClassName"] = json!("other");
        assert_eq!(
            aggregate(&IngressStrategy.validate(&ingress)),
            "annotations.kubernetes.io/ingress.class: Invalid value: \"nginx\": must match \
             `ingressClassName` when both are specified"
        );
    }

    #[test]
    fn balancers_have_addresses_or_names() {
        let status = |balancers: Value| json!({"status": {"loadBalancer": {"ingress": balancers}}});
        let bad = status(json!([{"ip": "1.2.3"}, {"hostname": "1.2.3.4"}]));
        assert_eq!(
            aggregate(&validate_status(&bad, &json!({}))),
            "[status.loadBalancer.ingress[0].ip: Invalid value: \"1.2.3\": must be a valid IP \
             address, (e.g. 10.9.8.7 or 2001:db8::ffff), status.loadBalancer.ingress[1].hostname: \
             Invalid value: \"1.2.3.4\": must be a DNS name, not an IP address]"
        );
        let known = status(json!([{"ip": "1.2.3"}]));
        assert_eq!(validate_status(&known, &known), []);
    }
}
