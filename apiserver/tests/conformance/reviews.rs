//! Reviews, tokens of service accounts, and what has no effect yet.

use http::Method;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use objects::Identity;
use serde_json::{Value, json};

use crate::harness::{Answer, PODS, World, admin};

const ACCOUNTS: &str = "/api/v1/namespaces/default/serviceaccounts";
const AUTHENTICATION: &str = "/apis/authentication.k8s.io/v1";
const AUTHORIZATION_API: &str = "/apis/authorization.k8s.io/v1";
const ISSUER: &str = "https://kubernetes.default.svc";

async fn token(world: &World, spec: Value) -> String {
    let request = json!({ "spec": spec });
    let answer = world.post(&format!("{ACCOUNTS}/default/token"), &request).await.expect(201);
    answer["status"]["token"].as_str().expect("a token").to_owned()
}

async fn review(world: &World, token: &str, audiences: Value) -> Value {
    let review = json!({"spec": {"token": token, "audiences": audiences}});
    world.post(&format!("{AUTHENTICATION}/tokenreviews"), &review).await.expect(201)["status"]
        .clone()
}

/// A request with a token and no certificate. The next ones are an administrator's again.
async fn with_token(
    world: &mut World,
    token: &str,
    method: Method,
    uri: &str,
    body: &str,
) -> Answer {
    world.identify(None);
    let bearer = format!("Bearer {token}");
    let headers = [(AUTHORIZATION, &*bearer), (CONTENT_TYPE, "application/json")];
    let answer = world.ask(method, uri, &headers, body.to_owned()).await;
    world.identify(admin());
    answer
}

#[tokio::test]
async fn a_token_is_its_account_until_that_is_gone() {
    let mut world = World::new().await;
    world.service_account().await;
    let own = token(&world, json!({})).await;
    let status = review(&world, &own, Value::Null).await;
    assert_eq!(status["user"]["username"], "system:serviceaccount:default:default");
    assert_eq!((&status["authenticated"], &status["audiences"]), (&json!(true), &json!([ISSUER])));

    let whoami = format!("{AUTHENTICATION}/selfsubjectreviews");
    let answer = with_token(&mut world, &own, Method::POST, &whoami, "{}").await.expect(201);
    assert_eq!(answer["status"]["userInfo"], status["user"]);
    let forbidden = with_token(&mut world, &own, Method::GET, "/api/v1/nodes", "").await;
    assert!(forbidden.refusal(403).1.contains("\"system:serviceaccount:default:default\""));
    let keys = with_token(&mut world, &own, Method::GET, "/openid/v1/jwks", "").await;
    assert_eq!(keys.headers["content-type"], "application/jwk-set+json");
    assert_eq!(keys.expect(200)["keys"][0]["kty"], "EC");

    let other = token(&world, json!({"audiences": ["vault"]})).await;
    with_token(&mut world, &other, Method::GET, "/api", "").await.refusal(401);
    assert_eq!(review(&world, &other, json!(["vault", "x"])).await["audiences"], json!(["vault"]));
    let refused = review(&world, &other, Value::Null).await;
    assert!(refused["error"].as_str().unwrap().contains("is invalid for the target audiences"));

    world.delete(&format!("{ACCOUNTS}/default")).await.expect(200);
    with_token(&mut world, &own, Method::GET, "/api", "").await.refusal(401);
    let refused = review(&world, &own, Value::Null).await;
    assert_eq!(refused["error"], "[invalid bearer token, serviceaccounts \"default\" not found]");
}

