//! Undos that go back to a time.

use std::collections::BTreeMap;

use http::Method;
use http::header::{CONTENT_TYPE, USER_AGENT};
use jiff::Timestamp;
use objects::Identity;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::{PREFIX, map};
use crate::harness::{CONFIG_MAPS, World, admin, version};

const SECRETS: &str = "/api/v1/namespaces/default/secrets";
const SERVICES: &str = "/api/v1/namespaces/default/services";
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";
const COLLECTIONS: [&str; 4] = [CONFIG_MAPS, SECRETS, SERVICES, DEPLOYMENTS];

/// A request for the present state.
pub(super) fn mark() -> Value {
    json!({"to": {"time": Timestamp::now().to_string()}})
}

/// A server whose history has begun.
async fn world() -> World {
    let world = World::recording().await;
    world.post(CONFIG_MAPS, &map("a", "1")).await.expect(201);
    world
}

/// The objects by UID, without the fields that count writes.
async fn declared(world: &World) -> BTreeMap<String, Value> {
    let mut state = BTreeMap::new();
    for collection in COLLECTIONS {
        let list = world.get(&format!("{collection}?labelSelector=random")).await.expect(200);
        for mut object in list["items"].as_array().expect("items").clone() {
            for field in ["resourceVersion", "generation", "managedFields"] {
                object["metadata"][field].take();
            }
            state.insert(object["metadata"]["uid"].to_string(), object);
        }
    }
    state
}

/// One command, which may well fail.
async fn command(world: &World, dice: &mut StdRng) {
    let collection = COLLECTIONS[dice.random_range(0..COLLECTIONS.len())];
    let name = format!("o{}", dice.random_range(0..2));
    let number = dice.random_range(1..4);
    let key = format!("k{}", dice.random_range(0..3));
    let labels = json!({"app": if dice.random_ratio(1, 4) { "other" } else { "usual" }});
    let mut object = match collection {
        SERVICES => json!({"spec": {"selector": labels, "ports": [{"port": number}]}}),
        DEPLOYMENTS => {
            let pod = json!({"containers": [{"name": key, "image": format!("i{number}")}]});
            let template = json!({"metadata": {"labels": labels}, "spec": pod});
            json!({"spec": {"replicas": number, "selector": {"matchLabels": labels}, "template": template}})
        }
        _ => json!({"data": {&key: format!("AAA{number}")}, "immutable": dice.random_ratio(1, 4)}),
    };
    object["metadata"] = json!({"name": name, "labels": {"random": "", &key: "set"}});
    let path = format!("{collection}/{name}");
    match dice.random_range(0..12) {
        0..4 => world.post(collection, &object).await,
        4..6 => world.put(&path, &object).await,
        6..9 => world.patch(&path, "merge", &object).await,
        9 => world.delete(&path).await,
        10 => {
            world.delete(&path).await;
            world.post(collection, &object).await
        }
        _ => world.delete(&format!("{collection}?labelSelector=random")).await,
    };
}

/// Later rounds go back across the undos of earlier ones.
async fn travel(seed: u64) {
    let world = world().await;
    let mut dice = StdRng::seed_from_u64(seed);
    let mut moments = Vec::new();
    for _ in 0..3 {
        for _ in 0..25 {
            moments.push((mark(), declared(&world).await));
            command(&world, &mut dice).await;
        }
        let before = declared(&world).await;
        let (request, expected) = &moments[dice.random_range(0..moments.len())];
        let plan = world.undo(request.clone(), false).await.expect(200);
        assert_eq!(&declared(&world).await, expected, "seed {seed}: {plan}");
        let repeated = world.undo(request.clone(), false).await.expect(200);
        assert!(repeated["id"].is_null(), "seed {seed}: {repeated}");
        if *expected != before {
            let back = world.undo(json!({"change": plan["id"]}), false).await.expect(200);
            assert_eq!(declared(&world).await, before, "seed {seed}: {back}");
        }
    }
}

