//! The `clientConfig` of a webhook: a URL or a Service.

use serde_json::Value;

use crate::resource::checks;
use objects::fields::{at, has, number, text};
use objects::validation::{FieldError, names};

const FORM: &str = "; desired format: https://host[/path]";

/// Validates the `clientConfig` at `path`.
pub(super) fn validate(client: &Value, path: &str) -> Vec<FieldError> {
    match (at(client, "url"), at(client, "service")) {
        (Some(url), None) => validate_url(text(url, ""), &format!("{path}.url")),
        (None, Some(service)) => validate_service(service, &format!("{path}.service")),
        (None, None) | (Some(_), Some(_)) => {
            vec![FieldError::required(path, "exactly one of url or service is required")]
        }
    }
}

/// Parts of a URL; missing ones are empty.
struct Url<'a> {
    scheme: &'a str,
    user: &'a str,
    host: &'a str,
    query: &'a str,
    fragment: &'a str,
}

impl<'a> Url<'a> {
    fn split(url: &'a str) -> Self {
        let (rest, fragment) = url.split_once('#').unwrap_or((url, ""));
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (scheme, rest) = rest.split_once(':').unwrap_or(("", rest));
        let authority = rest.strip_prefix("//").unwrap_or_default();
        let authority = authority.split('/').next().unwrap_or_default();
        let (user, host) = authority.rsplit_once('@').unwrap_or(("", authority));
        Self { scheme, user, host, query, fragment }
    }
}

fn validate_url(url: &str, path: &str) -> Vec<FieldError> {
    let parts = Url::split(url);
    let only_https = format!("'https' is the only allowed URL scheme{FORM}");
    let no_host = format!("host must be specified{FORM}");
    [
        (parts.scheme != "https", parts.scheme, only_https.as_str()),
        (parts.host.is_empty(), parts.host, &no_host),
        (!parts.user.is_empty(), parts.user, "user information is not permitted in the URL"),
        (!parts.fragment.is_empty(), parts.fragment, "fragments are not permitted in the URL"),
        (!parts.query.is_empty(), parts.query, "query parameters are not permitted in the URL"),
    ]
    .into_iter()
    .filter(|(is_fault, ..)| *is_fault)
    .map(|(_, shown, detail)| FieldError::invalid(path, shown, detail))
    .collect()
}

fn validate_service(service: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    for field in ["name", "namespace"] {
        if text(service, field).is_empty() {
            let detail = format!("service {field} is required");
            errors.push(FieldError::required(format!("{path}.{field}"), detail));
        }
    }
    errors.extend(checks::service_port(&format!("{path}.port"), number(service, "port")));
    if has(service, "path") {
        errors.extend(validate_path(text(service, "path"), &format!("{path}.path")));
    }
    errors
}

/// Validates the path of requests: segments that are DNS names.
fn validate_path(url_path: &str, path: &str) -> Vec<FieldError> {
    if matches!(url_path, "" | "/") {
        return Vec::new();
    }
    let refuse = |detail: String| FieldError::invalid(path, url_path, detail);
    let mut errors = Vec::new();
    if !url_path.starts_with('/') {
        errors.push(refuse("must start with a '/'".to_owned()));
    }
    // Whatever is in its place, upstream takes the first character for the slash.
    let rest = url_path.char_indices().nth(1).map_or("", |(second, _)| &url_path[second..]);
    let rest = rest.strip_suffix('/').unwrap_or(rest);
    for (index, segment) in rest.split('/').enumerate() {
        if segment.is_empty() {
            errors.push(refuse(format!("segment[{index}] may not be empty")));
            continue;
        }
        let faults = names::dns1123_subdomain(segment).into_iter();
        errors.extend(faults.map(|fault| refuse(format!("segment[{index}]: {fault}"))));
    }
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn urls() {
        let check = |url: &str| aggregate(&validate(&json!({ "url": url }), "c"));
        for good in ["https://a.b", "https://a.b:8443/x/y", "https://[::1]/x"] {
            assert_eq!(check(good), "[]", "{good}");
        }
        for (url, wanted) in [
            (
                "http://a.b",
                "c.url: Invalid value: \"http\": 'https' is the only allowed URL scheme; desired \
                 format: https://host[/path]",
            ),
            (
                "https:///x",
                "c.url: Invalid value: \"\": host must be specified; desired format: \
                 https://host[/path]",
            ),
            (
                "https://a.b/?x=1",
                "c.url: Invalid value: \"x=1\": query parameters are not permitted in the URL",
            ),
            (
                "https://u:p@a.b",
                "c.url: Invalid value: \"u:p\": user information is not permitted in the URL",
            ),
            (
                "https://a.b#c",
                "c.url: Invalid value: \"c\": fragments are not permitted in the URL",
            ),
        ] {
            assert_eq!(check(url), wanted);
        }
        assert_eq!(validate(&json!({"url": ""}), "c").len(), 2);
    }

    #[test]
    fn services() {
        let check = |service: Value| aggregate(&validate(&json!({ "service": service }), "c"));
        assert_eq!(check(json!({"name": "a", "namespace": "b", "port": 443, "path": "/x/"})), "[]");
        assert_eq!(
            check(json!({"name": "a", "namespace": "b", "port": 0, "path": "x"})),
            "[c.service.port: Invalid value: 0: port is not valid: must be between 1 and 65535, \
             inclusive, c.service.path: Invalid value: \"x\": must start with a '/', \
             c.service.path: Invalid value: \"x\": segment[0] may not be empty]"
        );
        assert_eq!(
            check(json!({"port": 1})),
            "[c.service.name: Required value: service name is required, c.service.namespace: \
             Required value: service namespace is required]"
        );
        let both = json!({"url": "https://a", "service": {}});
        assert!(aggregate(&validate(&both, "c")).contains("exactly one of url or service"));
    }
}
