//! Forms of the cluster IPs and IP families of Services, and their changes.

use std::collections::BTreeSet;
use std::net::IpAddr;

use base::order::CollectOrdered;
use serde_json::{Value, json};

use super::traits::{is_headless, uses_cluster_ip};
use crate::resource::checks;
use objects::fields::{at, ensure, items, text};
use objects::validation::{FieldError, ip, values};

pub(super) const FAMILIES: [&str; 2] = ["IPv4", "IPv6"];
const POLICIES: [&str; 3] = ["PreferDualStack", "RequireDualStack", "SingleStack"];

pub(super) const POLICY: &str = "spec.ipFamilyPolicy";
pub(super) const PLURAL: &str = "spec.clusterIPs";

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

pub(super) fn family(ip: &Value) -> Option<&'static str> {
    match ip.as_str()?.parse().ok()? {
        IpAddr::V4(_) => Some("IPv4"),
        IpAddr::V6(_) => Some("IPv6"),
    }
}

pub(super) fn validate_forms(service: &Value) -> Vec<FieldError> {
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
    for (family, path) in values::each(service, "spec.ipFamilies", "") {
        let family = family.as_str().unwrap_or_default();
        errors.extend(checks::supported(&path, family, &FAMILIES));
        errors.extend(checks::unique(&mut seen, path, family));
    }
    errors.extend(values::one_of(service, POLICY, "", &POLICIES));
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
    let families: BTreeSet<_> = ips.iter().map(family).collect_set();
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

/// Cluster IPs and their families cannot change; a second one can come and go.
pub(super) fn stays(service: &Value, old: &Value) -> Vec<FieldError> {
    const FIXED: &str = "may not change once set";
    if !uses_cluster_ip(service) || !uses_cluster_ip(old) {
        return Vec::new();
    }
    let fault = |path: &str, index: usize, detail| {
        let shown = at(service, path).cloned().unwrap_or_default();
        FieldError::invalid(format!("{path}[{index}]"), shown, detail)
    };
    let changed = |path| {
        let pairs = items(service, path).iter().zip(items(old, path)).enumerate();
        pairs.filter(|(_, (now, before))| now != before).map(|(index, _)| index)
    };
    if items(service, PLURAL).is_empty() && !items(old, PLURAL).is_empty() {
        return vec![fault(PLURAL, 0, "primary clusterIP can not be unset")];
    }
    let mut errors: Vec<_> = changed(PLURAL).map(|index| fault(PLURAL, index, FIXED)).collect();
    if !is_headless(service) && !is_headless(old) && changed("spec.ipFamilies").next().is_some() {
        errors.push(fault("spec.ipFamilies", 0, FIXED));
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resource::settle_families;
    use objects::validation::aggregate;

    /// The Service as the strategy leaves it.
    fn created(mut spec: Value) -> Value {
        spec["type"] = "ClusterIP".into();
        let mut service = json!({ "spec": spec });
        align(&mut service, None);
        service
    }

    fn refused(spec: Value) -> String {
        aggregate(&settle_families(&mut created(spec), None, &["IPv4"]))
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
            let mut service = created(spec.clone());
            assert_eq!(settle_families(&mut service, None, &["IPv4"]), [], "{spec}");
            assert_eq!(service["spec"]["ipFamilies"], families, "{spec}");
            assert_eq!(service["spec"]["ipFamilyPolicy"], policy, "{spec}");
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
        assert_eq!(stays(&old, &old), []);
        let other = created(json!({"clusterIP": "None"}));
        let expected =
            "spec.clusterIPs[0]: Invalid value: [\"None\"]: may not change once set".to_owned();
        assert_eq!(aggregate(&stays(&other, &old)), expected);
        let external = json!({"spec": {"type": "ExternalName"}});
        assert_eq!(stays(&external, &old), []);
    }
}
