//! Questions about permissions: the three access reviews, and `selfsubjectrulesreviews`.

use objects::Identity;
use objects::fields::{at, text};
use resources::Status;
use resources::resource::Verb;
use resources::resource::authorization::{GROUP, validate_access_review};
use serde_json::{Value, json};

use super::body::{answered, match_namespace, question};
use super::{Handler, Route};
use crate::authn::read_user;
use crate::authz::selectors;
use crate::call::Call;
use crate::permission::rule::Rule;
use crate::permission::{Decision, Rules, joined};
use crate::registry::Kind;
use crate::request::{Attributes, Path, ResourcePath};
use crate::response::Reply;

pub const ROUTES: &[Route] = &[
    Route::new((GROUP, "localsubjectaccessreviews"), "", Verb::Create, REVIEW),
    Route::new((GROUP, "selfsubjectaccessreviews"), "", Verb::Create, REVIEW),
    Route::new((GROUP, "subjectaccessreviews"), "", Verb::Create, REVIEW),
    Route::new((GROUP, "selfsubjectrulesreviews"), "", Verb::Create, |call, kind, warnings| {
        Box::pin(list_rules(call, kind, warnings))
    }),
];

const REVIEW: Handler = |call, kind, warnings| Box::pin(review_access(call, kind, warnings));

async fn review_access(call: &Call, kind: &Kind, warnings: &mut Vec<String>) -> Reply {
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
        _ => read_user(spec, "user"),
    };
    let status = status(call, &subject, spec).await;
    Ok(answered(review, status))
}

async fn status(call: &Call, identity: &Identity, spec: &Value) -> Value {
    let mut errors = Vec::new();
    let (attributes, path) = match at(spec, "resourceAttributes") {
        Some(resource) => {
            let part = |field: &str| text(resource, field).to_owned();
            let mut selector = |field: &str, read: fn(&Value) -> Option<String>| {
                read(&resource[field]).unwrap_or_else(|| {
                    errors.push(format!(
                        "spec.resourceAttributes.{field} ignored due to parse error"
                    ));
                    String::new()
                })
            };
            let path = ResourcePath {
                group: part("group"),
                version: part("version"),
                namespace: part("namespace"),
                plural: part("resource"),
                name: part("name"),
                subresource: part("subresource"),
                field_selector: selector("fieldSelector", selectors::read_fields),
                label_selector: selector("labelSelector", selectors::read_labels),
                ..ResourcePath::default()
            };
            (resource, Path::Resource(path))
        }
        None => (at(spec, "nonResourceAttributes").unwrap_or(&Value::Null), Path::Other),
    };
    let (verb, uri_path) = (text(attributes, "verb"), text(attributes, "path"));
    let attributes = Attributes { identity, verb, path: &path, uri_path };
    let decision = call.state.decide(&attributes).await;
    let mut status = json!({"allowed": decision.is_allowed()});
    if matches!(decision, Decision::Deny(_)) {
        status["denied"] = true.into();
    }
    for (field, text) in [("reason", decision.reason()), ("evaluationError", &errors.join("; "))] {
        if !text.is_empty() {
            status[field] = text.into();
        }
    }
    status
}

async fn list_rules(call: &Call, kind: &Kind, warnings: &mut Vec<String>) -> Reply {
    let mut review = question(call, kind, warnings)?;
    let namespace = text(&review, "spec.namespace");
    if namespace.is_empty() {
        return Err(Status::bad_request("no namespace on request"));
    }
    call.state.registry.catch_up().await?;
    let rules = call.state.authorizer.rules(&call.identity, namespace);
    // As upstream, the answer does not repeat the question.
    review["spec"] = json!({});
    Ok(answered(review, rules_status(rules)))
}

fn rules_status(Rules { rules, incomplete, errors }: Rules) -> Value {
    let listed = |wanted: fn(&&Rule) -> bool| {
        Value::from_iter(rules.iter().filter(wanted).map(Rule::to_json))
    };
    let mut status = json!({
        "resourceRules": listed(|rule| rule.paths.is_empty()),
        "nonResourceRules": listed(|rule| !rule.paths.is_empty()),
        "incomplete": incomplete,
    });
    if !errors.is_empty() {
        status["evaluationError"] = joined(&errors).into();
    }
    status
}
