//! Answers to odd requests, word for word those of kube-apiserver 1.37. A detail may follow.

use http::Method;
use http::header::CONTENT_TYPE;
use serde_json::json;

use crate::harness::{CONFIG_MAPS, World};

const ONE: &str = "/api/v1/namespaces/default/configmaps/one";
const SERVICES: &str = "/api/v1/namespaces/default/services?dryRun=All";
const JSON: &str = "application/json";

/// Query, body, code, and the message without what may follow it.
type Row<'a> = (&'a str, &'a str, u16, &'a str);

async fn check(world: &World, method: Method, path: &str, content_type: &str, rows: &[Row<'_>]) {
    for &(query, body, code, expected) in rows {
        let (uri, headers) = (format!("{path}{query}"), [(CONTENT_TYPE, content_type)]);
        let answer = world.ask(method.clone(), &uri, &headers, body.to_owned()).await;
        let case = format!("{method} {uri} {body}: {}", answer.text);
        assert_eq!(answer.code, code, "{case}");
        let status = answer.json();
        let message = status["message"].as_str().unwrap_or_default();
        let rest = message.strip_prefix(expected).unwrap_or_else(|| panic!("{case}"));
        assert!(rest.is_empty() || rest.starts_with(": ") || rest.starts_with(" ("), "{case}");
    }
}

#[tokio::test]
async fn malformed_requests() {
    let world = World::new().await;
    let unreadable = "the object provided is unrecognized (must be of type ConfigMap): couldn't get \
                      version/kind; json parse error: unexpected end of JSON input";
    let rows = [
        ("", "", 400, unreadable),
        ("", "{\"a\":", 400, unreadable),
        (
            "",
            "{\"kind\": \"Widget\", \"metadata\": {\"name\": \"a\"}}",
            400,
            "Widget in version \"v1\" cannot be handled as a ConfigMap: no kind \"Widget\" is \
             registered for version \"v1\"",
        ),
        (
            "",
            "{\"metadata\": {\"name\": \"a\"}, \"binaryData\": {\"b\": \"not base64!\"}}",
            400,
            "ConfigMap in version \"v1\" cannot be handled as a ConfigMap: illegal base64 data at \
             input byte 3",
        ),
        (
            "?fieldValidation=Strict",
            "{\"metadata\": {\"name\": \"a\", \"extra\": 2}, \"extra\": 1}",
            400,
            "ConfigMap in version \"v1\" cannot be handled as a ConfigMap: strict decoding error: \
             unknown field \"metadata.extra\", unknown field \"extra\"",
        ),
        (
            "?fieldManager=a%01",
            "{\"metadata\": {\"name\": \"a\"}}",
            422,
            "CreateOptions.meta.k8s.io \"\" is invalid: fieldManager: Invalid value: \"a\\x01\": \
             invalid character U+0001 (at position 1)",
        ),
    ];
    check(&world, Method::POST, CONFIG_MAPS, JSON, &rows).await;
    let rows = [("?limit=ten", "", 400, "strconv.ParseInt: parsing \"ten\": invalid syntax")];
    check(&world, Method::GET, CONFIG_MAPS, JSON, &rows).await;
}

#[tokio::test]
async fn patches_and_deletes_that_do_not_fit() {
    let world = World::new().await;
    world.config_map("one", json!({})).await;
    let (merge, list) = ("application/merge-patch+json", "application/json-patch+json");
    let strategic = "application/strategic-merge-patch+json";
    let refused = "the server rejected our request due to an error in our request";
    let rows = [("", "{}", 415, "415: Unsupported Media Type")];
    check(&world, Method::PATCH, ONE, JSON, &rows).await;
    let rows = [
        ("", "[{\"op\": \"put\", \"path\": \"/a\"}]", 422, refused),
        ("", "[{\"op\": \"remove\", \"path\": \"/data/x\"}]", 422, refused),
    ];
    check(&world, Method::PATCH, ONE, list, &rows).await;
    let rows = [
        ("", "{", 400, "invalid JSON patch"),
        (
            "",
            "{\"metadata\": {\"name\": \"x\"}}",
            400,
            "the name of the object (x) does not match the name on the URL (one)",
        ),
        (
            "",
            "{\"metadata\": {\"uid\": \"u\"}}",
            422,
            "ConfigMap \"one\" is invalid: metadata.uid: Invalid value: \"u\": field is immutable",
        ),
        (
            "?force=true",
            "{}",
            422,
            "PatchOptions.meta.k8s.io \"\" is invalid: force: Forbidden: may not be specified for \
             non-apply patch",
        ),
    ];
    check(&world, Method::PATCH, ONE, merge, &rows).await;
    let unknown = "unknown patch type: merge in map: map[$patch:merge]";
    let rows = [("", "{\"data\": {\"$patch\": \"merge\"}}", 500, unknown)];
    check(&world, Method::PATCH, ONE, strategic, &rows).await;
    let rows = [
        (
            "",
            "{\"preconditions\": {\"uid\": \"u\"}}",
            409,
            "Operation cannot be fulfilled on ConfigMap \"one\"",
        ),
        (
            "?propagationPolicy=Later",
            "",
            422,
            "DeleteOptions.meta.k8s.io \"\" is invalid: propagationPolicy: Unsupported value: \
             \"Later\": supported values: \"Foreground\", \"Background\", \"Orphan\", \"nil\"",
        ),
    ];
    check(&world, Method::DELETE, ONE, JSON, &rows).await;
}

#[tokio::test]
async fn services_that_the_cluster_cannot_have() {
    let world = World::new().await;
    let service = |spec: &str| {
        format!(
            "{{\"metadata\": {{\"name\": \"web\"}}, \"spec\": {{\"ports\": [{{\"port\": 80}}], {spec}}}}}"
        )
    };
    let invalid = "Service \"web\" is invalid: spec.";
    let rows = [
        (
            "\"clusterIP\": \"10.1.1.1\"",
            "clusterIPs: Invalid value: [\"10.1.1.1\"]: failed to allocate IP 10.1.1.1: the \
             provided IP (10.1.1.1) is not in the valid range. The range of valid IPs is \
             10.96.0.0/24",
        ),
        (
            "\"ipFamilyPolicy\": \"RequireDualStack\"",
            "ipFamilyPolicy: Invalid value: \"RequireDualStack\": this cluster is not configured \
             for dual-stack services",
        ),
        (
            "\"loadBalancerClass\": \"example.com/lb\"",
            "loadBalancerClass: Forbidden: may only be used when `type` is 'LoadBalancer'",
        ),
    ];
    for (spec, expected) in rows {
        let (body, expected) = (service(spec), format!("{invalid}{expected}"));
        let rows = [("", body.as_str(), 422, expected.as_str())];
        check(&world, Method::POST, SERVICES, JSON, &rows).await;
    }
}
