//! The routes, and the chain around each of them.

use std::sync::Arc;

use apiserver::access::{Access, Audit, LogFile, Rotation};
use apiserver::intercept::{
    Before, BeforeEvent, Exchange, Guard, Injector, Interception, Observer, Request,
};
use async_trait::async_trait;
use axum::Router;
use axum::body::Body;
use http::header::{ACCEPT, ALLOW, AUTHORIZATION, CONTENT_LENGTH};
use http::{HeaderName, Method};
use objects::Identity;
use resources::Status;
use serde_json::{Value, json};
use tower::ServiceExt;

use crate::harness::{World, admin};
use crate::security::setup::Site;

const NOT_FOUND: &str = "404 page not found";
const NOT_ALLOWED: &str = "MethodNotAllowed";

/// Method, path, code and a part of the body.
const ANSWERS: [(&str, &str, u16, &str); 42] = [
    ("GET", "/", 200, "/healthz/etcd"),
    ("GET", "///", 200, "/healthz/etcd"),
    ("GET", "/version", 200, "gitVersion"),
    ("GET", "/version//", 200, "gitVersion"),
    ("GET", "//version", 404, NOT_FOUND),
    ("GET", "/%76ersion", 404, NOT_FOUND),
    ("GET", "/version/x", 404, NOT_FOUND),
    ("POST", "/version", 405, NOT_ALLOWED),
    ("OPTIONS", "/version/", 405, NOT_ALLOWED),
    ("GET", "/healthz//?verbose", 200, "healthz check passed"),
    ("GET", "//livez?verbose", 200, "livez check passed"),
    ("GET", "/healthz/etcd", 200, "ok"),
    ("GET", "/readyz/poststarthook/storage-readiness/", 200, "ok"),
    ("GET", "/healthz//etcd", 404, NOT_FOUND),
    ("GET", "/healthz/%65tcd", 404, NOT_FOUND),
    ("GET", "/livez/shutdown", 404, NOT_FOUND),
    ("DELETE", "/healthz/etcd", 405, NOT_ALLOWED),
    ("GET", "/openapi/v3//", 200, "serverRelativeURL"),
    ("GET", "/openapi/v3/apis/policy/v1/", 200, "PodDisruptionBudget"),
    ("GET", "/openid/v1/jwks/", 200, "keys"),
    ("GET", "/api/", 200, "APIVersions"),
    ("GET", "/api/v1", 200, "APIResourceList"),
    ("GET", "/api/v1//", 200, "APIResourceList"),
    ("GET", "/api//v1", 404, NOT_FOUND),
    ("GET", "/api/v2", 404, NOT_FOUND),
    ("PUT", "/api/v1", 405, NOT_ALLOWED),
    ("GET", "/apis/apps/", 200, "APIGroup"),
    ("GET", "/apis/apps/v1/", 200, "APIResourceList"),
    ("GET", "/apis//apps/v1", 404, NOT_FOUND),
    ("GET", "/apis/%FF/v1", 404, NOT_FOUND),
    ("GET", "/api/v1/namespaces/", 200, "NamespaceList"),
    ("GET", "//api//v1/namespaces", 200, "NamespaceList"),
    ("GET", "/%61pi/v%31/namespaces/%64efault", 200, "\"Namespace\""),
    ("GET", "/api/v1/nodes/%FF", 404, "NotFound"),
    ("GET", "/api/v2/pods", 404, "NotFound"),
    ("OPTIONS", "/api/v1/pods", 405, NOT_ALLOWED),
    ("GET", "/apis/apps/v1/deployments", 200, "DeploymentList"),
    ("GET", "/apis//apps/v1/deployments", 200, "DeploymentList"),
    ("GET", "/unknown", 404, NOT_FOUND),
    ("POST", "/unknown", 405, NOT_ALLOWED),
    ("PURGE", "/unknown/", 405, NOT_ALLOWED),
    ("OPTIONS", "*", 405, NOT_ALLOWED),
];

#[tokio::test]
async fn each_spelling_of_a_path_has_its_answer() {
    let world = World::new().await;
    for (method, path, code, text) in ANSWERS {
        let answer = world.ask(method.parse().unwrap(), path, &[], "").await;
        assert_eq!(answer.code, code, "{method} {path}: {}", answer.text);
        assert!(answer.text.contains(text), "{method} {path}: {}", answer.text);
        assert_eq!(answer.headers.get(ALLOW), None, "{method} {path}");
    }
}

#[tokio::test]
async fn each_path_of_the_index_is_routed() {
    let world = World::new().await;
    for path in index(&world).await {
        assert_eq!(world.ask(Method::HEAD, &path, &[], "").await.code, 200, "{path}");
    }
}

#[tokio::test]
async fn the_length_is_that_of_the_body_as_it_is_sent() {
    let world = World::new().await;
    for path in ["/version", "/version/", "/api/v1/", "/api/v1/nodes/none", "/unknown/"] {
        for accept in ["application/json", "application/yaml"] {
            let uri = format!("{path}?pretty=true");
            let get = world.get_as(&uri, accept).await;
            let head = world.ask(Method::HEAD, &uri, &[(ACCEPT, accept)], "").await;
            assert_eq!((head.code, head.text.as_str()), (get.code, ""), "{path} {accept}");
            let length = get.headers.get(CONTENT_LENGTH);
            assert_eq!(head.headers.get(CONTENT_LENGTH), length, "{path} {accept}");
            assert!(length.is_none_or(|length| *length == get.text.len().to_string()), "{path}");
        }
    }
}

async fn index(world: &World) -> Vec<String> {
    serde_json::from_value(world.get("/").await.expect(200)["paths"].take()).unwrap()
}

/// The audit log of a server, with one event for each request.
struct Log(std::path::PathBuf);

