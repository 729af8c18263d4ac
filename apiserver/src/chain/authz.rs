//! Authorization: the [`Authorizer`] trait and the built-in rules.
//!
//! The trait is small, so that a role-based authorizer can replace [`BuiltinAuthorizer`] without
//! changes to the chain.

use api::Identity;
use api::resource::certificate_signing_request::{GROUP, PLURAL};
use api::resource::{authentication, authorization};
use api::status::{ResourceName, Status, Target};

use super::controllers::is_controller;
use super::request_info::{Path, ResourcePath};
use super::rules::{PathRule, ResourceRule, Rules};

/// Attributes of the request to authorize.
#[derive(Clone, Copy, Debug)]
pub struct Attributes<'a> {
    pub identity: &'a Identity,
    pub verb: &'a str,
    pub path: &'a Path,
    /// The request's path, for non-resource requests.
    pub uri_path: &'a str,
}

pub trait Authorizer: Send + Sync {
    fn allows(&self, attributes: &Attributes<'_>) -> bool;

    /// What the user may do in a namespace, for display.
    fn rules(&self, identity: &Identity, namespace: &str) -> Rules;
}

/// Paths that everyone may read, as upstream's `system:public-info-viewer`. A last `*` stands for
/// any rest.
const PUBLIC_PATHS: &[&str] = &["/healthz", "/livez", "/readyz", "/version", "/version/"];

/// Paths that authenticated users may read, as upstream's `system:discovery`. Without them kubectl
/// cannot even report that the rest is forbidden.
const DISCOVERY_PATHS: &[&str] = &[
    "/api",
    "/api/*",
    "/apis",
    "/apis/*",
    "/healthz",
    "/livez",
    "/openapi",
    "/openapi/*",
    "/readyz",
    "/version",
    "/version/",
];

/// Paths that service accounts may read besides, to verify each other's tokens.
const ISSUER_PATHS: &[&str] = &["/.well-known/openid-configuration", "/openid/v1/jwks"];

/// Questions of authenticated users about themselves, as in upstream's `system:basic-user`.
const OWN_REVIEWS: [(&str, &[&str]); 2] = [
    (authorization::GROUP, &["selfsubjectaccessreviews", "selfsubjectrulesreviews"]),
    (authentication::GROUP, &["selfsubjectreviews"]),
];

/// Verbs of requests for certificates, as upstream's `system:node-bootstrapper`.
const REQUEST_VERBS: [&str; 4] = ["create", "get", "list", "watch"];

/// Verbs with which nodes and components could pass for somebody else.
const IDENTITY_VERBS: [&str; 2] = ["impersonate", "request-serviceaccounts-token-audience"];

/// Built-in rules: cluster administrators and the cluster's own components may do everything,
/// except that nodes may only request certificates in `certificates.k8s.io`; bootstrap tokens may
/// do that too; authenticated users may read discovery and ask about themselves, and everyone may
/// read health and version.
#[derive(Clone, Copy, Debug, Default)]
pub struct BuiltinAuthorizer;

impl Authorizer for BuiltinAuthorizer {
    fn allows(&self, attributes: &Attributes<'_>) -> bool {
        let identity = attributes.identity;
        if identity.is_in("system:masters") {
            return true;
        }
        if is_component(identity) {
            return !IDENTITY_VERBS.contains(&attributes.verb);
        }
        if identity.is_in("system:nodes") {
            return !IDENTITY_VERBS.contains(&attributes.verb)
                && (!concerns_certificates(attributes) || requests_certificates(attributes));
        }
        if identity.is_in("system:bootstrappers") && requests_certificates(attributes) {
            return true;
        }
        match attributes.path {
            Path::Resource(resource) => {
                identity.is_in("system:authenticated")
                    && attributes.verb == "create"
                    && is_own_review(resource)
            }
            Path::Other => {
                attributes.verb == "get"
                    && readable_paths(identity)
                        .flatten()
                        .any(|pattern| is_match(pattern, attributes.uri_path))
            }
        }
    }

