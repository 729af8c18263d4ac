//! Admission webhooks, against a server on loopback, and admission policies.

use std::sync::{Arc, Mutex};

use apiserver::admission::{Plugins, Settings};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use http::Response;
use serde_json::{Value, json};

use crate::harness::{CONFIG_MAPS, PODS, World, pod};
use crate::listener::Tls;
use crate::servers::serve;

const API: &str = "/apis/admissionregistration.k8s.io/v1";

fn rules(resources: &[&str]) -> Value {
    json!([{"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": resources}])
}

/// A webhook that always gives one response, and keeps the requests.
struct Webhook {
    config: Value,
    requests: Arc<Mutex<Vec<Value>>>,
}

impl Webhook {
    async fn answering(response: Value, resources: &[&str]) -> Self {
        Self::answering_after(|_| {}, response, resources).await
    }

    /// Calls `act` with each request before it answers.
    async fn answering_after(
        act: impl Fn(&Value) + Send + Sync + 'static,
        response: Value,
        resources: &[&str],
    ) -> Self {
        let (tls, requests) = (Tls::new(), Arc::<Mutex<Vec<Value>>>::default());
        let seen = requests.clone();
        let serving = serve(tls.server(), move |_, mut review| {
            act(&review["request"]);
            review["response"] = response.clone();
            review["response"]["uid"] = review["request"]["uid"].clone();
            seen.lock().unwrap().push(review["request"].take());
            Response::new(review.to_string())
        });
        let address = serving.await;
        let config = json!({"name": "w.example.com", "rules": rules(resources),
            "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": 30,
            "clientConfig": {"url": format!("https://{address}"),
                "caBundle": BASE64.encode(tls.pki.ca.certificate_pem())}});
        Self { config, requests }
    }

    async fn adding(path: &str, value: Value, resources: &[&str]) -> Self {
        let patch = BASE64.encode(json!([{"op": "add", "path": path, "value": value}]).to_string());
        let response = json!({"allowed": true, "patchType": "JSONPatch", "patch": patch});
        Self::answering(response, resources).await
    }

    async fn register(&self, world: &World, phase: &str, name: &str) {
        let configuration = json!({"metadata": {"name": name}, "webhooks": [self.config]});
        let path = format!("{API}/{phase}webhookconfigurations");
        world.post(&path, &configuration).await.expect(201);
        // A list waits for the cache, which updates and deletes do not.
        world.get(&path).await.expect(200);
    }

    fn take(&self) -> Vec<Value> {
        std::mem::take(&mut self.requests.lock().unwrap())
    }
}

