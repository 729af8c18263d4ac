//! Validation of a FlowSchema's rules: who asks, and for what.

use serde_json::Value;

use crate::resource::checks;
use objects::fields::{at, flag, has, items, text};
use objects::validation::{FieldError, names, values};

const VERBS: [&str; 9] =
    ["create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch"];

/// Kinds of subjects, with the field that describes each.
const SUBJECTS: [(&str, &str); 3] =
    [("Group", "group"), ("ServiceAccount", "serviceAccount"), ("User", "user")];

pub(super) fn validate(rule: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let subjects = items(rule, "subjects");
    if subjects.is_empty() {
        let detail = "subjects must contain at least one value";
        errors.push(FieldError::required(format!("{path}.subjects"), detail));
    }
    for (index, subject) in subjects.iter().enumerate() {
        errors.extend(validate_subject(subject, &format!("{path}.subjects[{index}]")));
    }
    let (resources, urls) = (items(rule, "resourceRules"), items(rule, "nonResourceRules"));
    if resources.is_empty() && urls.is_empty() {
        let detail = "at least one of resourceRules and nonResourceRules has to be non-empty";
        errors.push(FieldError::required(path, detail));
    }
    for (index, rule) in resources.iter().enumerate() {
        errors.extend(validate_resources(rule, &format!("{path}.resourceRules[{index}]")));
    }
    for (index, rule) in urls.iter().enumerate() {
        errors.extend(validate_urls(rule, &format!("{path}.nonResourceRules[{index}]")));
    }
    errors
}

fn validate_subject(subject: &Value, path: &str) -> Vec<FieldError> {
    let kind = text(subject, "kind");
    let Some((_, own)) = SUBJECTS.into_iter().find(|(name, _)| *name == kind) else {
        let kinds = SUBJECTS.map(|(name, _)| name);
        return vec![FieldError::not_supported(format!("{path}.kind"), kind, &kinds)];
    };
    let mut errors = match at(subject, own) {
        None => {
            let detail = format!("{own} is required when subject kind is '{kind}'");
            vec![FieldError::required(format!("{path}.{own}"), detail)]
        }
        Some(described) => validate_described(described, kind, &format!("{path}.{own}")),
    };
    for (other, field) in SUBJECTS.into_iter().filter(|(_, field)| *field != own) {
        if has(subject, field) {
            let detail = format!("{field} is forbidden when subject kind is not '{other}'");
            errors.push(FieldError::forbidden(format!("{path}.{field}"), detail));
        }
    }
    errors
}

fn validate_described(subject: &Value, kind: &str, path: &str) -> Vec<FieldError> {
    let at = |field: &str| format!("{path}.{field}");
    let mut errors = Vec::new();
    match text(subject, "name") {
        "" => errors.push(FieldError::required(at("name"), "")),
        name if kind == "ServiceAccount" && name != "*" => {
            errors.extend(values::form(at("name"), name, names::dns1123_subdomain));
        }
        _ => {}
    }
    if kind == "ServiceAccount" {
        let detail = "must specify namespace for service account";
        match text(subject, "namespace") {
            "" => errors.push(FieldError::required(at("namespace"), detail)),
            name => {
                errors.extend(values::form(at("namespace"), name, names::dns1123_label));
            }
        }
    }
    errors
}

/// A list has `*` alone or other values; `what` they are in messages.
fn validate_star(values: &[&str], what: &str, path: String) -> Option<FieldError> {
    (values.len() > 1 && values.contains(&"*")).then(|| {
        let detail = format!("if '*' is present, must not specify other {what}");
        FieldError::invalid(path, values.to_vec(), detail)
    })
}

fn validate_verbs(rule: &Value, path: &str) -> Option<FieldError> {
    let path = format!("{path}.verbs");
    let verbs = checks::texts(rule, "verbs");
    if verbs.is_empty() {
        return Some(FieldError::required(path, "verbs must contain at least one value"));
    }
    if verbs.contains(&"*") {
        return validate_star(&verbs, "verbs", path);
    }
    let is_known = verbs.iter().all(|verb| VERBS.contains(verb));
    (!is_known).then(|| FieldError::not_supported(path, verbs, &VERBS))
}

