//! Cluster IPs and IP families of Services.
//!
//! The service network has one family, IPv4. Only headless Services without a selector can name
//! both: nothing is allocated for them.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::{Value, json};

use super::super::fields::{at, at_mut, ensure, has, items, text};
use super::traits::{has_foreign_endpoints, is_headless, uses_cluster_ip};
use crate::validation::{FieldError, ip};

const FAMILIES: [&str; 2] = ["IPv4", "IPv6"];
const POLICIES: [&str; 3] = ["PreferDualStack", "RequireDualStack", "SingleStack"];

/// The family of the service network.
const SERVED: &str = "IPv4";

const POLICY: &str = "spec.ipFamilyPolicy";
const PLURAL: &str = "spec.clusterIPs";

/// Makes `clusterIPs` follow `clusterIP`, which is all that older clients know.
pub(super) fn align(service: &mut Value, old: Option<&Value>) {
    let single = text(service, "spec.clusterIP").to_owned();
    let plural = items(service, PLURAL);
    let next = match old {
        None if !single.is_empty() && plural.is_empty() => json!([single]),
        None => return,
        Some(old) => {
            let before = items(old, PLURAL);
            if single == text(old, "spec.clusterIP") {
                if before.is_empty() || !plural.is_empty() {
                    return;
                }
                before.into()
            } else if plural != before {
                return; // Validation says which of the two is wrong.
            } else if single.is_empty() {
                Value::Null
            } else {
                json!([single])
            }
        }
    };
    let Some(spec) = ensure(service, "spec") else { return };
    if next.is_null() {
        spec.remove("clusterIPs");
    } else {
        spec.insert("clusterIPs".to_owned(), next);
    }
}

/// Sets policy and families as far as they follow from the other fields.
pub(super) fn complete_families(service: &mut Value, old: Option<&Value>) {
    if !uses_cluster_ip(service) {
        return;
    }
    let is_foreign = has_foreign_endpoints(service);
    let policy = match text(service, POLICY) {
        "" => match old.map_or("", |old| text(old, POLICY)) {
            "" if is_foreign => "RequireDualStack",
            "" => "SingleStack",
            before => before,
        },
        given => given,
    }
    .to_owned();
    let mut families = items(service, "spec.ipFamilies").to_vec();
    let is_kept = old.is_some_and(|old| items(old, "spec.ipFamilies") == families);
    if policy == "SingleStack" && is_kept {
        families.truncate(1);
    }
    if families.is_empty() {
        match items(service, PLURAL) {
            [] => families.push(SERVED.into()),
            [ip] if ip == "None" || family(ip) == Some(SERVED) => families.push(SERVED.into()),
            _ => {} // Refused by validation.
        }
    }
    if is_foreign && policy != "SingleStack" && families.len() == 1 {
        let other = if families[0] == "IPv4" { "IPv6" } else { "IPv4" };
        families.push(other.into());
    }
    if let Some(Value::Object(spec)) = at_mut(service, "spec") {
        spec.insert("ipFamilyPolicy".to_owned(), policy.into());
        if !families.is_empty() {
            spec.insert("ipFamilies".to_owned(), families.into());
        }
    }
}

fn family(ip: &Value) -> Option<&'static str> {
    match ip.as_str()?.parse().ok()? {
        IpAddr::V4(_) => Some("IPv4"),
        IpAddr::V6(_) => Some("IPv6"),
    }
}

/// Validates the fields by themselves, then together, then against the cluster; returns the faults
/// of the first step that has any.
pub(super) fn validate(service: &Value, old: Option<&Value>) -> Vec<FieldError> {
    if !uses_cluster_ip(service) {
        return Vec::new();
    }
    let mut errors = validate_forms(service);
    if errors.is_empty() {
        errors = validate_policy(service, old);
    }
    if errors.is_empty() && !has_foreign_endpoints(service) {
        errors = validate_served(service);
    }
    errors
}

fn validate_forms(service: &Value) -> Vec<FieldError> {
    let (single, plural) = (text(service, "spec.clusterIP"), items(service, PLURAL));
    let mut errors = Vec::new();
    match (single, plural.first()) {
        ("", Some(_)) => {
            let detail = "must be empty when `clusterIP` is not specified";
            errors.push(FieldError::invalid(PLURAL, plural, detail));
        }
        ("", None) => {}
        (_, None) => errors.push(FieldError::required(PLURAL, "")),
        (single, Some(first)) if first != single => {
            let detail = "first value must match `clusterIP`";
            errors.push(FieldError::invalid(PLURAL, plural, detail));
        }
        _ => {}
    }
    let mut seen = BTreeSet::new();
    for (index, family) in items(service, "spec.ipFamilies").iter().enumerate() {
        let path = format!("spec.ipFamilies[{index}]");
        let family = family.as_str().unwrap_or_default();
        if !FAMILIES.contains(&family) {
            errors.push(FieldError::not_supported(&path, family, &FAMILIES));
        }
        if !seen.insert(family) {
            errors.push(FieldError::duplicate(path, family));
        }
    }
    let policy = text(service, POLICY);
    if has(service, POLICY) && !POLICIES.contains(&policy) {
        errors.push(FieldError::not_supported(POLICY, policy, &POLICIES));
    }
    errors.extend(validate_addresses(service, plural));
    errors
}

