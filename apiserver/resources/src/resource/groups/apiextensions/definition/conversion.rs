//! Validation of the conversion between versions.

use serde_json::Value;

use crate::resource::checks;
use objects::fields::{at, has, items, text};
use objects::validation::FieldError;
use objects::validation::names::dns1035_label;

/// Versions of the review that a webhook gets.
const REVIEWS: [&str; 2] = ["v1", "v1beta1"];
const FORM: &str = "; desired format: https://host[/path]";

/// Paths in upstream's internal form, which has no `webhook` between.
const CLIENT: &str = "spec.conversion.webhookClientConfig";
const VERSIONS: &str = "spec.conversion.conversionReviewVersions";

pub(super) fn validate(definition: &Value, old: Option<&Value>) -> Vec<FieldError> {
    let Some(conversion) = at(definition, "spec.conversion") else { return Vec::new() };
    let strategy = text(conversion, "strategy");
    let unknown = FieldError::one_of("spec.conversion.strategy", strategy, &["None", "Webhook"]);
    let mut errors = Vec::from_iter(unknown);
    let client = at(conversion, "webhook.clientConfig");
    let reviews = items(conversion, "webhook.conversionReviewVersions");
    if strategy != "Webhook" {
        let detail = "should not be set when strategy is not set to Webhook";
        errors.extend(client.map(|_| FieldError::forbidden(CLIENT, detail)));
        errors.extend(reviews.first().map(|_| FieldError::forbidden(VERSIONS, detail)));
        return errors;
    }
    match client {
        None => {
            errors.push(FieldError::required(CLIENT, "required when strategy is set to Webhook"));
        }
        Some(client) => errors.extend(check_client(client)),
    }
    let before = old.map(|old| items(old, "spec.conversion.webhook.conversionReviewVersions"));
    let knew_none = before.is_some_and(|before| !before.is_empty() && !has_known(before));
    errors.extend(check_reviews(reviews, !knew_none));
    errors
}

fn has_known(reviews: &[Value]) -> bool {
    reviews.iter().any(|review| REVIEWS.iter().any(|known| review == known))
}

fn check_reviews(reviews: &[Value], needs_known: bool) -> Vec<FieldError> {
    if reviews.is_empty() {
        return vec![FieldError::required(VERSIONS, "")];
    }
    let mut errors = Vec::new();
    for (index, review) in reviews.iter().enumerate() {
        let path = format!("{VERSIONS}[{index}]");
        let name = review.as_str().unwrap_or_default();
        if reviews[..index].contains(review) {
            errors.push(FieldError::invalid(path, name, "duplicate version"));
        } else {
            errors.extend(FieldError::each(&path, name, dns1035_label(name)));
        }
    }
    if needs_known && !has_known(reviews) {
        let detail = format!("must include at least one of {}", REVIEWS.join(", "));
        errors.push(FieldError::invalid(VERSIONS, reviews.to_vec(), detail));
    }
    errors
}

fn check_client(client: &Value) -> Vec<FieldError> {
    match (at(client, "url").and_then(Value::as_str), at(client, "service")) {
        (Some(url), None) => check_url(url),
        (None, Some(service)) => check_service(service),
        _ => vec![FieldError::required(CLIENT, "exactly one of url or service is required")],
    }
}

fn check_url(url: &str) -> Vec<FieldError> {
    let path = format!("{CLIENT}.url");
    let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
    let host = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let mut errors = Vec::new();
    let mut refuse = |value: &str, detail: String| {
        errors.push(FieldError::invalid(path.as_str(), value, detail));
    };
    if scheme != "https" {
        refuse(scheme, format!("'https' is the only allowed URL scheme{FORM}"));
    }
    if host.is_empty() || scheme.is_empty() {
        refuse("", format!("host must be specified{FORM}"));
    }
    if let Some((user, _)) = host.rsplit_once('@') {
        refuse(user, "user information is not permitted in the URL".into());
    }
    if let Some((_, fragment)) = rest.split_once('#') {
        refuse(fragment, "fragments are not permitted in the URL".into());
    }
    if let Some((_, query)) = rest.split('#').next().and_then(|rest| rest.split_once('?')) {
        refuse(query, "query parameters are not permitted in the URL".into());
    }
    errors
}

fn check_service(service: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for field in ["name", "namespace"] {
        if text(service, field).is_empty() {
            let detail = format!("service {field} is required");
            errors.push(FieldError::required(format!("{CLIENT}.service.{field}"), detail));
        }
    }
    if has(service, "port") {
        let port = objects::fields::number(service, "port");
        errors.extend(checks::service_port(&format!("{CLIENT}.service.port"), port));
    }
    let path = text(service, "path");
    if !path.is_empty() && !path.starts_with('/') {
        let detail = "must start with a '/'";
        errors.push(FieldError::invalid(format!("{CLIENT}.service.path"), path, detail));
    }
    errors
}
