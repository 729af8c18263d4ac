//! Validation of the three access reviews, which differ in whom they ask about.

use serde_json::{Value, json};

use objects::fields::{at, has, items, text};
use objects::validation::{FieldError, values};

const RESOURCE: &str = "spec.resourceAttributes";
const PATH: &str = "spec.nonResourceAttributes";

/// Validates a review of this kind.
pub fn validate(kind: &str, review: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if has(review, RESOURCE) == has(review, PATH) {
        let detail = "exactly one of nonResourceAttributes or resourceAttributes must be specified";
        errors.push(FieldError::invalid("spec", path_attributes(review), detail));
    }
    let names_subject =
        !text(review, "spec.user").is_empty() || !items(review, "spec.groups").is_empty();
    if kind != "SelfSubjectAccessReview" && !names_subject {
        let detail = "at least one of user or group must be specified";
        errors.push(FieldError::invalid("spec.user", "", detail));
    }
    for selector in ["fieldSelector", "labelSelector"] {
        errors.extend(validate_selector(review, &format!("{RESOURCE}.{selector}")));
    }
    errors.extend(validate_metadata(kind, review));
    if kind == "LocalSubjectAccessReview" {
        errors.extend(validate_place(review));
    }
    errors
}

/// The attributes of a path as upstream prints them; null if there are none.
fn path_attributes(review: &Value) -> Value {
    match at(review, PATH) {
        None => Value::Null,
        Some(path) => json!({"Path": text(path, "path"), "Verb": text(path, "verb")}),
    }
}

fn validate_selector(review: &Value, path: &str) -> Vec<FieldError> {
    let Some(selector) = at(review, path) else { return Vec::new() };
    let (raw, requirements) = (text(selector, "rawSelector"), items(selector, "requirements"));
    if !raw.is_empty() && !requirements.is_empty() {
        let detail = "may not specified at the same time as requirements";
        return vec![FieldError::invalid(format!("{path}.rawSelector"), raw, detail)];
    }
    if raw.is_empty() && requirements.is_empty() {
        let detail = format!("when {path} is specified, requirements or rawSelector is required");
        return vec![FieldError::required(format!("{path}.requirements"), detail)];
    }
    let requirements = values::each(selector, "requirements", path);
    requirements.flat_map(|(requirement, path)| validate_requirement(requirement, &path)).collect()
}

fn validate_requirement(requirement: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if text(requirement, "key").is_empty() {
        errors.push(FieldError::required(format!("{path}.key"), "must be specified"));
    }
    let values = !items(requirement, "values").is_empty();
    let field = format!("{path}.values");
    match (text(requirement, "operator"), values) {
        ("In" | "NotIn", false) => {
            let detail = "must be specified when `operator` is 'In' or 'NotIn'";
            errors.push(FieldError::required(field, detail));
        }
        ("Exists" | "DoesNotExist", true) => {
            let detail = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
            errors.push(FieldError::forbidden(field, detail));
        }
        // A newer client may know more operators; the review ignores those.
        _ => {}
    }
    errors
}

/// A review has no name: it is gone once it is answered.
fn validate_metadata(kind: &str, review: &Value) -> Option<FieldError> {
    let metadata = at(review, "metadata")?.as_object()?;
    let local = kind == "LocalSubjectAccessReview";
    let mut given = metadata.iter().filter(|(field, _)| !(local && *field == "namespace"));
    let detail = if local { "must be empty except for namespace" } else { "must be empty" };
    given.next().map(|_| FieldError::invalid("metadata", metadata.clone(), detail))
}

/// A local review is about resources of its own namespace.
fn validate_place(review: &Value) -> Option<FieldError> {
    if has(review, PATH) {
        let detail = "disallowed on this kind of request";
        return Some(FieldError::invalid(PATH, path_attributes(review), detail));
    }
    let asked = text(at(review, RESOURCE)?, "namespace");
    let detail = "must match metadata.namespace";
    (asked != text(review, "metadata.namespace"))
        .then(|| FieldError::invalid(format!("{RESOURCE}.namespace"), asked, detail))
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn a_review_asks_one_question_about_somebody() {
        let pods = json!({"verb": "get", "resource": "pods", "namespace": "a"});
        let path = json!({"verb": "get", "path": "/x"});
        for (kind, review, wanted) in [
            (
                "SubjectAccessReview",
                json!({"spec": {"resourceAttributes": pods, "user": "u"}}),
                "[]",
            ),
            (
                "SubjectAccessReview",
                json!({"spec": {"resourceAttributes": pods, "groups": ["g"]}}),
                "[]",
            ),
            ("SelfSubjectAccessReview", json!({"spec": {"nonResourceAttributes": path}}), "[]"),
            (
                "SubjectAccessReview",
                json!({"spec": {"resourceAttributes": pods}}),
                "spec.user: Invalid value: \"\": at least one of user or group must be specified",
            ),
            (
                "SelfSubjectAccessReview",
                json!({"spec": {}}),
                "spec: Invalid value: null: exactly one of nonResourceAttributes or \
                 resourceAttributes must be specified",
            ),
            (
                "SelfSubjectAccessReview",
                json!({"spec": {"resourceAttributes": pods, "nonResourceAttributes": path}}),
                "spec: Invalid value: {\"Path\":\"/x\",\"Verb\":\"get\"}: exactly one of \
                 nonResourceAttributes or resourceAttributes must be specified",
            ),
            (
                "SelfSubjectAccessReview",
                json!({"metadata": {"name": "x"}, "spec": {"nonResourceAttributes": path}}),
                "metadata: Invalid value: {\"name\":\"x\"}: must be empty",
            ),
            (
                "LocalSubjectAccessReview",
                json!({"metadata": {"namespace": "b"}, "spec": {"resourceAttributes": pods, "user": "u"}}),
                "spec.resourceAttributes.namespace: Invalid value: \"a\": must match \
                 metadata.namespace",
            ),
            (
                "LocalSubjectAccessReview",
                json!({"metadata": {"namespace": "a"}, "spec": {"nonResourceAttributes": path, "user": "u"}}),
                "spec.nonResourceAttributes: Invalid value: {\"Path\":\"/x\",\"Verb\":\"get\"}: \
                 disallowed on this kind of request",
            ),
        ] {
            assert_eq!(aggregate(&validate(kind, &review)), wanted, "{review}");
        }
    }

    #[test]
    fn selectors_have_one_form() {
        let check = |selector: Value| {
            let review = json!({"spec": {"resourceAttributes": {"fieldSelector": selector}}});
            aggregate(&validate("SelfSubjectAccessReview", &review))
        };
        let key = |operator: &str, values: &[&str]| json!({"requirements": [{"key": "a", "operator": operator, "values": values}]});
        assert_eq!(check(json!({"rawSelector": "a=b"})), "[]");
        assert_eq!(check(key("In", &["b"])), "[]");
        assert!(check(json!({})).contains("requirements or rawSelector is required"));
        assert!(check(key("In", &[])).contains("must be specified when"));
        assert!(check(key("Exists", &["b"])).contains("may not be specified when"));
        assert_eq!(check(key("Near", &[])), "[]");
        let mut twice = key("Exists", &[]);
        twice["rawSelector"] = json!("a=b");
        assert!(check(twice).contains("may not specified at the same time as requirements"));
    }
}