#[tokio::test]
async fn a_time_gives_the_state_that_was_listed_then_and_its_undo_the_one_before() {
    let first: u64 = std::env::var("PROPTEST_RNG_SEED")
        .map_or_else(|_| rand::random(), |it| it.parse().expect("a seed"));
    futures::future::join_all((0..3).map(|offset| travel(first.wrapping_add(offset)))).await;
}

#[tokio::test]
async fn a_change_after_the_plan_is_a_conflict() {
    let world = world().await;
    let mut request = mark();
    world.put(&format!("{CONFIG_MAPS}/a"), &map("a", "2")).await.expect(200);
    let plan =
        world.post(&format!("{PREFIX}/namespaces/default/undos"), &request).await.expect(200);
    world.post(CONFIG_MAPS, &map("late", "1")).await.expect(201);
    request["to"]["revision"] = plan["moment"]["revision"].clone();
    let outcome = world.undo(request.clone(), false).await.expect(200);
    assert!(
        outcome["id"].is_null() && outcome.to_string().contains("since the plan was shown"),
        "{outcome}"
    );

    request["object"] = "cm/a".into();
    world.undo(request, false).await.expect(200);
    assert_eq!(world.get(&format!("{CONFIG_MAPS}/a")).await.json()["data"]["key"], "1");
    world.get(&format!("{CONFIG_MAPS}/late")).await.expect(200);
}

#[tokio::test]
async fn times_and_objects_beyond_the_history_are_refused() {
    let world = world().await;
    world
        .undo(json!({"to": {"secondsAgo": 7200}}), true)
        .await
        .refused_with(400, "the earliest state");
    world.undo(json!({"to": {"secondsAgo": -60}}), true).await.refused_with(400, "in the future");
    let mut request = mark();
    world
        .post(&format!("{PREFIX}/namespaces/typo/undos"), &request)
        .await
        .refused_with(404, "does not exist");
    request["object"] = "cm/typo".into();
    world.undo(request, true).await.refused_with(404, "does not exist");
}

#[tokio::test]
async fn a_deletion_that_had_begun_counts_as_done() {
    let world = world().await;
    let path = format!("{CONFIG_MAPS}/a");
    let hold = |finalizers: Value| json!({"metadata": {"finalizers": finalizers}});
    world.patch(&path, "merge", &hold(json!(["example.com/hold"]))).await.expect(200);
    world.delete(&path).await.expect(200);
    let request = mark();
    world.patch(&path, "merge", &hold(Value::Null)).await.expect(200);
    let plan = world.undo(request, false).await.expect(200);
    assert!(plan["warnings"].to_string().contains("ConfigMap default/a had begun"), "{plan}");
    world.get(&path).await.refusal(404);
}

#[tokio::test]
async fn a_claim_that_was_terminating_and_has_lost_its_volume_is_a_loss() {
    let world = world().await;
    let claims = "/api/v1/namespaces/default/persistentvolumeclaims";
    let path = format!("{claims}/data");
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "volumeName": "disk"});
    world.post(claims, &json!({"metadata": {"name": "data"}, "spec": spec})).await.expect(201);
    world.delete(&path).await.expect(200);
    let request = mark();
    world.patch(&path, "merge", &json!({"metadata": {"finalizers": null}})).await.expect(200);
    let plan = world.undo(request, false).await.expect(200);
    assert!(plan["steps"][0]["loss"].to_string().contains("lost its volume"), "{plan}");
}

#[tokio::test]
async fn an_unreadable_object_stops_the_undo_without_being_named() {
    let mut world = world().await;
    for (resource, verb) in [("undos", "create"), ("configmaps", "get"), ("configmaps", "update")] {
        super::rights::grant(&mut world, resource, verb).await;
    }
    let request = mark();
    world.put(&format!("{CONFIG_MAPS}/a"), &map("a", "2")).await.expect(200);
    assert!(world.undo(request.clone(), false).await.expect(200)["id"].is_i64());
    world.identify(admin());
    world.post(SECRETS, &map("hidden", "AAAA")).await.expect(201);
    world.identify(Some(Identity::new("jane", &["system:authenticated"])));
    let (_, message) = world.undo(request, true).await.refusal(403);
    assert!(message.contains("secrets") && !message.contains("hidden"), "{message}");
}

