//! IP families of Services, which depend on those of the cluster.

use serde_json::Value;

use super::addresses::{self, PLURAL, POLICY, family, validate_forms};
use super::traits::{has_foreign_endpoints, uses_cluster_ip};
use objects::fields::{at_mut, ensure, items, same_at, text};
use objects::validation::FieldError;

const FAMILIES: &str = "spec.ipFamilies";
const SINGLE: &str = "SingleStack";

/// The lists with an item for each family, and the name of an item in singular and plural.
const LISTS: [(&str, &str, &str); 2] =
    [(PLURAL, "cluster IP", "cluster IPs"), (FAMILIES, "IP family", "IP families")];

/// Sets policy and families of a prepared Service; `served` are the cluster's families, the primary one
/// first. Checks the fields by themselves, then together, then against the cluster, and returns the
/// faults of the first step that has any.
pub fn settle_families(
    service: &mut Value,
    old: Option<&Value>,
    served: &[&str],
) -> Vec<FieldError> {
    if !uses_cluster_ip(service) || old.is_some_and(|old| keeps_preference(service, old)) {
        return Vec::new();
    }
    default_policy(service, old);
    let known = old.map(validate_forms).unwrap_or_default();
    let mut errors = validate_forms(service);
    errors.retain(|error| !known.contains(error));
    if errors.is_empty() {
        errors = apply_policy(service, old.unwrap_or(&Value::Null));
        errors.extend(follow_addresses(service, served));
    }
    // Nothing is allocated or selected for these, so they may name any family.
    let is_foreign = has_foreign_endpoints(service);
    if errors.is_empty() && !is_foreign {
        errors = validate_served(service, served);
    }
    let wanted = if text(service, POLICY) == SINGLE { 1 } else { 2 };
    for family in served.iter().chain(addresses::FAMILIES.iter().filter(|_| is_foreign)) {
        let families = items(service, FAMILIES);
        if families.len() < wanted && !families.iter().any(|present| present == family) {
            add_family(service, family);
        }
    }
    errors
}

/// A Service that only prefers two families does not gain or lose one because the cluster did.
fn keeps_preference(service: &Value, old: &Value) -> bool {
    let fields = [POLICY, PLURAL, FAMILIES, "spec.clusterIP", "spec.type"];
    text(service, POLICY) == "PreferDualStack"
        && fields.iter().all(|path| same_at(service, old, path))
}

fn default_policy(service: &mut Value, old: Option<&Value>) {
    let policy = match old.map_or("", |old| text(old, POLICY)) {
        "" if has_foreign_endpoints(service) => "RequireDualStack",
        "" => SINGLE,
        before => before,
    };
    if let Some(spec) = ensure(service, "spec") {
        spec.entry("ipFamilyPolicy").or_insert_with(|| policy.into());
    }
}

fn add_family(service: &mut Value, family: &str) {
    service["spec"]["ipFamilies"] = [items(service, FAMILIES), &[family.into()]].concat().into();
}

/// Only the policy `SingleStack` releases a second family, and it needs no other change to do so.
fn apply_policy(service: &mut Value, old: &Value) -> Vec<FieldError> {
    let policy = text(service, POLICY).to_owned();
    let mut faults = Vec::new();
    for (path, one, several) in LISTS {
        let Some(Value::Array(list)) = at_mut(service, path) else { continue };
        let before = items(old, path);
        match (policy.as_str(), list.len()) {
            (SINGLE, 2) if list.as_slice() == before => list.truncate(1),
            (SINGLE, 2) => faults.push(format!(
                "must be 'RequireDualStack' or 'PreferDualStack' when multiple {several} are specified"
            )),
            (other, 1) if other != SINGLE && before.len() == 2 => {
                faults.push(format!("must be 'SingleStack' to release the secondary {one}"));
            }
            _ => {}
        }
    }
    FieldError::each(POLICY, &policy, faults)
}

/// Adds the families of addresses that are given without one.
fn follow_addresses(service: &mut Value, served: &[&str]) -> Vec<FieldError> {
    let ips = items(service, PLURAL).to_vec();
    let mut errors = Vec::new();
    for (index, ip) in ips.iter().enumerate().skip(items(service, FAMILIES).len()) {
        match family(ip) {
            Some(family) if served.contains(&family) => add_family(service, family),
            Some(family) => {
                let detail = format!("{family} is not configured on this cluster");
                errors.push(FieldError::invalid(format!("{PLURAL}[{index}]"), &ips[..], detail));
            }
            None => {}
        }
    }
    errors
}

fn validate_served(service: &Value, served: &[&str]) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if text(service, POLICY) == "RequireDualStack" && served.len() < 2 {
        let detail = "this cluster is not configured for dual-stack services";
        errors.push(FieldError::invalid(POLICY, "RequireDualStack", detail));
    }
    for (index, family) in items(service, FAMILIES).iter().enumerate() {
        if !served.iter().any(|served| family == served) {
            let path = format!("{FAMILIES}[{index}]");
            errors.push(FieldError::invalid(
                path,
                family.clone(),
                "not configured on this cluster",
            ));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    /// The families, or the refusal, in a cluster that has IPv6 first.
    fn settled(old: Option<&Value>, change: Value) -> String {
        let mut service =
            objects::patch::merge(old.unwrap_or(&json!({})), &json!({"spec": change}));
        addresses::align(&mut service, old);
        match &settle_families(&mut service, old, &["IPv6", "IPv4"])[..] {
            [] => service["spec"]["ipFamilies"].to_string().replace('"', ""),
            errors => aggregate(errors),
        }
    }

    #[test]
    fn families_follow_the_policy_and_the_cluster() {
        let one = json!({"spec": {"ipFamilyPolicy": "PreferDualStack", "clusterIP": "10.0.0.9",
            "clusterIPs": ["10.0.0.9"], "ipFamilies": ["IPv4"]}});
        let two = json!({"spec": {"ipFamilyPolicy": "RequireDualStack", "clusterIP": "10.0.0.9",
            "clusterIPs": ["10.0.0.9", "fd00::9"], "ipFamilies": ["IPv4", "IPv6"]}});
        for (old, change, expected) in [
            (None, json!({}), "[IPv6]"),
            (None, json!({"clusterIP": "10.0.0.9"}), "[IPv4]"),
            (None, json!({"clusterIP": "None"}), "[IPv6,IPv4]"),
            (None, json!({"ipFamilyPolicy": "PreferDualStack"}), "[IPv6,IPv4]"),
            (None, one["spec"].clone(), "[IPv4,IPv6]"),
            (Some(&one), json!({}), "[IPv4]"),
            (Some(&one), json!({"ipFamilyPolicy": "RequireDualStack"}), "[IPv4,IPv6]"),
            (Some(&two), json!({"ipFamilyPolicy": null, "ipFamilies": null}), "[IPv4,IPv6]"),
            (Some(&two), json!({"ipFamilyPolicy": "SingleStack"}), "[IPv4]"),
            (Some(&two), json!({"clusterIPs": ["10.0.0.9"]}), "release the secondary cluster IP"),
            (Some(&two), json!({"ipFamilies": ["IPv4"]}), "release the secondary IP family"),
        ] {
            let found = settled(old, change.clone());
            assert!(found.ends_with(expected), "{change}: {found}");
        }
    }
}
