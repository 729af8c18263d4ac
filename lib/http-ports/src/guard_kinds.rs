//! The kinds by which other controllers of Gateway API keep clients out.

use serde_json::{Map, Value};

/// The end of the groups of Istio.
pub(crate) const ISTIO: &str = ".istio.io";
/// The group of Kong's plugins.
pub(crate) const KONG: &str = "configuration.konghq.com";
/// Those of its plugins that only observe requests, beside its logs.
const KONG_OBSERVERS: [&str; 7] =
    ["correlation-id", "datadog", "opentelemetry", "prometheus", "statsd", "syslog", "zipkin"];
/// Parts of the names, in lower case, of fields that keep clients out.
const GUARD_FIELDS: [&str; 5] = ["auth", "jwt", "oidc", "rbac", "acl"];
/// The same for the filters of Envoy.
const GUARD_FILTERS: [&str; 6] =
    ["ext_authz", "jwt_authn", "oauth2", "basic_auth", "api_key_auth", ".rbac"];

pub struct GuardKind {
    pub group: &'static str,
    pub kind: &'static str,
    pub plural: &'static str,
    /// True for a spec that keeps some clients out. A plugin of Kong has only its name in that place.
    test: fn(&Value) -> bool,
}

/// The proxy watches those that are defined. The role `coracle:gateway` has to list each.
pub static GUARD_KINDS: [GuardKind; 12] = [
    kind("security.istio.io", "AuthorizationPolicy", "authorizationpolicies", denies),
    kind("security.istio.io", "RequestAuthentication", "requestauthentications", has_guard_field),
    kind("extensions.istio.io", "WasmPlugin", "wasmplugins", has_guard_phase),
    kind("extensions.istio.io", "TrafficExtension", "trafficextensions", has_guard_phase),
    kind("networking.istio.io", "EnvoyFilter", "envoyfilters", adds_guard_filter),
    kind("gateway.envoyproxy.io", "SecurityPolicy", "securitypolicies", has_guard_field),
    kind("gateway.envoyproxy.io", "ClientTrafficPolicy", "clienttrafficpolicies", |spec| {
        let validation = &spec["tls"]["clientValidation"];
        match validation["mode"].as_str() {
            Some(mode) => !matches!(mode, "Request" | "VerifyIfGiven"),
            None => validation.is_object() && validation["optional"] != true,
        }
    }),
    kind("gateway.kgateway.dev", "TrafficPolicy", "trafficpolicies", has_guard_field),
    kind("agentgateway.dev", "AgentgatewayPolicy", "agentgatewaypolicies", |spec| {
        // The rest of `backend` has the proxy's own credentials.
        [&spec["frontend"], &spec["traffic"], &spec["backend"]["mcp"]]
            .into_iter()
            .any(has_guard_field)
    }),
    kind("kuadrant.io", "AuthPolicy", "authpolicies", |_| true),
    kind("microgateway.airlock.com", "AccessControlPolicy", "accesscontrolpolicies", |_| true),
    // Users write plugins of their own, so an unknown name may be a login.
    kind(KONG, "KongClusterPlugin", "kongclusterplugins", |name| {
        !name.as_str().is_some_and(|name| name.ends_with("-log") || KONG_OBSERVERS.contains(&name))
    }),
];

const fn kind(
    group: &'static str,
    kind: &'static str,
    plural: &'static str,
    test: fn(&Value) -> bool,
) -> GuardKind {
    GuardKind { group, kind, plural, test }
}

impl GuardKind {
    pub(crate) fn find(group: &str, kind: &str) -> Option<&'static Self> {
        GUARD_KINDS.iter().find(|known| known.group == group && known.kind == kind)
    }

    pub(crate) fn guards(&self, object: &Value) -> bool {
        let is_dry_run = self.group.ends_with(ISTIO)
            && object["metadata"]["annotations"]["istio.io/dry-run"] == "true";
        !is_dry_run && (self.test)(object.get("plugin").unwrap_or(&object["spec"]))
    }
}

