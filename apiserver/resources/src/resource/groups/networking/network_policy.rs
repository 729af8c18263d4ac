//! NetworkPolicy.

use serde_json::{Value, json};

use super::GROUP;
use crate::resource::labels::format_selector;
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, ensure, has, items, text};
use objects::validation::{FieldError, ip, names, values};

/// Lists of rules, with the name of the list of peers in each.
const DIRECTIONS: [(&str, &str); 2] = [("ingress", "from"), ("egress", "to")];

pub fn row() -> Resource {
    Resource::row("NetworkPolicy", "networkpolicies", NetworkPolicyStrategy)
        .in_group(GROUP)
        .short_names(&["netpol"])
        .with_generation()
        .columns(vec![
            Column::object_name(),
            Column::new("Pod-Selector", "string", "Labels of the pods that it applies to.")
                .by(|policy, _| format_selector(policy, "spec.podSelector").into()),
            Column::age(),
        ])
}

struct NetworkPolicyStrategy;

impl Strategy for NetworkPolicyStrategy {
    fn default(&self, policy: &mut Value) {
        if !items(policy, "spec.policyTypes").is_empty() {
            return;
        }
        let has_egress = !items(policy, "spec.egress").is_empty();
        let types = if has_egress { json!(["Ingress", "Egress"]) } else { json!(["Ingress"]) };
        if let Some(spec) = ensure(policy, "spec") {
            spec.insert("policyTypes".to_owned(), types);
        }
    }

    fn validate(&self, policy: &Value) -> Vec<FieldError> {
        validate(policy, &[])
    }

    /// Blocks that are stored already are taken as they are: older servers were less strict.
    fn validate_update(&self, policy: &Value, old: &Value) -> Vec<FieldError> {
        let stored: Vec<&str> = blocks(old).into_iter().map(|(_, cidr)| cidr).collect();
        validate(policy, &stored)
    }

    fn warnings(&self, policy: &Value) -> Vec<String> {
        let blocks = blocks(policy).into_iter();
        blocks.filter_map(|(path, cidr)| ip::spelling_warning(cidr, &path)).collect()
    }

    fn update_warnings(&self, policy: &Value, _old: &Value) -> Vec<String> {
        self.warnings(policy)
    }
}

/// All CIDR blocks of a policy, with their paths.
fn blocks(policy: &Value) -> Vec<(String, &str)> {
    let mut blocks = Vec::new();
    for (direction, peers) in DIRECTIONS {
        let list = format!("spec.{direction}");
        for (rule_index, rule) in items(policy, &list).iter().enumerate() {
            for (index, peer) in items(rule, peers).iter().enumerate() {
                let Some(block) = at(peer, "ipBlock") else { continue };
                let path = format!("{list}[{rule_index}].{peers}[{index}].ipBlock");
                blocks.push((format!("{path}.cidr"), text(block, "cidr")));
                for (index, except) in items(block, "except").iter().enumerate() {
                    let cidr = except.as_str().unwrap_or_default();
                    blocks.push((format!("{path}.except[{index}]"), cidr));
                }
            }
        }
    }
    blocks
}

fn validate(policy: &Value, stored: &[&str]) -> Vec<FieldError> {
    let mut errors = checks::selector(policy, "spec.podSelector", "");
    for (direction, peers) in DIRECTIONS {
        let list = format!("spec.{direction}");
        for (index, rule) in items(policy, &list).iter().enumerate() {
            let path = format!("{list}[{index}]");
            for (index, port) in items(rule, "ports").iter().enumerate() {
                errors.extend(validate_port(port, &format!("{path}.ports[{index}]")));
            }
            for (index, peer) in items(rule, peers).iter().enumerate() {
                errors.extend(validate_peer(peer, stored, &format!("{path}.{peers}[{index}]")));
            }
        }
    }
    errors.extend(validate_types(policy));
    errors
}

fn validate_types(policy: &Value) -> Vec<FieldError> {
    const PATH: &str = "spec.policyTypes";
    const TYPES: [&str; 2] = ["Ingress", "Egress"];
    let types = items(policy, PATH);
    if types.len() > TYPES.len() {
        let detail = "may not specify more than two policyTypes";
        return vec![FieldError::invalid(PATH, types.to_vec(), detail)];
    }
    let types = types.iter().map(|kind| kind.as_str().unwrap_or_default()).enumerate();
    types
        .filter(|(_, kind)| !TYPES.contains(kind))
        .map(|(index, kind)| FieldError::not_supported(format!("{PATH}[{index}]"), kind, &TYPES))
        .collect()
}