fn validate_addresses(service: &Value, ips: &[Value]) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for (index, ip) in ips.iter().enumerate() {
        let ip = ip.as_str().unwrap_or_default();
        if index > 0 || ip != "None" {
            errors.extend(FieldError::each(&format!("{PLURAL}[{index}]"), ip, ip::address(ip)));
        } else if ips.len() > 1 {
            let detail = "'None' must be the first and only value";
            errors.push(FieldError::invalid(PLURAL, ips, detail));
        }
    }
    let is_malformed = !errors.is_empty();
    if ips.len() > 2 {
        errors.push(FieldError::invalid(PLURAL, ips, "may only hold up to 2 values"));
    }
    if is_malformed || is_headless(service) {
        return errors;
    }
    let families: BTreeSet<_> = ips.iter().map(family).collect();
    if ips.len() > 1 && (ips.len() != 2 || families.len() != 2) {
        let detail = "may specify no more than one IP for each IP family";
        errors.push(FieldError::invalid(PLURAL, ips, detail));
    }
    for (index, (ip, wanted)) in ips.iter().zip(items(service, "spec.ipFamilies")).enumerate() {
        let wanted = wanted.as_str().unwrap_or_default();
        if FAMILIES.contains(&wanted) && family(ip) != Some(wanted) {
            let detail =
                format!("expected an {wanted} value as indicated by `ipFamilies[{index}]`");
            errors.push(FieldError::invalid(format!("{PLURAL}[{index}]"), ip.clone(), detail));
        }
    }
    errors
}

fn validate_policy(service: &Value, old: Option<&Value>) -> Vec<FieldError> {
    let policy = text(service, POLICY);
    let (ips, families) = (items(service, PLURAL), items(service, "spec.ipFamilies"));
    let mut errors = Vec::new();
    let mut refuse = |detail: &str| errors.push(FieldError::invalid(POLICY, policy, detail));
    if policy == "SingleStack" {
        const WHEN: &str = "must be 'RequireDualStack' or 'PreferDualStack' when multiple";
        if ips.len() == 2 {
            refuse(&format!("{WHEN} cluster IPs are specified"));
        }
        if families.len() == 2 {
            refuse(&format!("{WHEN} IP families are specified"));
        }
    } else if let Some(old) = old
        && families.len() == 1
        && items(old, "spec.ipFamilies").len() == 2
    {
        refuse("must be 'SingleStack' to release the secondary IP family");
    }
    for (index, ip) in ips.iter().enumerate().skip(families.len()) {
        if let Some(family) = family(ip)
            && family != SERVED
        {
            let detail = format!("{family} is not configured on this cluster");
            errors.push(FieldError::invalid(format!("{PLURAL}[{index}]"), ips, detail));
        }
    }
    errors
}

fn validate_served(service: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if text(service, POLICY) == "RequireDualStack" {
        let detail = "this cluster is not configured for dual-stack services";
        errors.push(FieldError::invalid(POLICY, "RequireDualStack", detail));
    }
    for (index, family) in items(service, "spec.ipFamilies").iter().enumerate() {
        if family != SERVED {
            let path = format!("spec.ipFamilies[{index}]");
            errors.push(FieldError::invalid(
                path,
                family.clone(),
                "not configured on this cluster",
            ));
        }
    }
    errors
}