#[tokio::test]
async fn the_cluster_goes_back_without_its_nodes_and_join_tokens() {
    let world = world().await;
    let tokens = "/api/v1/namespaces/kube-system/secrets";
    let token = format!("{tokens}/bootstrap-token-abcdef");
    world.post(tokens, &map("bootstrap-token-abcdef", "AAAA")).await.expect(201);
    let mut request = mark();
    world.delete(&token).await.expect(200);
    world.post("/api/v1/nodes", &json!({"metadata": {"name": "joined"}})).await.expect(201);
    world.post(tokens, &map("new", "AAAA")).await.expect(201);
    request["options"] = json!({"perform": true});
    world.post(&format!("{PREFIX}/undos"), &request).await.expect(200);
    world.get(&format!("{tokens}/new")).await.refusal(404);
    world.get(&token).await.refusal(404);
    world.get("/api/v1/nodes/joined").await.expect(200);
}

#[tokio::test]
async fn a_key_that_the_cluster_has_made_goes_back_only_by_its_name() {
    let world = world().await;
    let secrets = "/api/v1/namespaces/kube-system/secrets";
    for (name, manager) in [("key", "coracle"), ("password", "kubectl")] {
        world
            .post(&format!("{secrets}?fieldManager={manager}"), &map(name, "AAAA"))
            .await
            .expect(201);
    }
    let time = mark();
    world.delete(secrets).await.expect(200);
    let undos = format!("{PREFIX}/namespaces/kube-system/undos");
    let by_name = |name: &str| json!({"object": format!("secret/{name}")});
    for (mut request, code) in [(by_name("password"), 404), (time, 404), (by_name("key"), 200)] {
        request["options"] = json!({"perform": true, "force": true});
        while world.post(&undos, &request).await.expect(200)["waitsFor"].is_string() {
            tokio::task::yield_now().await;
        }
        world.get(&format!("{secrets}/password")).await.expect(200);
        world.get(&format!("{secrets}/key")).await.expect(code);
    }
}