#[tokio::test]
async fn a_mutation_is_defaulted_shown_again_and_validated() {
    let world = World::new().await;
    world.service_account().await;
    let mut first = Webhook::answering(json!({"allowed": true}), &["pods"]).await;
    first.config["reinvocationPolicy"] = "IfNeeded".into();
    first.register(&world, "mutating", "a").await;
    let sidecar = json!({"name": "side", "image": "side", "securityContext": {"privileged": true}});
    Webhook::adding("/spec/containers/-", sidecar, &["pods"])
        .await
        .register(&world, "mutating", "b")
        .await;
    let created = world.post(PODS, &pod("p")).await.expect(201);
    assert_eq!(created["spec"]["containers"][1]["imagePullPolicy"], "Always");
    let seen = first.take();
    assert_eq!(seen.len(), 2);
    assert_eq!(seen[1]["object"]["spec"]["containers"], created["spec"]["containers"]);
    let label = json!({"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "baseline"}}});
    let warnings = world.patch("/api/v1/namespaces/default", "merge", &label).await.warnings();
    assert!(warnings[1].contains("p: privileged"), "{warnings:?}");
    assert!(world.post(PODS, &pod("q")).await.refusal(403).1.contains("violates PodSecurity"));
}

#[tokio::test]
async fn privileged_containers_can_be_refused_in_pods_and_templates() {
    const REFUSAL: &str = "securityContext.privileged: Forbidden: disallowed by cluster policy";
    let container = json!({"name": "x", "image": "i", "securityContext": {"privileged": true}});
    let mut privileged = pod("old");
    privileged["spec"]["initContainers"] = json!([container]);
    let before = World::with_pod().await;
    before.post(PODS, &privileged).await.expect(201);

    let mut settings = Settings::default();
    settings.refuses_privileged = true;
    let plugins = Plugins::default().with(settings);
    let world = World::start(before.store.clone(), |config| config.plugins = plugins).await;
    let world = world.expect("an apiserver");
    world.post(PODS, &pod("plain")).await.expect(201);
    privileged["metadata"]["name"] = "new".into();
    let refused = world.post(PODS, &privileged).await;
    refused.refused_with(422, &format!("Pod \"new\" is invalid: spec.initContainers[0].{REFUSAL}"));

    let template = json!({"metadata": {"name": "t"}, "template": {"spec": privileged["spec"]}});
    let refused = world.post("/api/v1/namespaces/default/podtemplates", &template).await;
    refused.refused_with(422, &format!("template.spec.initContainers[0].{REFUSAL}"));

    let debugger = json!({"spec": {"ephemeralContainers": [container]}});
    let refused = world.patch(&format!("{PODS}/p/ephemeralcontainers"), "merge", &debugger).await;
    refused.refused_with(422, &format!("spec.ephemeralContainers[0].{REFUSAL}"));

    let mut on_host = pod("on-host");
    on_host["spec"]["hostNetwork"] = true.into();
    on_host["spec"]["securityContext"] = json!({"windowsOptions": {"hostProcess": true}});
    world.post(PODS, &on_host).await.refused_with(422, "hostProcess containers are disallowed");

    let old = format!("{PODS}/old");
    world.patch(&old, "merge", &json!({"metadata": {"labels": {"a": "b"}}})).await.expect(200);
    let image = json!({"spec": {"initContainers": [{"name": "x", "image": "other"}]}});
    world.patch(&old, "strategic-merge", &image).await.refused_with(422, REFUSAL);
}

#[tokio::test]
async fn every_operation_and_subresource_can_be_denied() {
    let world = World::with_pod().await;
    let denial = json!({"allowed": false, "status": {"code": 418}, "warnings": ["tea"]});
    let webhook = Webhook::answering(denial, &["*/*"]).await;
    webhook.register(&world, "validating", "all").await;
    let (at, empty) = (|subresource: &str| format!("{PODS}/p{subresource}"), json!({}));
    let token = "/api/v1/namespaces/default/serviceaccounts/default/token";
    let cases = [
        (world.post(PODS, &pod("q")).await, "CREATE", "Pod"),
        (world.patch(&at("/status"), "merge", &empty).await, "UPDATE", "Pod"),
        (world.delete(&at("")).await, "DELETE", "Pod"),
        (world.post(&at("/binding"), &json!({"target": {"name": "n"}})).await, "CREATE", "Binding"),
        (world.post(&at("/eviction"), &empty).await, "CREATE", "Eviction"),
        (world.post(token, &empty).await, "CREATE", "TokenRequest"),
        (world.post(&at("/exec?command=ls"), &empty).await, "CONNECT", "PodExecOptions"),
        (world.get(&at("/proxy/a")).await, "CONNECT", "PodProxyOptions"),
    ];
    assert_eq!(cases[0].0.warnings(), ["299 - \"tea\""]);
    let seen = webhook.take();
    assert_eq!(seen.len(), cases.len());
    for ((answer, operation, kind), request) in cases.iter().zip(seen) {
        answer.refusal(418);
        assert_eq!(
            (&request["operation"], &request["kind"]["kind"]),
            (&json!(operation), &json!(kind))
        );
    }
    // No webhook sees a review.
    let reviews = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
    world.post(reviews, &empty).await.expect(201);
    // Neither a restart nor the webhook's removal needs its consent.
    let restarted = World::over(world.store.clone()).await;
    restarted.delete(&format!("{API}/validatingwebhookconfigurations/all")).await.expect(200);
}

#[tokio::test]
async fn a_webhook_changes_a_scale() {
    let world = World::new().await;
    let path = "/api/v1/namespaces/default/replicationcontrollers";
    let controller = json!({"metadata": {"name": "r"},
        "spec": {"template": {"metadata": {"labels": {"a": "b"}}, "spec": pod("p")["spec"]}}});
    world.post(path, &controller).await.expect(201);
    let webhook = Webhook::adding("/spec/replicas", json!(3), &["*/scale"]).await;
    webhook.register(&world, "mutating", "cap").await;
    let many = json!({"spec": {"replicas": 50}});
    let scale = world.patch(&format!("{path}/r/scale"), "merge", &many).await.expect(200);
    assert_eq!(scale["spec"]["replicas"], 3);
    assert_eq!(webhook.take()[0]["oldObject"]["kind"], "Scale");
}

#[tokio::test]
async fn an_untrusted_webhook_is_left_to_its_failure_policy() {
    let world = World::new().await;
    let mut webhook = Webhook::answering(json!({"allowed": true}), &["configmaps"]).await;
    webhook.config["clientConfig"]["caBundle"] =
        BASE64.encode(Tls::new().pki.ca.certificate_pem()).into();
    for (name, policy, code) in [("a", "Ignore", 201), ("b", "Fail", 500)] {
        webhook.config["failurePolicy"] = policy.into();
        webhook.register(&world, "validating", name).await;
        world.post(CONFIG_MAPS, &json!({"metadata": {"name": name}})).await.expect(code);
    }
    assert!(webhook.take().is_empty());
}

async fn bind(world: &World, phase: &str, mut policy: Value, mut binding: Value) {
    policy["matchConstraints"] = json!({"resourceRules": rules(&["configmaps"])});
    binding["policyName"] = "p".into();
    for (plural, spec) in [("policies", policy), ("policybindings", binding)] {
        let object = json!({"metadata": {"name": "p"}, "spec": spec});
        world.post(&format!("{API}/{phase}admission{plural}"), &object).await.expect(201);
    }
}

#[tokio::test]
async fn policies_mutate_then_validate_with_parameters() {
    let world = World::new().await;
    world.config_map("limits", json!({"most": "2"})).await;
    let mutating = json!({"reinvocationPolicy": "Never", "mutations": [{
        "patchType": "ApplyConfiguration",
        "applyConfiguration": {"expression": "Object{data: {'by': request.userInfo.username}}"}}]});
    bind(&world, "mutating", mutating, json!({})).await;
    let validating = json!({"paramKind": {"apiVersion": "v1", "kind": "ConfigMap"},
        "variables": [{"name": "size", "expression": "size(object.data)"}],
        "validations": [{"expression": "authorizer.requestResource.check('get').allowed()"},
            {"expression": "variables.size <= int(params.metadata.labels.most)",
             "messageExpression": "string(variables.size) + ' in ' + request.namespace"}]});
    let binding = json!({"validationActions": ["Deny"],
        "paramRef": {"name": "limits", "parameterNotFoundAction": "Deny"}});
    bind(&world, "validating", validating, binding).await;
    let small = world.config_map("small", json!({})).await;
    assert_eq!(small["data"], json!({"key": "value", "by": "admin"}));
    let large = json!({"metadata": {"name": "large"}, "data": {"a": "", "b": ""}});
    let (_, message) = world.post(CONFIG_MAPS, &large).await.refusal(422);
    assert!(message.ends_with("with binding 'p' denied request: 3 in default"), "{message}");
    let broken = json!({"spec": {"validations": [{"expression": "1"}]}});
    let answer =
        world.patch(&format!("{API}/validatingadmissionpolicies/p"), "merge", &broken).await;
    assert!(answer.refusal(422).1.ends_with("must evaluate to bool but got int"));
}

#[tokio::test]
async fn a_create_that_fails_among_others_is_not_charged() {
    let world = World::new().await;
    let quotas = "/api/v1/namespaces/default/resourcequotas";
    world.post(quotas, &json!({"metadata": {"name": "q"}})).await.expect(201);
    let status = json!({"status": {"hard": {"configmaps": "11"}, "used": {"configmaps": "0"}}});
    world.patch(&format!("{quotas}/q/status"), "merge", &status).await.expect(200);
    let objects: Vec<Value> =
        (0..20).map(|number| json!({"metadata": {"name": format!("c{}", number / 2)}})).collect();
    let creates = objects.iter().map(|object| world.post(CONFIG_MAPS, object));
    let answers = futures::future::join_all(creates).await;
    let count = |code: u16| answers.iter().filter(|answer| answer.code == code).count();
    assert_eq!([201, 409].map(count), [10, 10]);
    let quota = world.get(&format!("{quotas}/q")).await.expect(200);
    assert_eq!(quota["status"]["used"]["configmaps"], "10");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_create_is_refused_if_its_namespace_was_deleted_during_a_webhook() {
    const MAPS: &str = "/api/v1/namespaces/team/configmaps";
    let world = Arc::new(World::new().await);
    let named = json!({"metadata": {"name": "team"}});
    world.post("/api/v1/namespaces", &named).await.expect(201);
    let server = world.clone();
    let delete = move |_: &Value| {
        let deleted = async {
            server.delete("/api/v1/namespaces/team").await.expect(200);
            server.get(MAPS).await.expect(200);
        };
        tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(deleted));
    };
    let webhook = Webhook::answering_after(delete, json!({"allowed": true}), &["configmaps"]).await;
    webhook.register(&world, "validating", "a").await;
    world.post(MAPS, &named).await.refused_with(403, "being terminated");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_may_write_the_object_under_review() {
    const PATH: &str = "/api/v1/namespaces/default/configmaps/a";
    let world = Arc::new(World::new().await);
    world.config_map("a", json!({})).await;
    let server = world.clone();
    let write = move |request: &Value| {
        if request["object"]["data"]["webhook"].is_null() {
            let patch = json!({"data": {"webhook": "1"}});
            let patched = server.patch(PATH, "merge", &patch);
            let runtime = tokio::runtime::Handle::current();
            tokio::task::block_in_place(|| runtime.block_on(patched)).expect(200);
        }
    };
    let webhook = Webhook::answering_after(write, json!({"allowed": true}), &["configmaps"]).await;
    webhook.register(&world, "validating", "a").await;
    let patched = world.patch(PATH, "merge", &json!({"data": {"client": "1"}})).await.expect(200);
    assert_eq!(patched["data"], json!({"client": "1", "key": "value", "webhook": "1"}));
}

#[tokio::test]
async fn two_servers_share_one_quota() {
    let one = World::new().await;
    let other = World::over(one.store.clone()).await;
    let quotas = "/api/v1/namespaces/default/resourcequotas";
    one.post(quotas, &json!({"metadata": {"name": "q"}})).await.expect(201);
    let status = json!({"status": {"hard": {"configmaps": "6"}, "used": {"configmaps": "0"}}});
    one.patch(&format!("{quotas}/q/status"), "merge", &status).await.expect(200);
    one.config_map("a", json!({})).await;
    one.post(CONFIG_MAPS, &json!({"metadata": {"name": "a"}})).await.refusal(409);
    let (object, dry_run) =
        (json!({"metadata": {"generateName": "c-"}}), format!("{CONFIG_MAPS}?dryRun=All"));
    one.post(&dry_run, &object).await.expect(201);
    let creates =
        [&one, &other].repeat(10).into_iter().map(|world| world.post(CONFIG_MAPS, &object));
    let answers = futures::future::join_all(creates).await;
    assert_eq!(answers.iter().filter(|answer| answer.code == 201).count(), 5);
    assert!(one.post(&dry_run, &object).await.refusal(403).1.contains("used: configmaps=6"));
}

#[tokio::test]
async fn a_response_past_a_limit_fails_the_call() {
    let padded = |padding: Value| json!({"allowed": true, "padding": padding});
    let maps = ["configmaps"];
    for (webhook, words) in [
        (Webhook::answering(padded("x".repeat(17 << 20).into()), &maps).await, "has more than 167"),
        (Webhook::answering(padded(vec![0; 500_000].into()), &maps).await, "than 500000 values"),
        (Webhook::adding("/data", vec![0; 250_000].into(), &maps).await, "than 250000 values"),
    ] {
        let world = World::new().await;
        webhook.register(&world, "mutating", "a").await;
        world.post(CONFIG_MAPS, &json!({"metadata": {"name": "a"}})).await.refused_with(500, words);
    }
}
