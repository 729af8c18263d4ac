//! Questions about permissions: the three access reviews, and `selfsubjectrulesreviews`.

use api::resource::Verb;
use api::resource::authorization::{GROUP, validate_access_review};
use api::resource::fields::{at, items, map, text};
use api::{Identity, Status};
use axum::body::Body;
use http::Response;
use serde_json::{Value, json};

use super::body::{answered, match_namespace, question};
use super::{Handler, Route};
use crate::chain::{Attributes, Path, PathRule, ResourcePath, ResourceRule, Rules};
use crate::registry::Kind;
use crate::rest::Call;

pub const ROUTES: &[Route] = &[
    Route::new((GROUP, "localsubjectaccessreviews"), "", Verb::Create, REVIEW),
    Route::new((GROUP, "selfsubjectaccessreviews"), "", Verb::Create, REVIEW),
    Route::new((GROUP, "subjectaccessreviews"), "", Verb::Create, REVIEW),
    Route::new((GROUP, "selfsubjectrulesreviews"), "", Verb::Create, |call, kind, warnings| {
        Box::pin(std::future::ready(list_rules(call, kind, warnings)))
    }),
];

const REVIEW: Handler =
    |call, kind, warnings| Box::pin(std::future::ready(review_access(call, kind, warnings)));

fn review_access(
    call: &Call,
    kind: &Kind,
    warnings: &mut Vec<String>,
) -> Result<Response<Body>, Status> {
    let mut review = question(call, kind, warnings)?;
    if kind.row.namespaced {
        match_namespace(&mut review, &call.path.namespace)?;
    }
    let errors = validate_access_review(&kind.row.kind, &review);
    if !errors.is_empty() {
        // Upstream names no kind here.
        return Err(Status::invalid(GROUP, "", "", &errors));
    }
    let spec = at(&review, "spec").unwrap_or(&Value::Null);
    let subject = match &*kind.row.kind {
        "SelfSubjectAccessReview" => call.identity.clone(),
        _ => subject(spec),
    };
    let allowed = is_allowed(call, &subject, spec);
    Ok(answered(review, json!({ "allowed": allowed })))
}

fn texts(value: &Value, field: &str) -> Vec<String> {
    items(value, field).iter().map(|item| text(item, "").to_owned()).collect()
}

/// The user that a review asks about.
fn subject(spec: &Value) -> Identity {
    let extra = map(spec, "extra").into_iter().flatten();
    Identity {
        user: text(spec, "user").to_owned(),
        uid: text(spec, "uid").to_owned(),
        groups: texts(spec, "groups"),
        extra: extra.map(|(key, values)| (key.clone(), texts(values, ""))).collect(),
    }
}

/// Selectors in the question are not used: no rule of the authorizer depends on them.
fn is_allowed(call: &Call, identity: &Identity, spec: &Value) -> bool {
    let (attributes, path) = match at(spec, "resourceAttributes") {
        Some(resource) => {
            let part = |field: &str| text(resource, field).to_owned();
            let path = ResourcePath {
                group: part("group"),
                version: part("version"),
                namespace: part("namespace"),
                plural: part("resource"),
                name: part("name"),
                subresource: part("subresource"),
                ..ResourcePath::default()
            };
            (resource, Path::Resource(path))
        }
        None => (at(spec, "nonResourceAttributes").unwrap_or(&Value::Null), Path::Other),
    };
    let (verb, uri_path) = (text(attributes, "verb"), text(attributes, "path"));
    call.state.authorizer.allows(&Attributes { identity, verb, path: &path, uri_path })
}

fn list_rules(
    call: &Call,
    kind: &Kind,
    warnings: &mut Vec<String>,
) -> Result<Response<Body>, Status> {
    let mut review = question(call, kind, warnings)?;
    let namespace = text(&review, "spec.namespace");
    if namespace.is_empty() {
        return Err(Status::bad_request("no namespace on request"));
    }
    let rules = call.state.authorizer.rules(&call.identity, namespace);
    // As upstream, the answer does not repeat the question.
    review["spec"] = json!({});
    Ok(answered(review, rules_status(rules)))
}

fn rules_status(rules: Rules) -> Value {
    let resources = rules.resources.into_iter().map(|rule| {
        let ResourceRule { verbs, groups, resources } = rule;
        json!({"verbs": verbs, "apiGroups": groups, "resources": resources})
    });
    let paths = rules.paths.into_iter().map(|rule| {
        let PathRule { verbs, paths } = rule;
        json!({"verbs": verbs, "nonResourceURLs": paths})
    });
    json!({
        "resourceRules": resources.collect::<Vec<_>>(),
        "nonResourceRules": paths.collect::<Vec<_>>(),
        "incomplete": rules.incomplete,
    })
}
