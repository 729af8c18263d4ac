//! The objects that ask for Traefik, and those that stand in its way.

use client::built_in::NAMESPACE;
use objects::fields::{entry, map};
use serde_json::{Value, json};

use super::charts::{PACKAGED, TRAEFIK_DEFINITIONS};

pub const TRAEFIK_GROUP: &str = "traefik.io";
pub const VERSION: &str = "v1alpha1";
pub const KINDS: [&str; 10] = [
    "IngressRoute",
    "IngressRouteTCP",
    "IngressRouteUDP",
    "Middleware",
    "MiddlewareTCP",
    "ServersTransport",
    "ServersTransportTCP",
    "TLSOption",
    "TLSStore",
    "TraefikService",
];

pub fn plural(kind: &str) -> String {
    format!("{}s", kind.to_lowercase())
}

/// A definition without a schema, so that an object can be created before Traefik is there. It has the marks by which
/// helm adopts it, and replaces it with Traefik's own.
pub fn definition(group: &str, kind: &str) -> Value {
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {
            "name": format!("{}.{group}", plural(kind)),
            "labels": {"app.kubernetes.io/managed-by": "Helm", PACKAGED: "true"},
            "annotations": {
                PACKAGED: "true",
                "meta.helm.sh/release-name": TRAEFIK_DEFINITIONS,
                "meta.helm.sh/release-namespace": NAMESPACE,
            },
        },
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural(kind)},
            "versions": [{"name": VERSION, "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
        },
    })
}

/// True for one of [`definition`] that nobody has given a schema since.
pub fn is_placeholder(definition: &Value) -> bool {
    entry(definition, "metadata.labels", PACKAGED).is_some()
        && definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"].is_null()
}

/// The annotation with which an Ingress keeps clients out, if Traefik would serve that Ingress without it.
pub fn ignored_guard(ingress: &Value) -> Option<&str> {
    let annotated = entry(ingress, "metadata.annotations", "kubernetes.io/ingress.class");
    let class = ingress["spec"]["ingressClassName"].as_str().or(annotated);
    let mut annotations = map(ingress, "metadata.annotations")?.iter();
    let guard = annotations
        .find(|(key, value)| http_ports::is_guard(key, value.as_str().unwrap_or_default()));
    guard.filter(|_| class.is_none_or(|class| class == "traefik")).map(|(key, _)| key.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_definition_with_a_schema_is_no_placeholder() {
        let mut own = definition(TRAEFIK_GROUP, "Middleware");
        assert!(is_placeholder(&own));
        own["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"] = json!({});
        assert!(!is_placeholder(&own));
    }

    #[test]
    fn only_a_guard_that_traefik_would_ignore_keeps_it_away() {
        for (class, annotation, expected) in [
            (None, "rewrite-target", false),
            (None, "auth-secret", true),
            (Some("traefik"), "whitelist-source-range", true),
            (Some("nginx"), "auth-secret", false),
        ] {
            let key = format!("nginx.ingress.kubernetes.io/{annotation}");
            let ingress = json!({"metadata": {"annotations": {key: "x"}}, "spec": {"ingressClassName": class}});
            assert_eq!(ignored_guard(&ingress).is_some(), expected, "{ingress}");
        }
    }
}