/// A cluster IP cannot change while the Service has one.
pub(super) fn stays(service: &Value, old: &Value) -> Option<FieldError> {
    let is_free = |service| !uses_cluster_ip(service);
    if is_free(service) || is_free(old) {
        return None;
    }
    let (now, before) = (items(service, PLURAL), items(old, PLURAL).first()?);
    let detail = match now.first() {
        None => "primary clusterIP can not be unset",
        Some(first) if first != before => "may not change once set",
        Some(_) => return None,
    };
    let shown = at(service, PLURAL).cloned().unwrap_or_default();
    Some(FieldError::invalid(format!("{PLURAL}[0]"), shown, detail))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::validation::aggregate;

    /// The Service as a create leaves it.
    fn created(mut spec: Value) -> Value {
        spec["type"] = "ClusterIP".into();
        let mut service = json!({ "spec": spec });
        align(&mut service, None);
        complete_families(&mut service, None);
        service
    }

    fn refused(spec: Value) -> String {
        aggregate(&validate(&created(spec), None))
    }

    #[test]
    fn families_follow_from_the_rest() {
        let selector = json!({"app": "a"});
        let rows = [
            (json!({}), json!(["IPv4"]), "SingleStack"),
            (json!({"clusterIP": "10.96.0.5"}), json!(["IPv4"]), "SingleStack"),
            (json!({"clusterIP": "None", "selector": selector}), json!(["IPv4"]), "SingleStack"),
            (json!({"clusterIP": "None"}), json!(["IPv4", "IPv6"]), "RequireDualStack"),
            (json!({"ipFamilyPolicy": "PreferDualStack"}), json!(["IPv4"]), "PreferDualStack"),
        ];
        for (spec, families, policy) in rows {
            let service = created(spec.clone());
            assert_eq!(service["spec"]["ipFamilies"], families, "{spec}");
            assert_eq!(service["spec"]["ipFamilyPolicy"], policy, "{spec}");
            assert_eq!(validate(&service, None), [], "{spec}");
        }
    }

    #[test]
    fn refuses_in_upstreams_words() {
        let rows = [
            (
                json!({"clusterIPs": ["10.96.5.6"]}),
                "spec.clusterIPs: Invalid value: [\"10.96.5.6\"]: must be empty when `clusterIP` \
                 is not specified",
            ),
            (
                json!({"clusterIP": "10.96.5.5", "clusterIPs": ["10.96.5.6"]}),
                "spec.clusterIPs: Invalid value: [\"10.96.5.6\"]: first value must match \
                 `clusterIP`",
            ),
            (
                json!({"clusterIP": "none"}),
                "spec.clusterIPs[0]: Invalid value: \"none\": must be a valid IP address, (e.g. \
                 10.9.8.7 or 2001:db8::ffff)",
            ),
            (
                json!({"clusterIP": "10.96.7.7", "clusterIPs": ["10.96.7.7", "10.96.7.7"]}),
                "spec.clusterIPs: Invalid value: [\"10.96.7.7\",\"10.96.7.7\"]: may specify no \
                 more than one IP for each IP family",
            ),
            (
                json!({"clusterIP": "10.96.7.7", "ipFamilies": ["IPv6"]}),
                "spec.clusterIPs[0]: Invalid value: \"10.96.7.7\": expected an IPv6 value as \
                 indicated by `ipFamilies[0]`",
            ),
            (
                json!({"clusterIP": "fd00::1"}),
                "spec.clusterIPs[0]: Invalid value: [\"fd00::1\"]: IPv6 is not configured on this \
                 cluster",
            ),
            (
                json!({"ipFamilies": ["IPv6"]}),
                "spec.ipFamilies[0]: Invalid value: \"IPv6\": not configured on this cluster",
            ),
            (
                json!({"ipFamilies": ["IPv4", "IPv6"], "ipFamilyPolicy": "RequireDualStack"}),
                "[spec.ipFamilyPolicy: Invalid value: \"RequireDualStack\": this cluster is not \
                 configured for dual-stack services, spec.ipFamilies[1]: Invalid value: \"IPv6\": \
                 not configured on this cluster]",
            ),
            (
                json!({"ipFamilies": ["IPv4", "IPv6"]}),
                "spec.ipFamilyPolicy: Invalid value: \"SingleStack\": must be 'RequireDualStack' \
                 or 'PreferDualStack' when multiple IP families are specified",
            ),
            (
                json!({"ipFamilies": ["IPv4", "IPv4"]}),
                "spec.ipFamilies[1]: Duplicate value: \"IPv4\"",
            ),
            (
                json!({"ipFamilies": ["ipv4"]}),
                "spec.ipFamilies[0]: Unsupported value: \"ipv4\": supported values: \"IPv4\", \
                 \"IPv6\"",
            ),
            (
                json!({"ipFamilyPolicy": "DualStack"}),
                "spec.ipFamilyPolicy: Unsupported value: \"DualStack\": supported values: \
                 \"PreferDualStack\", \"RequireDualStack\", \"SingleStack\"",
            ),
        ];
        for (spec, expected) in rows {
            assert_eq!(refused(spec.clone()), expected, "{spec}");
        }
    }

    #[test]
    fn an_address_stays() {
        let old = created(json!({"clusterIP": "10.96.0.1"}));
        assert_eq!(stays(&old, &old), None);
        let other = created(json!({"clusterIP": "None"}));
        let expected =
            "spec.clusterIPs[0]: Invalid value: [\"None\"]: may not change once set".to_owned();
        assert_eq!(stays(&other, &old).map(|error| error.to_string()), Some(expected));
        let external = json!({"spec": {"type": "ExternalName"}});
        assert_eq!(stays(&external, &old), None);
    }
}