/// An empty rule matches all requests, and an empty list of rules none.
fn denies(spec: &Value) -> bool {
    let rules = spec["rules"].as_array().map(Vec::as_slice).unwrap_or_default();
    match spec["action"].as_str().unwrap_or("ALLOW") {
        "AUDIT" => false,
        "ALLOW" => !rules.iter().any(|rule| rule.as_object().is_some_and(Map::is_empty)),
        _ => !rules.is_empty(),
    }
}

fn has_guard_phase(spec: &Value) -> bool {
    matches!(spec["phase"].as_str(), Some("AUTHN" | "AUTHZ"))
}

fn has_guard_field(spec: &Value) -> bool {
    spec.as_object().into_iter().flatten().any(|(name, value)| {
        let name = name.to_ascii_lowercase();
        GUARD_FIELDS.iter().any(|part| name.contains(part)) && value["disable"].is_null()
    })
}

fn adds_guard_filter(spec: &Value) -> bool {
    spec["configPatches"].as_array().into_iter().flatten().any(|patch| {
        let is_for_sidecars =
            patch["match"]["context"].as_str().is_some_and(|name| name.starts_with("SIDECAR"));
        let added = patch["patch"].to_string();
        !is_for_sidecars && GUARD_FILTERS.iter().any(|filter| added.contains(filter))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_spec_decides_if_a_policy_guards() {
        let filter = |context: &str, name: &str| json!({"configPatches": [{"match": {"context": context}, "patch": {"value": {"name": name}}}]});
        let clients = |mode: &str| json!({"tls": {"clientValidation": {"mode": mode}}});
        for (kind, spec, expected) in [
            ("AuthorizationPolicy", json!({}), true),
            ("AuthorizationPolicy", json!({"rules": [{}]}), false),
            ("AuthorizationPolicy", json!({"action": "DENY", "rules": [{}]}), true),
            ("AuthorizationPolicy", json!({"action": "DENY"}), false),
            ("AuthorizationPolicy", json!({"action": "AUDIT", "rules": [{}]}), false),
            ("RequestAuthentication", json!({"jwtRules": [{}]}), true),
            ("EnvoyFilter", filter("GATEWAY", "envoy.filters.http.ext_authz"), true),
            ("EnvoyFilter", filter("SIDECAR_INBOUND", "envoy.filters.http.ext_authz"), false),
            ("EnvoyFilter", filter("GATEWAY", "envoy.filters.http.compressor"), false),
            ("SecurityPolicy", json!({"cors": {}, "basicAuth": {}}), true),
            ("SecurityPolicy", json!({"cors": {}, "targetRefs": []}), false),
            ("ClientTrafficPolicy", json!({"tls": {"clientValidation": {}}}), true),
            ("ClientTrafficPolicy", json!({"tls": {"minVersion": "1.3"}}), false),
            ("ClientTrafficPolicy", clients("RequireAndVerify"), true),
            ("ClientTrafficPolicy", clients("VerifyIfGiven"), false),
            ("TrafficPolicy", json!({"extAuth": {"disable": {}}}), false),
            ("TrafficExtension", json!({"phase": "AUTHN"}), true),
            ("TrafficExtension", json!({"phase": "STATS"}), false),
            ("AgentgatewayPolicy", json!({"frontend": {"networkAuthorization": {}}}), true),
            ("AgentgatewayPolicy", json!({"backend": {"mcp": {"authentication": {}}}}), true),
            ("AgentgatewayPolicy", json!({"backend": {"auth": {}}}), false),
        ] {
            let known = GUARD_KINDS.iter().find(|known| known.kind == kind).unwrap();
            assert_eq!(known.guards(&json!({"spec": spec})), expected, "{kind} {spec}");
        }
        let kong = GuardKind::find(KONG, "KongClusterPlugin").unwrap();
        for (plugin, expected) in
            [("key-auth", true), ("own", true), ("prometheus", false), ("file-log", false)]
        {
            assert_eq!(kong.guards(&json!({"plugin": plugin})), expected, "{plugin}");
        }
        let dry_run = json!({"metadata": {"annotations": {"istio.io/dry-run": "true"}}});
        assert!(!GUARD_KINDS[0].guards(&dry_run));
    }
}
