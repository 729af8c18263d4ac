//! Validation of the rules of Roles and ClusterRoles.

use serde_json::Value;

use objects::fields::{at, items};
use objects::validation::FieldError;

/// Scope of the rules of a role.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    Namespace,
    /// Also URLs that belong to no resource.
    Cluster,
}

pub(super) fn validate_rules(role: &Value, scope: Scope) -> Vec<FieldError> {
    let rules = items(role, "rules").iter().enumerate();
    rules.flat_map(|(index, rule)| validate_rule(rule, scope, &format!("rules[{index}]"))).collect()
}

fn validate_rule(rule: &Value, scope: Scope, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let is_empty = |field: &str| items(rule, field).is_empty();
    if !is_empty("nonResourceURLs") {
        let mut refuse = |detail: &str| {
            let urls = at(rule, "nonResourceURLs").cloned().unwrap_or_default();
            errors.push(FieldError::invalid(format!("{path}.nonResourceURLs"), urls, detail));
        };
        if scope == Scope::Namespace {
            refuse("namespaced rules cannot apply to non-resource URLs");
        }
        if !["apiGroups", "resources", "resourceNames"].into_iter().all(is_empty) {
            refuse("rules cannot apply to both regular resources and non-resource URLs");
        }
    } else {
        for (field, what) in [("apiGroups", "api group"), ("resources", "resource")] {
            if is_empty(field) {
                let detail = format!("resource rules must supply at least one {what}");
                errors.push(FieldError::required(format!("{path}.{field}"), detail));
            }
        }
    }
    if is_empty("verbs") {
        errors.push(FieldError::required(format!("{path}.verbs"), ""));
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn rules_grant_resources_or_urls() {
        let check =
            |rule: Value, scope| aggregate(&validate_rules(&json!({ "rules": [rule] }), scope));
        let pods = json!({"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]});
        assert_eq!(check(pods.clone(), Scope::Namespace), "[]");
        let urls = json!({"nonResourceURLs": ["/healthz"], "verbs": ["get"]});
        assert_eq!(check(urls.clone(), Scope::Cluster), "[]");
        assert_eq!(
            check(urls, Scope::Namespace),
            "rules[0].nonResourceURLs: Invalid value: [\"/healthz\"]: namespaced rules cannot apply \
             to non-resource URLs"
        );
        let mut both = pods;
        both["nonResourceURLs"] = json!(["/healthz"]);
        assert_eq!(
            check(both, Scope::Cluster),
            "rules[0].nonResourceURLs: Invalid value: [\"/healthz\"]: rules cannot apply to both \
             regular resources and non-resource URLs"
        );
        assert_eq!(
            check(json!({}), Scope::Cluster),
            "[rules[0].apiGroups: Required value: resource rules must supply at least one api \
             group, rules[0].resources: Required value: resource rules must supply at least one \
             resource, rules[0].verbs: Required value]"
        );
    }
}