fn validate_resources(rule: &Value, path: &str) -> Vec<FieldError> {
    let mut errors: Vec<FieldError> = validate_verbs(rule, path).into_iter().collect();
    for (field, one, more) in
        [("apiGroups", "api group", "api groups"), ("resources", "resource", "resources")]
    {
        let (values, path) = (checks::texts(rule, field), format!("{path}.{field}"));
        if values.is_empty() {
            let detail = format!("resource rules must supply at least one {one}");
            errors.push(FieldError::required(path, detail));
        } else {
            errors.extend(validate_star(&values, more, path));
        }
    }
    errors.extend(validate_namespaces(rule, format!("{path}.namespaces")));
    errors
}

fn validate_namespaces(rule: &Value, path: String) -> Vec<FieldError> {
    let namespaces = checks::texts(rule, "namespaces");
    if namespaces.is_empty() && !flag(rule, "clusterScope") {
        let detail =
            "resource rules that are not cluster scoped must supply at least one namespace";
        return vec![FieldError::required(path, detail)];
    }
    if namespaces.contains(&"*") {
        return validate_star(&namespaces, "namespaces", path).into_iter().collect();
    }
    let mut errors = Vec::new();
    for (index, namespace) in namespaces.into_iter().enumerate() {
        errors.extend(names::dns1123_label(namespace).into_iter().map(|fault| {
            let detail =
                format!("each member of this list must be '*' or a DNS-1123 label; {fault}");
            FieldError::invalid(format!("{path}[{index}]"), namespace, detail)
        }));
    }
    errors
}

fn validate_urls(rule: &Value, path: &str) -> Vec<FieldError> {
    let mut errors: Vec<FieldError> = validate_verbs(rule, path).into_iter().collect();
    let path = format!("{path}.nonResourceURLs");
    let urls = checks::texts(rule, "nonResourceURLs");
    if urls.is_empty() {
        errors.push(FieldError::required(path, "nonResourceURLs must contain at least one value"));
    } else if urls.contains(&"*") {
        errors.extend(validate_star(&urls, "non-resource URLs", path));
    } else {
        for (index, url) in urls.into_iter().enumerate() {
            errors.extend(
                url_fault(url)
                    .map(|fault| FieldError::invalid(format!("{path}[{index}]"), url, fault)),
            );
        }
    }
    errors
}

fn url_fault(url: &str) -> Option<&'static str> {
    if url.is_empty() {
        Some("must not be empty")
    } else if !url.starts_with('/') {
        Some("must start with slash")
    } else if url.contains(' ') {
        Some("must not contain white-space")
    } else if url.contains("//") {
        Some("must not contain double slash")
    } else if url.strip_suffix("/*").unwrap_or(url).contains('*') {
        Some("wildcard can only do suffix matching")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn subjects() {
        let check = |subject: Value| aggregate(&validate_subject(&subject, "s"));
        assert_eq!(check(json!({"kind": "User", "user": {"name": "ann"}})), "[]");
        for (subject, wanted) in [
            (
                json!({"kind": "Group"}),
                "s.group: Required value: group is required when subject kind is 'Group'",
            ),
            (
                json!({"kind": "User", "user": {"name": "a"}, "group": {"name": "b"}}),
                "s.group: Forbidden: group is forbidden when subject kind is not 'Group'",
            ),
            (
                json!({"kind": "ServiceAccount", "serviceAccount": {"name": "*"}}),
                "s.serviceAccount.namespace: Required value: must specify namespace for service \
                 account",
            ),
        ] {
            assert_eq!(check(subject), wanted);
        }
    }

    #[test]
    fn resources() {
        let check = |change: fn(&mut Value)| {
            let mut rule = json!({"verbs": ["get"], "apiGroups": ["*"], "resources": ["*"],
                "namespaces": ["*"]});
            change(&mut rule);
            aggregate(&validate_resources(&rule, "r"))
        };
        assert_eq!(check(|_| {}), "[]");
        assert_eq!(
            check(|rule| rule["verbs"] = json!(["*", "get"])),
            "r.verbs: Invalid value: [\"*\",\"get\"]: if '*' is present, must not specify other verbs"
        );
        assert!(check(|rule| rule["verbs"] = json!(["read"])).starts_with(
            "r.verbs: Unsupported value: [\"read\"]: supported values: \"create\", \"delete\""
        ));
        assert!(
            check(|rule| rule["namespaces"] = json!([""])).contains("each member of this list")
        );
    }

    #[test]
    fn urls() {
        for good in ["/", "/healthz", "/a/*"] {
            assert_eq!(url_fault(good), None, "{good}");
        }
        for bad in ["", "healthz", "/a b", "/a//b", "/a*", "/*/b"] {
            assert!(url_fault(bad).is_some(), "{bad}");
        }
    }
}