#[tokio::test]
async fn a_token_ends_with_its_pod() {
    let world = World::with_pod().await;
    let bound = json!({"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "p"}});
    let of_pod = token(&world, bound.clone()).await;
    let status = review(&world, &of_pod, Value::Null).await;
    assert_eq!(status["user"]["extra"]["authentication.kubernetes.io/pod-name"], json!(["p"]));
    world.delete(&format!("{PODS}/p?gracePeriodSeconds=0")).await.expect(200);
    let refused = review(&world, &of_pod, Value::Null).await;
    assert_eq!(
        refused["error"],
        "[invalid bearer token, service account token has been invalidated]"
    );
    let uri = format!("{ACCOUNTS}/default/token");
    let ask = async |spec: Value| world.post(&uri, &json!({ "spec": spec })).await;
    ask(bound).await.refusal(404);
    ask(json!({"expirationSeconds": 599})).await.refusal(422);
    ask(json!({"expirationSeconds": "soon"})).await.refusal(400);
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"});
    assert_eq!(
        ask(json!({"boundObjectRef": deployment})).await.refusal(400).1,
        "cannot bind token to object of type apps/v1, Kind=Deployment"
    );
    world.get(&uri).await.refusal(405);
}

#[tokio::test]
async fn reviews_answer_for_the_authorizer() {
    let mut world = World::new().await;
    let allowed = |answer: Answer| answer.expect(201)["status"]["allowed"].clone();
    let nodes = json!({"verb": "list", "resource": "nodes"});
    let path = |path: &str| json!({"verb": "get", "path": path});
    let others = format!("{AUTHORIZATION_API}/subjectaccessreviews");
    for (spec, wanted) in [
        (json!({"user": "ann", "resourceAttributes": nodes}), false),
        (json!({"user": "ann", "groups": ["system:masters"], "resourceAttributes": nodes}), true),
        (json!({"user": "ann", "nonResourceAttributes": path("/healthz")}), false),
        (
            json!({
                "user": "ann",
                "groups": ["system:authenticated"],
                "nonResourceAttributes": path("/healthz"),
            }),
            true,
        ),
        (json!({"user": "ann", "nonResourceAttributes": path("/apis")}), false),
    ] {
        let answer = world.post(&others, &json!({ "spec": spec })).await;
        assert_eq!(allowed(answer), wanted, "{spec}");
    }
    world.identify(Some(Identity::new("jane", &["system:authenticated"])));
    world.post(&others, &json!({"spec": {"user": "ann"}})).await.refusal(403);
    let own = format!("{AUTHORIZATION_API}/selfsubjectaccessreviews");
    assert_eq!(
        allowed(world.post(&own, &json!({"spec": {"resourceAttributes": nodes}})).await),
        false
    );
    let rules = format!("{AUTHORIZATION_API}/selfsubjectrulesreviews");
    let status =
        &world.post(&rules, &json!({"spec": {"namespace": "a"}})).await.expect(201)["status"];
    assert_eq!(status["resourceRules"][0]["resources"][0], "selfsubjectaccessreviews");
    assert_eq!(status["incomplete"], false);
    world.post(&rules, &json!({"spec": {}})).await.refusal(400);
    world.get(&own).await.refusal(403);
    let table = [(http::header::ACCEPT, "application/json;as=Table;v=v1;g=meta.k8s.io")];
    world.ask(Method::POST, &own, &table, "{}").await.refusal(406);
}

#[tokio::test]
async fn an_ephemeral_container_is_a_new_generation() {
    let world = World::with_pod().await;
    let debug = json!({"spec": {"ephemeralContainers": [{"name": "d", "image": "i"}]}});
    let answer = world.patch(&format!("{PODS}/p/ephemeralcontainers"), "merge", &debug).await;
    assert!(answer.warnings().is_empty());
    assert_eq!(answer.expect(200)["metadata"]["generation"], 2);
}

#[tokio::test]
async fn api_services_follow_what_is_served() {
    let world = World::new().await;
    let uri = "/apis/apiregistration.k8s.io/v1/apiservices";
    let apps = world.get(&format!("{uri}/v1.apps")).await.expect(200);
    assert_eq!(apps["status"]["conditions"][0]["reason"], "Local");
    let remote = json!({"metadata": {"name": "v1.metrics"}, "spec": {"group": "metrics",
        "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1,
        "service": {"namespace": "default", "name": "m"}}});
    let answer = world.post(uri, &remote).await;
    answer.expect(201);
    let mut events =
        world.watch(&format!("{uri}?watch=true&fieldSelector=metadata.name%3Dv1.metrics")).await;
    loop {
        let event = events.next().await.expect("a condition");
        if let Some(condition) = event["object"]["status"]["conditions"].get(0) {
            assert_eq!(condition["reason"], "ServiceNotFound");
            break;
        }
    }
}

#[tokio::test]
async fn every_cluster_ip_has_an_address_object() {
    let world = World::new().await;
    let uri = "/apis/networking.k8s.io/v1/ipaddresses";
    let parent = |address: &Value| address["spec"]["parentRef"]["name"].clone();
    assert_eq!(parent(&world.get(&format!("{uri}/10.96.0.1")).await.expect(200)), "kubernetes");
    let ranges = world.get("/apis/networking.k8s.io/v1/servicecidrs/kubernetes").await.expect(200);
    assert_eq!(ranges["spec"]["cidrs"], json!(["10.96.0.0/24"]));
    assert_eq!(ranges["status"]["conditions"][0]["type"], "Ready");

    let services = "/api/v1/namespaces/default/services";
    let service = |name: &str| json!({"metadata": {"name": name}, "spec": {"clusterIP": "10.96.0.9", "ports": [{"port": 80}]}});
    world.post(services, &service("web")).await.expect(201);
    assert_eq!(parent(&world.get(&format!("{uri}/10.96.0.9")).await.expect(200)), "web");
    world.delete(&format!("{services}/web")).await.expect(200);
    world.get(&format!("{uri}/10.96.0.9")).await.refusal(404);
    // One made by hand keeps Services from the address.
    let mine = json!({"metadata": {"name": "10.96.0.9"},
        "spec": {"parentRef": {"resource": "things", "name": "mine"}}});
    world.post(uri, &mine).await.expect(201);
    let refused = world.post(services, &service("web")).await.refusal(422).1;
    assert!(refused.contains("provided IP is already allocated"), "{refused}");
}