fn validate_port(port: &Value, path: &str) -> Vec<FieldError> {
    let mut errors =
        Vec::from_iter(values::one_of(port, "protocol", path, &["TCP", "UDP", "SCTP"]));
    let end = at(port, "endPort").and_then(Value::as_i64);
    let mut refuse_end = |end: i64, detail: String| {
        errors.push(FieldError::invalid(format!("{path}.endPort"), end, detail));
    };
    let value = match at(port, "port") {
        None => {
            if let Some(end) = end {
                refuse_end(end, "may not be specified when `port` is not specified".to_owned());
            }
            return errors;
        }
        Some(Value::String(name)) => {
            if let Some(end) = end {
                refuse_end(end, "may not be specified when `port` is non-numeric".to_owned());
            }
            Value::from(name.as_str())
        }
        Some(value) => {
            let first = value.as_i64().unwrap_or_default();
            if let Some(end) = end {
                if end < first {
                    refuse_end(end, "must be greater than or equal to `port`".to_owned());
                }
                names::port_number(end).into_iter().for_each(|fault| refuse_end(end, fault));
            }
            first.into()
        }
    };
    errors.extend(checks::port(&format!("{path}.port"), value));
    errors
}

fn validate_peer(peer: &Value, stored: &[&str], path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let selectors = ["podSelector", "namespaceSelector"];
    let has_selector = selectors.iter().any(|field| has(peer, field));
    for field in selectors {
        errors.extend(checks::selector(peer, field, path));
    }
    match at(peer, "ipBlock") {
        Some(block) => {
            errors.extend(validate_block(block, stored, &format!("{path}.ipBlock")));
            if has_selector {
                let detail = "may not specify both ipBlock and another peer";
                errors.push(FieldError::forbidden(path, detail));
            }
        }
        None if !has_selector => errors.push(FieldError::required(path, "must specify a peer")),
        None => {}
    }
    errors
}

fn validate_block(block: &Value, stored: &[&str], path: &str) -> Vec<FieldError> {
    let parse = |cidr: &str, path: &str| match ip::parse_legacy_cidr(cidr) {
        Ok(parsed) => Ok(Some(parsed)),
        Err(_) if stored.contains(&cidr) => Ok(None),
        Err(fault) => Err(FieldError::invalid(path, cidr, fault)),
    };
    let path_of_cidr = format!("{path}.cidr");
    let whole = match text(block, "cidr") {
        "" => return vec![FieldError::required(path_of_cidr, "")],
        cidr => match parse(cidr, &path_of_cidr) {
            Ok(whole) => whole,
            Err(error) => return vec![error],
        },
    };
    let mut errors = Vec::new();
    for (except, path) in values::each(block, "except", path) {
        let cidr = except.as_str().unwrap_or_default();
        match (parse(cidr, &path), whole) {
            (Err(error), _) => errors.push(error),
            (Ok(Some(part)), Some(whole)) if part == whole || !whole.contains(&part) => {
                errors.push(FieldError::invalid(path, cidr, "must be a strict subset of `cidr`"));
            }
            (Ok(_), _) => {}
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    fn policy(rule: Value) -> Value {
        let mut policy = json!({"spec": {"podSelector": {}, "ingress": [rule]}});
        NetworkPolicyStrategy.default(&mut policy);
        policy
    }

    #[test]
    fn types_follow_the_rules() {
        let mut policy = json!({"spec": {"egress": [{}]}});
        NetworkPolicyStrategy.default(&mut policy);
        assert_eq!(policy["spec"]["policyTypes"], json!(["Ingress", "Egress"]));
    }

    #[test]
    fn peers() {
        let check = |peer: Value| {
            aggregate(&NetworkPolicyStrategy.validate(&policy(json!({ "from": [peer] }))))
        };
        let block = |cidr: &str| json!({"ipBlock": {"cidr": "10.0.0.0/8", "except": [cidr]}});
        assert_eq!(check(block("10.1.0.0/16")), "[]");
        assert_eq!(
            check(block("11.1.0.0/16")),
            "spec.ingress[0].from[0].ipBlock.except[0]: Invalid value: \"11.1.0.0/16\": must be a \
             strict subset of `cidr`"
        );
        assert_eq!(
            check(json!({})),
            "spec.ingress[0].from[0]: Required value: must specify a peer"
        );
        assert_eq!(
            check(json!({"ipBlock": {"cidr": "10.0.0.0/8"}, "podSelector": {}})),
            "spec.ingress[0].from[0]: Forbidden: may not specify both ipBlock and another peer"
        );
    }

    #[test]
    fn stored_blocks_may_stay() {
        let old = policy(json!({"from": [{"ipBlock": {"cidr": "10.0.0.1/8"}}]}));
        assert_eq!(NetworkPolicyStrategy.validate(&old).len(), 1);
        assert_eq!(NetworkPolicyStrategy.validate_update(&old, &old), []);
    }

    #[test]
    fn ports() {
        let check = |port: Value| aggregate(&validate_port(&port, "p"));
        assert_eq!(check(json!({"port": 80, "endPort": 90})), "[]");
        for (port, wanted) in [
            (
                json!({"port": 0}),
                "p.port: Invalid value: 0: must be between 1 and 65535, inclusive",
            ),
            (
                json!({"port": 80, "endPort": 70}),
                "p.endPort: Invalid value: 70: must be greater than or equal to `port`",
            ),
            (
                json!({"port": "http", "endPort": 90}),
                "p.endPort: Invalid value: 90: may not be specified when `port` is non-numeric",
            ),
            (
                json!({"endPort": 90}),
                "p.endPort: Invalid value: 90: may not be specified when `port` is not specified",
            ),
        ] {
            assert_eq!(check(port), wanted);
        }
    }
}
