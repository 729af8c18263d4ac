//! Validation of resource claims: those of the pod, and which of them its containers use.

use std::collections::BTreeSet;

use serde_json::Value;

use super::context::Context;
use objects::fields::{has, text};
use objects::validation::{FieldError, names, values};

const SOURCES: [&str; 2] = ["resourceClaimName", "resourceClaimTemplateName"];

/// Validates `resourceClaims` of the spec at `path`.
pub(super) fn validate(spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (claim, here) in values::each(spec, "resourceClaims", path) {
        let name_path = format!("{here}.name");
        match text(claim, "name") {
            "" => errors.push(FieldError::required(name_path, "")),
            name if !seen.insert(name) => errors.push(FieldError::duplicate(name_path, name)),
            name => errors.extend(values::form(name_path, name, names::dns1123_label)),
        }
        let detail = match SOURCES.iter().filter(|source| has(claim, source)).count() {
            0 => Some("must specify one of: `resourceClaimName`, `resourceClaimTemplateName`"),
            1 => None,
            _ => Some(
                "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be \
                 specified",
            ),
        };
        errors.extend(detail.map(|detail| FieldError::invalid(&here, claim.clone(), detail)));
        for source in SOURCES {
            errors.extend(values::optional_form(claim, source, &here, names::dns1123_subdomain));
        }
    }
    errors
}

/// Validates `claims` of the resources at `path`: each names a claim of the pod, and none is used
/// twice, as a whole or by a request.
pub(super) fn validate_references(
    resources: &Value,
    context: &Context<'_>,
    path: &str,
) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen: BTreeSet<(&str, &str)> = BTreeSet::new();
    for (claim, here) in values::each(resources, "claims", path) {
        let (name, request) = (text(claim, "name"), text(claim, "request"));
        if name.is_empty() {
            errors.push(FieldError::required(here, ""));
            continue;
        }
        let overlaps = seen.iter().any(|(other, part)| {
            *other == name && (part.is_empty() || request.is_empty() || *part == request)
        });
        if !request.is_empty() && !seen.contains(&(name, "")) {
            let path = format!("{here}.request");
            errors.extend(values::form(path, request, names::dns1123_label));
        }
        if overlaps {
            let shown = match request {
                request if !request.is_empty() && !seen.contains(&(name, "")) => {
                    format!("{name}/{request}")
                }
                _ => name.to_owned(),
            };
            errors.push(FieldError::duplicate(&here, shown));
        }
        seen.insert((name, request));
        if !context.claims.contains(name) {
            let known: Vec<&str> = context.claims.iter().copied().collect();
            let known = match known.as_slice() {
                [] => " which is empty".to_owned(),
                known => format!(": {}", known.join(", ")),
            };
            let mut error = FieldError::not_found(here, name);
            error.detail = format!("must be one of the names in pod.spec.resourceClaims{known}");
            errors.push(error);
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn claims_have_one_source() {
        let check = |claims: Value| aggregate(&validate(&json!({"resourceClaims": claims}), "s"));
        assert_eq!(check(json!([{"name": "gpu", "resourceClaimName": "a"}])), "[]");
        assert_eq!(
            check(json!([{"name": "gpu"}])),
            "s.resourceClaims[0]: Invalid value: {\"name\":\"gpu\"}: must specify one of: \
             `resourceClaimName`, `resourceClaimTemplateName`"
        );
        assert_eq!(
            check(json!([{"name": "gpu", "resourceClaimName": "a"},
                         {"name": "gpu", "resourceClaimTemplateName": "b"}])),
            "s.resourceClaims[1].name: Duplicate value: \"gpu\""
        );
    }

    #[test]
    fn containers_use_each_claim_once() {
        let spec = json!({"resourceClaims": [{"name": "gpu"}]});
        let context = Context::new(&spec, BTreeMap::new());
        let check = |claims: Value| {
            aggregate(&validate_references(&json!({ "claims": claims }), &context, "r"))
        };
        assert_eq!(
            check(json!([{"name": "gpu", "request": "a"}, {"name": "gpu", "request": "b"}])),
            "[]"
        );
        assert_eq!(
            check(json!([{"name": "gpu", "request": "a"}, {"name": "gpu"}])),
            "r.claims[1]: Duplicate value: \"gpu\""
        );
        assert_eq!(
            check(json!([{"name": "nic"}])),
            "r.claims[0]: Not found: \"nic\": must be one of the names in pod.spec.resourceClaims: \
             gpu"
        );
    }
}