impl Log {
    fn open(site: &Site) -> (Self, Audit) {
        let policy = json!({"apiVersion": "audit.k8s.io/v1", "kind": "Policy",
            "omitStages": ["RequestReceived", "ResponseStarted"], "rules": [{"level": "Metadata"}]});
        let path = site.file("audit.log", "");
        let file = LogFile::open(&path, Rotation::default()).unwrap();
        (Self(path), Audit::open(&site.file("policy", policy), Some(file), None).unwrap())
    }

    /// The URI and the code of each event.
    fn events(&self) -> Vec<(String, u64)> {
        let text = std::fs::read_to_string(&self.0).unwrap();
        let summary = |line: &str| {
            let event: Value = line.parse().unwrap();
            let code = event["responseStatus"]["code"].as_u64().unwrap();
            (event["requestURI"].as_str().unwrap().to_owned(), code)
        };
        text.lines().map(summary).collect()
    }
}

#[tokio::test]
async fn no_route_fallback_or_405_is_reached_without_the_chain() {
    let site = Site::new();
    let (log, audit) = Log::open(&site);
    let access = Access { audit: Some(audit), seats: Some(100), ..Access::default() };
    let mut world = World::configured(|config| config.access = access).await;
    let mut paths = index(&world).await;
    paths.extend(ANSWERS.map(|(_, path, ..)| path.to_owned()));
    // Without this binding, a user who is not authenticated may do nothing.
    let bindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings";
    world.delete(&format!("{bindings}/system:public-info-viewer")).await.expect(200);
    // The list waits until the cache has the deletion.
    world.get(bindings).await.expect(200);
    let nobody = [(HeaderName::from_static("impersonate-user"), "system:anonymous")];
    let mut expected = log.events();
    for path in &paths {
        for method in [Method::GET, Method::HEAD, Method::POST, Method::OPTIONS] {
            world.identify(None);
            let wrong = [(AUTHORIZATION, "Bearer wrong")];
            let stranger = world.ask(method.clone(), path, &wrong, "").await;
            assert_eq!(stranger.code, 401, "{method} {path}");
            assert_eq!(stranger.headers.get(ALLOW), None, "{method} {path}");

            world.identify(admin());
            let refused = world.ask(method.clone(), path, &nobody, "").await;
            assert_eq!(refused.code, 403, "{method} {path}");
            let has_flow = refused.headers.contains_key("x-kubernetes-pf-flowschema-uid");
            assert!(has_flow, "{method} {path}");

            world.identify(Some(Identity::new("component", &[])));
            assert_eq!(world.ask(method.clone(), path, &[], "").await.code, 403, "{method} {path}");
            expected.extend([401, 403, 403].map(|code| (path.clone(), code)));
        }
    }
    assert_eq!(log.events(), expected);
}

#[tokio::test]
async fn the_controls_are_behind_the_gate() {
    let site = Site::new();
    let (log, audit) = Log::open(&site);
    let world = World::configured(|config| config.access.audit = Some(audit)).await;
    let role = json!({"metadata": {"name": "jane"}, "subjects": [{"kind": "User", "name": "jane"}],
        "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"}});
    world.post("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", &role).await.expect(201);
    let router = world.server.router_with_controls(Router::new().fallback(async || "control"));
    for (user, code) in [(None, 403), (Some(Identity::new("jane", &[])), 403), (admin(), 200)] {
        let mut request = http::Request::post("/coracle/v1/x").body(Body::empty()).unwrap();
        if let Some(user) = user {
            request.extensions_mut().insert(user);
        }
        assert_eq!(router.clone().oneshot(request).await.unwrap().status(), code);
        assert_eq!(log.events().pop(), Some(("/coracle/v1/x".to_owned(), code.into())));
    }
}

#[tokio::test]
async fn a_panic_is_answered_and_audited_as_500() {
    let site = Site::new();
    let (log, audit) = Log::open(&site);
    let world = World::configured(|config| {
        config.access.audit = Some(audit);
        config.parts = Arc::new(|| panic!("on purpose"));
    })
    .await;
    world.get("/livez").await.refused_with(500, "panic");
    assert_eq!(log.events(), [("/livez".to_owned(), 500)]);
}

/// Holds back the answer to each write for ever.
struct Stall;

#[async_trait]
impl Injector for Stall {
    async fn admit(&self, _: &Request) {}

    async fn before(&self, _: &Request) -> Before {
        Before::default()
    }

    async fn stored(&self, _: &Request) -> Option<Status> {
        std::future::pending().await
    }

    fn event(&self, _: &Request) -> BeforeEvent {
        BeforeEvent::default()
    }
}

impl Observer for Stall {
    fn began(&self, _: &Request) -> Option<Guard> {
        None
    }

    fn lags(&self, _: &Request) -> Option<Guard> {
        None
    }

    fn ended(&self, _: Exchange) {}
}

#[tokio::test]
async fn a_request_that_runs_out_of_time_keeps_its_warnings() {
    let world = World::new().await;
    world.server.intercept(Interception::new(Arc::new(Stall), Arc::new(Stall)));
    // Faults spare the clients in this process, unless they act as somebody else.
    let headers = [
        (HeaderName::from_static("impersonate-user"), "jane"),
        (HeaderName::from_static("impersonate-group"), "system:masters"),
        (http::header::CONTENT_TYPE, "application/json"),
    ];
    let uri = "/api/v1/namespaces/default/configmaps?timeout=1s";
    let object = json!({"metadata": {"name": "a"}, "typo": 1});
    let answer = world.ask(Method::POST, uri, &headers, object.to_string()).await;
    assert_eq!(answer.code, 504);
    assert!(answer.warnings().concat().contains("typo"), "{:?}", answer.warnings());
}