#[tokio::test]
async fn a_renamed_service_gets_its_node_port_back() {
    let world = world().await;
    let spec = json!({"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]});
    let service = |name: &str| json!({"metadata": {"name": name}, "spec": spec});
    let former = world.post(SERVICES, &service("old")).await.expect(201);
    let request = mark();
    world.delete(&format!("{SERVICES}/old")).await.expect(200);
    world.post(SERVICES, &service("new")).await.expect(201);
    world.undo(request, false).await.expect(200);
    assert_eq!(world.get(&format!("{SERVICES}/old")).await.expect(200)["spec"], former["spec"]);
}

#[tokio::test]
async fn a_busy_operator_does_not_stop_the_undo() {
    let world = world().await;
    // It writes through a second server.
    let mut operator = World::start(world.store.clone(), super::record).await.expect("a server");
    operator
        .identify(Some(Identity::new("system:serviceaccount:db:operator", &["system:masters"])));
    for name in ["beat", "dropped"] {
        operator.post(CONFIG_MAPS, &map(name, "0")).await.expect(201);
    }
    let beat = format!("{CONFIG_MAPS}/beat");
    let mut request = mark();
    operator.put(&beat, &map("beat", "1")).await.expect(200);
    world.put(&format!("{CONFIG_MAPS}/a"), &map("a", "2")).await.expect(200);
    let plan =
        world.post(&format!("{PREFIX}/namespaces/default/undos"), &request).await.expect(200);
    request["to"]["revision"] = plan["moment"]["revision"].clone();
    operator.post(CONFIG_MAPS, &map("late", "1")).await.expect(201);
    operator.delete(&format!("{CONFIG_MAPS}/dropped")).await.expect(200);
    let beats = async {
        for count in 2..u64::MAX {
            operator.put(&beat, &map("beat", &count.to_string())).await;
            tokio::time::sleep(std::time::Duration::from_millis(2)).await;
        }
    };
    let outcome = tokio::select! {
        outcome = world.undo(request, false) => outcome.expect(200),
        () = beats => unreachable!(),
    };
    let steps = outcome["steps"].as_array().expect("steps");
    assert!(steps.iter().all(|it| it["done"] == (it["name"] != "late")), "{outcome}");
    assert!(outcome["warnings"].to_string().contains("default/late"), "{outcome}");
    for name in ["late", "dropped"] {
        world.get(&format!("{CONFIG_MAPS}/{name}")).await.expect(200);
    }
}

/// Sets the limit of Secrets, and their count as the controller would.
async fn set_quota(world: &World, hard: &str, used: &str) {
    let quotas = "/api/v1/namespaces/default/resourcequotas";
    let hard = json!({"secrets": hard});
    let status = json!({"hard": hard, "used": {"secrets": used}});
    let quota = json!({"metadata": {"name": "q"}, "spec": {"hard": hard}, "status": status});
    world.post(quotas, &quota).await;
    for path in ["q", "q/status"] {
        world.patch(&format!("{quotas}/{path}"), "merge", &quota).await.expect(200);
    }
}

#[tokio::test]
async fn an_object_waits_for_the_room_that_the_plan_makes_in_a_quota() {
    let world = world().await;
    world.post(SECRETS, &map("old", "AAAA")).await.expect(201);
    set_quota(&world, "1", "0").await;
    let mut request = mark();
    world.delete(&format!("{SECRETS}/old")).await.expect(200);
    world.post(SECRETS, &map("new", "AAAA")).await.expect(201);
    set_quota(&world, "0", "1").await;
    let alone = world.undo(json!({"object": "secret/old", "only": true}), false).await.expect(200);
    assert!(alone.to_string().contains("exceeded quota"), "{alone}");

    request["options"] = json!({"perform": true});
    let early =
        world.post(&format!("{PREFIX}/namespaces/default/undos"), &request).await.expect(200);
    assert_eq!(early["waitsFor"], "room for Secret default/old in its ResourceQuota", "{early}");
    set_quota(&world, "1", "0").await;
    world.undo(request, false).await.expect(200);
    world.get(&format!("{SECRETS}/old")).await.expect(200);
}

#[tokio::test]
async fn an_object_is_not_replaced_by_one_that_a_quota_would_refuse() {
    let world = world().await;
    world.post(SECRETS, &map("s", "AAAA")).await.expect(201);
    let mut request = mark();
    world.delete(&format!("{SECRETS}/s")).await.expect(200);
    let successor = world.post(SECRETS, &map("s", "BBBB")).await.expect(201);
    set_quota(&world, "0", "1").await;
    request["object"] = "secret/s".into();
    world.undo(request, true).await.expect(200);
    assert_eq!(world.get(&format!("{SECRETS}/s")).await.expect(200), successor);
}

#[tokio::test]
async fn revoked_tokens_unfinished_releases_and_erased_states_need_force() {
    let world = world().await;
    let account = json!({"kubernetes.io/service-account.name": "ci"});
    let token = json!({"metadata": {"name": "token", "annotations": account}, "type": "kubernetes.io/service-account-token"});
    let release = |status: &str| json!({"metadata": {"name": "v1", "labels": {"owner": "helm", "status": status}}});
    world.post(SECRETS, &token).await.expect(201);
    world.post(SECRETS, &release("pending-install")).await.expect(201);
    let request = mark();
    world.put(&format!("{CONFIG_MAPS}/a"), &map("a", "2")).await.expect(200);
    world.delete(&format!("{PREFIX}/namespaces/default/changes")).await.expect(200);
    world.delete(&format!("{SECRETS}/token")).await.expect(200);
    world.put(&format!("{SECRETS}/v1"), &release("deployed")).await.expect(200);
    let plan = world.undo(request.clone(), false).await.expect(200);
    for words in ["revoked a token", "Helm command was under way", "no longer has its state"] {
        assert!(plan["id"].is_null() && plan.to_string().contains(words), "{words}: {plan}");
    }
    world.undo(request, true).await.expect(200);
    world.get(&format!("{SECRETS}/token")).await.expect(200);
}

#[tokio::test]
async fn a_replaced_workload_goes_before_it_can_adopt_what_returns() {
    let world = world().await;
    let labels = json!({"app": "web"});
    let pod = json!({"containers": [{"name": "web", "image": "web"}]});
    let template = json!({"metadata": {"labels": labels}, "spec": pod});
    let web = json!({"metadata": {"name": "web"}, "spec": {"selector": {"matchLabels": labels}, "template": template}});
    world.post(DEPLOYMENTS, &web).await.expect(201);
    let request = mark();
    world.delete(&format!("{CONFIG_MAPS}/a")).await.expect(200);
    world.delete(&format!("{DEPLOYMENTS}/web")).await.expect(200);
    let since = version(&world.post(DEPLOYMENTS, &web).await.expect(201));
    let mut events =
        world.watch(&format!("{DEPLOYMENTS}?watch=true&resourceVersion={since}")).await;
    world.undo(request, false).await.expect(200);
    let deletion = events.next().await.expect("an event");
    let returned = world.get(&format!("{CONFIG_MAPS}/a")).await.expect(200);
    assert!(version(&deletion["object"]) < version(&returned), "{deletion}");
}

#[tokio::test]
async fn an_object_elsewhere_goes_back_only_if_the_installer_of_its_release_has_written_it() {
    let mut world = world().await;
    let elsewhere = [
        "/api/v1/namespaces/kube-public/configmaps",
        "/apis/rbac.authorization.k8s.io/v1/clusterroles",
    ];
    let marks =
        json!({"meta.helm.sh/release-namespace": "default", "meta.helm.sh/release-name": "shop"});
    let marked = |name: &str| json!({"metadata": {"name": name, "annotations": marks}});
    let labels = json!({"owner": "helm", "name": "shop", "status": "deployed"});
    let release = json!({"metadata": {"name": "sh.helm.release.v1.shop.v1", "labels": labels}, "type": "helm.sh/release.v1"});
    let request = mark();
    world.post(SECRETS, &release).await.expect(201);
    for place in elsewhere {
        world.post(place, &marked("installed")).await.expect(201);
    }
    world.identify(Some(Identity::new("neighbour", &["system:masters"])));
    for place in elsewhere {
        world.post(place, &marked("copied")).await.expect(201);
    }
    world.identify(admin());
    let outcome = world.undo(request, false).await.expect(200);
    assert!(outcome["warnings"].to_string().contains("kube-public/copied"), "{outcome}");
    for place in elsewhere {
        world.get(&format!("{place}/installed")).await.refusal(404);
        world.get(&format!("{place}/copied")).await.expect(200);
    }
}

#[tokio::test]
async fn an_account_that_was_made_anew_counts_as_revoked_unless_a_program_did_it() {
    const PROGRAM: &str = "system:serviceaccount:rbac:manager";
    let mut world = world().await;
    let accounts = "/api/v1/namespaces/default/serviceaccounts";
    for (name, user, is_by_name, conflict) in [
        ("a", PROGRAM, false, None),
        ("b", PROGRAM, true, None),
        ("c", "jane", false, Some("`coracle undo serviceaccounts/c -n default --to 2")),
        ("d", "jane", true, Some("jane has created it anew")),
    ] {
        world.identify(Some(Identity::new(user, &["system:masters"])));
        let account = json!({"metadata": {"name": name}});
        let path = format!("{accounts}/{name}");
        let object = format!("serviceaccounts/{name}");
        let former = world.post(accounts, &account).await.expect(201);
        let mut back = mark();
        world.delete(&path).await.expect(200);
        world.post(accounts, &account).await.expect(201);
        world.identify(admin());
        let request = if is_by_name { json!({"object": object}) } else { back.clone() };
        let plan = world.undo(request, false).await.expect(200);
        if let Some(words) = conflict {
            assert!(plan["id"].is_null() && plan.to_string().contains(words), "{plan}");
            back["object"] = object.into();
            world.undo(back, false).await.expect(200);
        }
        let present = world.get(&path).await.expect(200);
        assert_eq!(present["metadata"]["uid"], former["metadata"]["uid"], "{plan}");
    }
}

#[tokio::test]
async fn only_a_scope_with_a_claim_gets_the_warning_about_files() {
    let world = world().await;
    let warns = async |request: &Value| {
        let plan = world.post(&format!("{PREFIX}/namespaces/default/undos"), request).await;
        plan.expect(200)["warnings"].to_string().contains("inside a volume")
    };
    assert!(!warns(&mark()).await);
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let claim = json!({"metadata": {"name": "data"}, "spec": spec});
    world.post("/api/v1/namespaces/default/persistentvolumeclaims", &claim).await.expect(201);
    let mut request = mark();
    world.put(&format!("{CONFIG_MAPS}/a"), &map("a", "2")).await.expect(200);
    assert!(warns(&request).await);
    request["object"] = "cm/a".into();
    assert!(!warns(&request).await);
}

#[tokio::test]
async fn a_slow_finalizer_of_a_replaced_workload_removes_nothing_unnoticed() {
    let world = world().await;
    let labels = json!({"app": "web"});
    let pod = json!({"containers": [{"name": "web", "image": "web"}]});
    let template = json!({"metadata": {"labels": labels}, "spec": pod});
    let mut web = json!({"metadata": {"name": "web"}, "spec": {"selector": {"matchLabels": labels}, "template": template}});
    let path = format!("{DEPLOYMENTS}/web");
    let dependent = format!("{CONFIG_MAPS}/a");
    world.post(DEPLOYMENTS, &web).await.expect(201);
    let request = mark();
    world.delete(&dependent).await.expect(200);
    world.delete(&path).await.expect(200);
    web["metadata"]["finalizers"] = json!(["example.com/slow"]);
    world.post(DEPLOYMENTS, &web).await.expect(201);
    let finalizer = async {
        super::undo::until(&world, &dependent, 200).await;
        world.delete(&dependent).await.expect(200);
        world.patch(&path, "merge", &json!({"metadata": {"finalizers": null}})).await.expect(200);
    };
    let (outcome, ()) = tokio::join!(world.undo(request, false), finalizer);
    let outcome = outcome.expect(200).to_string();
    let is_back = world.get(&dependent).await.code == 200;
    assert!(is_back || outcome.contains("still being deleted"), "{outcome}");
}

#[tokio::test]
async fn only_a_programs_write_during_the_undo_is_overridden() {
    for (client, expected) in [("operator/1", "1"), ("kubectl/1", "3")] {
        let world = world().await;
        let path = format!("{CONFIG_MAPS}/busy");
        let write = async |client: &str, value: &str| {
            let headers = [(USER_AGENT, client), (CONTENT_TYPE, "application/json")];
            world
                .ask(Method::PUT, &path, &headers, map("busy", value).to_string())
                .await
                .expect(200);
        };
        let labels = json!({"app": "web"});
        let pod = json!({"containers": [{"name": "web", "image": "web"}]});
        let template = json!({"metadata": {"labels": labels}, "spec": pod});
        let mut web = json!({"metadata": {"name": "web"}, "spec": {"selector": {"matchLabels": labels}, "template": template}});
        world.post(DEPLOYMENTS, &web).await.expect(201);
        world.post(CONFIG_MAPS, &map("busy", "1")).await.expect(201);
        let request = mark();
        write("operator/1", "2").await;
        world.delete(&format!("{CONFIG_MAPS}/a")).await.expect(200);
        world.delete(&format!("{DEPLOYMENTS}/web")).await.expect(200);
        // The successor's finalizer holds the undo between its plan and its writes of ConfigMaps.
        web["metadata"]["finalizers"] = json!(["example.com/hold"]);
        let since = version(&world.post(DEPLOYMENTS, &web).await.expect(201));
        let mut events =
            world.watch(&format!("{DEPLOYMENTS}?watch=true&resourceVersion={since}")).await;
        let meanwhile = async {
            events.next().await.expect("the deletion");
            write(client, "3").await;
            let release = json!({"metadata": {"finalizers": null}});
            world.patch(&format!("{DEPLOYMENTS}/web"), "merge", &release).await.expect(200);
        };
        let (answer, ()) = tokio::join!(world.undo(request, false), meanwhile);
        let plan = answer.expect(200).to_string();
        assert_eq!(world.get(&path).await.json()["data"]["key"], expected, "{plan}");
        assert_eq!(plan.contains("has been modified"), expected == "3", "{plan}");
    }
}

#[tokio::test]
async fn a_write_after_the_plan_is_judged_by_its_program() {
    const ACCOUNT: &str = "system:serviceaccount:ci:deploy";
    for (user, before, after, expected) in [
        (ACCOUNT, "kubectl/1", "kubectl/1", "3"),
        (ACCOUNT, "kubectl/1", "main/0", "1"),
        ("certified", "main/0", "main/0", "1"),
        ("certified", "kubectl/1", "main/0", "3"),
    ] {
        let mut world = world().await;
        world.identify(Some(Identity::new(user, &["system:masters"])));
        let path = format!("{CONFIG_MAPS}/a");
        let write = async |client: &str, value: &str| {
            let headers = [(USER_AGENT, client), (CONTENT_TYPE, "application/json")];
            world.ask(Method::PUT, &path, &headers, map("a", value).to_string()).await.expect(200)
        };
        let mut request = mark();
        request["to"]["revision"] = version(&write(before, "2").await).into();
        write(after, "3").await;
        let plan = world.undo(request, false).await.expect(200);
        assert_eq!(world.get(&path).await.json()["data"]["key"], expected, "{plan}");
        assert_eq!(plan["steps"][0]["conflict"].is_string(), expected == "3", "{plan}");
    }
}

#[tokio::test]
async fn a_releases_cluster_wide_object_returns_for_a_user_who_may_write_it() {
    let mut world = world().await;
    super::rights::grant(&mut world, "undos", "create").await;
    world.identify(admin());
    let roles = "/apis/rbac.authorization.k8s.io/v1/clusterroles";
    for home in ["default", "other"] {
        let marks =
            json!({"meta.helm.sh/release-namespace": home, "meta.helm.sh/release-name": "shop"});
        let metadata = json!({"name": home, "annotations": marks, "labels": {"app": "shop"}});
        world.post(roles, &json!({"metadata": metadata})).await.expect(201);
    }
    let request = mark();
    world.delete(&format!("{roles}?labelSelector=app")).await.expect(200);
    for (user, code) in
        [(Some(Identity::new("jane", &["system:authenticated"])), 404), (admin(), 200)]
    {
        world.identify(user);
        let plan = world.undo(request.clone(), false).await.expect(200);
        assert_eq!(plan["steps"][0]["loss"].is_string(), code == 404, "{plan}");
        assert_eq!(plan.to_string().contains("clusterrole"), code == 200, "{plan}");
        world.identify(admin());
        assert_eq!(world.get(&format!("{roles}/default")).await.code, code);
    }
    world.get(&format!("{roles}/other")).await.refusal(404);
}

#[tokio::test]
async fn a_plan_is_bounded_by_the_memory_of_its_parsed_objects() {
    let world = World::configured(|config| {
        super::record(config);
        config.memory_limit = Some(8 << 20);
    })
    .await;
    // Together they have a quarter of a megabyte of JSON, and the server has one megabyte for plans.
    let data: Value = (0..1000).map(|number| (number.to_string(), "")).collect();
    let mut objects = Vec::new();
    for number in 0..12 {
        let object = json!({"metadata": {"name": format!("m{number}")}, "data": data});
        objects.push(world.post(CONFIG_MAPS, &object).await.expect(201));
    }
    let request = mark();
    world.delete(CONFIG_MAPS).await.expect(200);
    for request in [request, json!({"object": "cm/m0"})] {
        world.undo(request, true).await.refused_with(413, "more memory");
    }
    let restore = json!({"objects": objects});
    world.post(&format!("{PREFIX}/restores"), &restore).await.refused_with(413, "more memory");
    world.undo(json!({"object": "cm/m0", "only": true}), false).await.expect(200);
    world.get(&format!("{CONFIG_MAPS}/m0")).await.expect(200);
}