    fn rules(&self, identity: &Identity, _namespace: &str) -> Rules {
        let mut rules = Rules::default();
        if identity.is_in("system:masters") {
            rules.resources.push(ResourceRule::new(&["*"], "*", &["*"]));
            rules.paths.push(PathRule::new(&["*"], &["*"]));
        }
        // Everything but some verbs or groups cannot be said.
        rules.incomplete = is_component(identity) || identity.is_in("system:nodes");
        if identity.is_in("system:authenticated") {
            let own = OWN_REVIEWS.iter();
            rules
                .resources
                .extend(own.map(|(group, plurals)| ResourceRule::new(&["create"], group, plurals)));
        }
        if identity.is_in("system:bootstrappers") {
            rules.resources.push(ResourceRule::new(&REQUEST_VERBS, GROUP, &[PLURAL]));
        }
        rules.paths.extend(readable_paths(identity).map(|paths| PathRule::new(&["get"], paths)));
        rules
    }
}

/// Lists of paths that a user may read.
fn readable_paths(identity: &Identity) -> impl Iterator<Item = &'static [&'static str]> {
    let is_known = identity.is_in("system:authenticated");
    [
        (is_known || identity.is_in("system:unauthenticated"), PUBLIC_PATHS),
        (is_known, DISCOVERY_PATHS),
        (identity.is_in("system:serviceaccounts"), ISSUER_PATHS),
    ]
    .into_iter()
    .filter_map(|(applies, paths)| applies.then_some(paths))
}

fn is_match(pattern: &str, path: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(start) => path.starts_with(start),
        None => path == pattern,
    }
}

fn is_component(identity: &Identity) -> bool {
    const USERS: [&str; 3] =
        ["system:kube-scheduler", "system:kube-controller-manager", "system:apiserver"];
    USERS.contains(&identity.user.as_str()) || is_controller(&identity.user)
}

fn is_own_review(resource: &ResourcePath) -> bool {
    OWN_REVIEWS.iter().any(|(group, plurals)| {
        resource.group == *group && plurals.contains(&resource.plural.as_str())
    })
}

/// True for the group that can grant other identities.
fn concerns_certificates(attributes: &Attributes<'_>) -> bool {
    matches!(attributes.path, Path::Resource(resource) if resource.group == GROUP)
}

/// True for creating and reading certificate requests.
fn requests_certificates(attributes: &Attributes<'_>) -> bool {
    let Path::Resource(resource) = attributes.path else { return false };
    resource.group == GROUP
        && resource.plural == PLURAL
        && resource.subresource.is_empty()
        && REQUEST_VERBS.contains(&attributes.verb)
}

/// The 403 with upstream's text.
pub fn refusal(attributes: &Attributes<'_>) -> Status {
    let user = &attributes.identity.user;
    let verb = attributes.verb;
    match attributes.path {
        Path::Other => Status::forbidden_path(&format!(
            "User \"{user}\" cannot {verb} path \"{}\"",
            attributes.uri_path
        )),
        Path::Resource(resource) => {
            let target = Target::new(
                ResourceName { group: &resource.group, plural: &resource.plural },
                &resource.name,
            );
            Status::forbidden(target, &resource_cause(user, verb, resource))
        }
    }
}

fn resource_cause(user: &str, verb: &str, resource: &ResourcePath) -> String {
    let named = match resource.subresource.as_str() {
        "" => resource.plural.clone(),
        subresource => format!("{}/{subresource}", resource.plural),
    };
    let scope = match resource.namespace.as_str() {
        "" => "at the cluster scope".to_owned(),
        namespace => format!("in the namespace \"{namespace}\""),
    };
    format!(
        "User \"{user}\" cannot {verb} resource \"{named}\" in API group \"{}\" {scope}",
        resource.group
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(identity: &Identity, verb: &str, uri_path: &str) -> Result<(), Status> {
        let path = Path::parse(uri_path);
        let attributes = Attributes { identity, verb, path: &path, uri_path };
        if BuiltinAuthorizer.allows(&attributes) { Ok(()) } else { Err(refusal(&attributes)) }
    }

    #[test]
    fn administrators_and_components_may_do_all() {
        let allowed = [
            Identity::new("admin", &["system:masters"]),
            Identity::new("system:kube-scheduler", &[]),
            Identity::controller("replicaset-controller"),
            Identity::node("n1"),
        ];
        for identity in allowed {
            assert_eq!(ask(&identity, "delete", "/api/v1/namespaces/a/pods/b"), Ok(()));
        }
    }

    #[test]
    fn nodes_and_those_to_be_ask_for_certificates_and_give_none() {
        let (node, joins) = (Identity::node("n1"), Identity::new("x", &["system:bootstrappers"]));
        let requests = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
        for identity in [&node, &joins] {
            for (verb, path) in [
                ("create", requests.to_owned()),
                ("watch", requests.to_owned()),
                ("get", format!("{requests}/a")),
            ] {
                assert_eq!(ask(identity, verb, &path), Ok(()), "{verb} {path}");
            }
            for (verb, path) in [
                ("update", format!("{requests}/a/approval")),
                ("patch", format!("{requests}/a/status")),
                ("delete", format!("{requests}/a")),
                ("sign", "/apis/certificates.k8s.io/*/signers/a.b%2Fc".to_owned()),
            ] {
                assert_eq!(ask(identity, verb, &path).unwrap_err().code, 403, "{verb} {path}");
            }
        }
        assert_eq!(ask(&joins, "get", "/api/v1/nodes/n1").unwrap_err().code, 403);
        let controller = Identity::controller("certificate-controller");
        assert_eq!(ask(&controller, "update", &format!("{requests}/a/approval")), Ok(()));
    }

    #[test]
    fn accounts_have_no_rights_by_their_namespace() {
        let account = Identity::service_account("kube-system", "default");
        assert_eq!(ask(&account, "get", "/api/v1/nodes/n").unwrap_err().code, 403);
        for path in ["/openid/v1/jwks", "/.well-known/openid-configuration", "/apis"] {
            assert_eq!(ask(&account, "get", path), Ok(()), "{path}");
        }
        let jane = Identity::new("jane", &["system:authenticated"]);
        assert_eq!(ask(&jane, "get", "/openid/v1/jwks").unwrap_err().code, 403);
    }

    #[test]
    fn everyone_known_may_ask_about_himself() {
        let jane = Identity::new("jane", &["system:authenticated"]);
        let reviews = "/apis/authorization.k8s.io/v1";
        let own = format!("{reviews}/selfsubjectaccessreviews");
        assert_eq!(ask(&jane, "create", &own), Ok(()));
        assert_eq!(ask(&Identity::new("x", &[]), "create", &own).unwrap_err().code, 403);
        let others = format!("{reviews}/subjectaccessreviews");
        assert_eq!(ask(&jane, "create", &others).unwrap_err().code, 403);
    }

    /// What is listed is allowed.
    #[test]
    fn rules_say_what_is_allowed() {
        for (identity, incomplete) in [
            (Identity::new("admin", &["system:masters", "system:authenticated"]), false),
            (Identity::new("jane", &["system:authenticated"]), false),
            (Identity::new("x", &["system:bootstrappers"]), false),
            (Identity::node("n1"), true),
        ] {
            let rules = BuiltinAuthorizer.rules(&identity, "default");
            assert_eq!(rules.incomplete, incomplete, "{identity:?}");
            for rule in &rules.resources {
                for resource in &rule.resources {
                    let path = format!("/apis/{}/v1/{resource}", rule.groups[0]);
                    for verb in &rule.verbs {
                        assert_eq!(ask(&identity, verb, &path), Ok(()), "{verb} {path}");
                    }
                }
            }
            for path in rules.paths.iter().flat_map(|rule| &rule.paths) {
                assert_eq!(ask(&identity, "get", path), Ok(()), "{path}");
            }
        }
    }

    #[test]
    fn everyone_else_may_read_health_version_and_with_a_name_discovery() {
        let nobody = Identity::new("system:anonymous", &["system:unauthenticated"]);
        for path in ["/healthz", "/livez", "/readyz", "/version", "/version/"] {
            assert_eq!(ask(&nobody, "get", path), Ok(()), "{path}");
        }
        let known = Identity::new("jane", &["system:authenticated"]);
        for path in ["/api", "/apis/", "/api/v1", "/apis/apps/v1", "/openapi/v3/api/v1"] {
            assert_eq!(ask(&known, "get", path), Ok(()), "{path}");
            assert_eq!(ask(&nobody, "get", path).unwrap_err().code, 403, "{path}");
        }
        for path in ["/api/v1/pods", "/metrics", "/", "/apisx", "/healthz/etcd"] {
            assert_eq!(ask(&known, "get", path).unwrap_err().code, 403, "{path}");
        }
        let rows = [
            ("get", "/", "forbidden: User \"system:anonymous\" cannot get path \"/\""),
            (
                "get",
                "/healthzz",
                "forbidden: User \"system:anonymous\" cannot get path \"/healthzz\"",
            ),
            (
                "post",
                "/version",
                "forbidden: User \"system:anonymous\" cannot post path \"/version\"",
            ),
            (
                "list",
                "/api/v1/namespaces/a/pods",
                "pods is forbidden: User \"system:anonymous\" cannot list resource \"pods\" in API group \"\" in the namespace \"a\"",
            ),
            (
                "update",
                "/apis/apps/v1/namespaces/a/deployments/web/scale",
                "deployments.apps \"web\" is forbidden: User \"system:anonymous\" cannot update resource \"deployments/scale\" in API group \"apps\" in the namespace \"a\"",
            ),
            (
                "get",
                "/api/v1/nodes/n",
                "nodes \"n\" is forbidden: User \"system:anonymous\" cannot get resource \"nodes\" in API group \"\" at the cluster scope",
            ),
        ];
        for (verb, path, message) in rows {
            assert_eq!(ask(&nobody, verb, path).unwrap_err().message, message);
        }
    }
}
