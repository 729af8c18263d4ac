//! Stuck deletions, absent webhooks, and pods that keep a wrong value.

use std::sync::Arc;
use std::time::Duration;

use objects::Identity;
use serde_json::{Value, json};
use store::{KeyRange, PutRequest, Store};
use store_contract::RangeRequest;

use super::past::mark;
use super::{PREFIX, map};
use crate::faulty_store::{Disk, FaultyStore};
use crate::harness::{CONFIG_MAPS, TIMEOUT, World, admin, empty_store, names};

const DEFAULT: &str = "/api/v1/namespaces/default";
const APPS: &str = "/apis/apps/v1/namespaces/default";
const CLAIMS: &str = "/api/v1/namespaces/default/persistentvolumeclaims";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
const PODS: &str = "/api/v1/namespaces/default/pods";
const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
const WAIVER: &str = "history.coracle.io/waiver";

fn pod(name: &str) -> Value {
    json!({"metadata": {"name": name}, "spec": {"containers": [{"name": "c", "image": "i"}]}})
}

fn workload(name: &str) -> Value {
    let labels = json!({"app": name});
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": name}]}});
    json!({"metadata": {"name": name}, "spec": {"selector": {"matchLabels": labels}, "template": template}})
}

fn owned(mut object: Value, owner: &Value) -> Value {
    let metadata = &owner["metadata"];
    object["metadata"]["ownerReferences"] = json!([{"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": metadata["name"], "uid": metadata["uid"], "controller": true}]);
    object
}

async fn world_for_pods() -> World {
    let world = World::recording().await;
    let account = json!({"metadata": {"name": "default"}});
    world.post(&format!("{DEFAULT}/serviceaccounts"), &account).await.expect(201);
    world
}

async fn until(holds: impl AsyncFn() -> bool) {
    let wait = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, wait).await.expect("the condition");
}

async fn used_claim(world: &World) -> Value {
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let mut user = pod("user");
    user["spec"]["nodeName"] = "node".into();
    user["spec"]["volumes"] =
        json!([{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]);
    world.post(PODS, &user).await.expect(201);
    world.post(CLAIMS, &json!({"metadata": {"name": "data"}, "spec": spec})).await.expect(201)
}

async fn undo_leases(world: &World) -> Vec<String> {
    let mut leases = names(&world.get(LEASES).await.expect(200));
    leases.retain(|name| name.starts_with("coracle-undo-"));
    leases
}

#[tokio::test]
async fn a_creation_waits_while_an_undo_has_reserved_its_name() {
    let world = world_for_pods().await;
    let accounts = format!("{DEFAULT}/serviceaccounts");
    let path = format!("{accounts}/default");
    let former = world.get(&path).await.expect(200);
    world.delete(&path).await.expect(200);
    let change = world.changes("").await[0]["id"].clone();
    // The finalizer makes the undo lose its first round.
    let stand_in = json!({"metadata": {"name": "default", "finalizers": ["example.com/hold"]}});
    world.post(&accounts, &stand_in).await.expect(201);
    let controller = async {
        until(async || !undo_leases(&world).await.is_empty()).await;
        let mut creation = Box::pin(world.post(&accounts, &stand_in));
        let other_names = async {
            for number in 0..10 {
                let account = json!({"metadata": {"name": format!("other-{number}")}});
                world.post(&accounts, &account).await.expect(201);
            }
        };
        tokio::select! {
            biased;
            answer = &mut creation => panic!("the creation has not waited: {}", answer.text),
            () = other_names => {}
        }
        world.patch(&path, "merge", &json!({"metadata": {"finalizers": null}})).await.expect(200);
        creation.await.refusal(409);
    };
    let (plan, ()) = tokio::join!(world.undo(json!({"change": change}), true), controller);
    let present = world.get(&path).await.expect(200);
    assert_eq!(present["metadata"]["uid"], former["metadata"]["uid"], "{}", plan.text);
    assert!(undo_leases(&world).await.is_empty());
}

/// Stores a Lease, whose creation time the API would not accept.
async fn store_old_lease(world: &World, name: &str) {
    let lease = json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "spec": {},
        "metadata": {"namespace": "kube-system", "name": name, "uid": "old", "creationTimestamp": "2000-01-01T00:00:00Z"},
    });
    let key = format!("/registry/leases/kube-system/{name}").into();
    let request = PutRequest { key, value: lease.to_string().into(), ..PutRequest::default() };
    world.store.put(request).await.expect("a write");
}

#[tokio::test]
async fn a_creation_removes_only_the_leases_of_expired_reservations() {
    let world = World::recording().await;
    let [expired, fresh] = ["0", "1"].map(|digit| format!("coracle-undo-{}", digit.repeat(32)));
    let foreign = "coracle-undo-operator";
    world.post(LEASES, &json!({"metadata": {"name": fresh}})).await.expect(201);
    store_old_lease(&world, &expired).await;
    store_old_lease(&world, foreign).await;
    until(async || undo_leases(&world).await.len() == 3).await;
    world.post(CONFIG_MAPS, &map("a", "1")).await.expect(201);
    assert_eq!(undo_leases(&world).await, [fresh.as_str(), foreign]);
}

#[tokio::test]
async fn a_restore_excuses_only_a_workload_that_was_not_ready_in_the_backup() {
    let world = world_for_pods().await;
    world.post("/api/v1/nodes", &json!({"metadata": {"name": "node"}})).await.expect(201);
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let claim = json!({"metadata": {"name": "data"}, "spec": spec});
    let claim = world.post(CLAIMS, &claim).await.expect(201);
    let mut user = workload("db");
    user["spec"]["template"]["spec"]["volumes"] =
        json!([{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]);
    let down = world.post(&format!("{APPS}/deployments"), &user).await.expect(201);
    let mut ready = down.clone();
    ready["status"] =
        json!({"observedGeneration": 1, "replicas": 1, "readyReplicas": 1, "updatedReplicas": 1});
    for (objects, is_awaited) in
        [(json!([claim]), true), (json!([claim, ready]), true), (json!([claim, down]), false)]
    {
        let request = json!({"objects": objects});
        let plan = world.post(&format!("{PREFIX}/restores"), &request).await.expect(200);
        assert_eq!(plan["awaited"][0]["name"] == "db", is_awaited, "{plan}");
        let is_excused = plan["warnings"].to_string().contains("not ready in the backup");
        assert_ne!(is_excused, is_awaited, "{plan}");
    }
}

#[tokio::test]
async fn a_restarted_pod_is_awaited_and_gets_a_new_uid_if_its_kubelet_is_silent() {
    let world = world_for_pods().await;
    world.post("/api/v1/nodes", &json!({"metadata": {"name": "node"}})).await.expect(201);
    let mut saved = used_claim(&world).await;
    saved["metadata"]["uid"] = "00000000-0000-4000-8000-000000000001".into();
    saved["spec"]["volumeName"] = "disk".into();
    let spec = json!({"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/disk"}});
    let volume = json!({"metadata": {"name": "disk"}, "spec": spec});
    world.post("/api/v1/persistentvolumes", &volume).await.expect(201);
    let path = format!("{PODS}/user");
    let ready = json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    let former = world.patch(&format!("{path}/status"), "merge", &ready).await.expect(200);
    let restores = format!("{PREFIX}/restores");
    let mut back_in_time = mark();
    let mut request = json!({"objects": [saved], "options": {"force": true}});
    let plan = world.post(&restores, &request).await.expect(200);
    assert_eq!(plan["awaited"][0]["name"], "user", "{plan}");

    request["options"]["perform"] = true.into();
    let plan = world.post(&restores, &request).await.expect(200);
    let present = world.get(&path).await.expect(200);
    assert_ne!(present["metadata"]["uid"], former["metadata"]["uid"], "{plan}");

    request["options"]["perform"] = false.into();
    let repeat = world.post(&restores, &request).await.expect(200);
    assert_eq!(repeat["awaited"][0]["name"], "user", "{repeat}");

    back_in_time["object"] = "pod/user".into();
    let plan = world.undo(back_in_time.clone(), true).await.expect(200);
    assert_eq!(world.get(&path).await.expect(200), present, "{plan}");

    world.delete(&format!("{path}?gracePeriodSeconds=0")).await.expect(200);
    let plan = world.undo(back_in_time, true).await.expect(200);
    let returned = world.get(&path).await.expect(200);
    assert_ne!(returned["metadata"]["uid"], former["metadata"]["uid"], "{plan}");
}

#[tokio::test]
async fn a_claim_in_use_lives_on_with_its_pod() {
    let world = world_for_pods().await;
    let mut claim = used_claim(&world).await;
    let path = format!("{CLAIMS}/data");
    world.delete(&path).await.expect(200);
    world.undo(json!({"object": "pvc/data"}), false).await.expect(200);
    let present = world.get(&path).await.expect(200);
    claim["metadata"]["resourceVersion"] = present["metadata"]["resourceVersion"].clone();
    assert_eq!(present, claim);
    let user = world.get(&format!("{PODS}/user")).await.expect(200);
    assert!(user["metadata"]["deletionTimestamp"].is_null());
}

#[tokio::test]
async fn force_cancels_the_deletion_of_a_stuck_namespace_and_ends_its_sweep() {
    let mut world = World::recording().await;
    let namespace = "/api/v1/namespaces/shop";
    let path = format!("{namespace}/configmaps/a");
    let sweeper = || Some(Identity::controller("namespace-controller"));
    world.post("/api/v1/namespaces", &json!({"metadata": {"name": "shop"}})).await.expect(201);
    let held = json!({"metadata": {"name": "a", "finalizers": ["example.com/cleanup"]}});
    world.post(&format!("{namespace}/configmaps"), &held).await.expect(201);
    let mut job =
        json!({"metadata": {"name": "import"}, "spec": {"template": {"spec": pod("")["spec"]}}});
    job["spec"]["template"]["spec"]["restartPolicy"] = "Never".into();
    let jobs = "/apis/batch/v1/namespaces/shop/jobs";
    let job = world.post(jobs, &job).await.expect(201);
    let account = json!({"metadata": {"name": "default"}});
    world.post(&format!("{namespace}/serviceaccounts"), &account).await.expect(201);
    world.post(&format!("{namespace}/pods"), &owned(pod("import"), &job)).await.expect(201);
    world.delete(namespace).await.expect(200);
    world.identify(sweeper());
    world.delete(&path).await.expect(200);
    world.delete(&format!("{namespace}/pods/import")).await.expect(200);
    world.identify(admin());
    let failure = json!({"status": {"failed": 1}});
    world.patch(&format!("{jobs}/import/status"), "merge", &failure).await.expect(200);

    world.undo(json!({"object": "ns/shop"}), true).await.expect(200);
    assert_eq!(world.get(namespace).await.json()["status"]["phase"], "Active");
    assert_ne!(world.get(&format!("{jobs}/import")).await.expect(200)["status"]["failed"], 1);
    world.identify(sweeper());
    world.delete(&path).await.refusal(409);
    let present = world.get(&path).await.expect(200);
    assert!(present["metadata"]["deletionTimestamp"].is_null());
    assert_eq!(present["metadata"]["finalizers"], held["metadata"]["finalizers"]);
}

#[tokio::test]
async fn a_deletion_in_flight_does_not_commit_after_the_cancellation() {
    const KEY: &str = "/registry/namespaces/shop";
    let disk = Disk::default();
    let store = empty_store().await;
    let faulty = Arc::new(FaultyStore { store: store.clone(), disk: disk.clone() });
    let mut world = World::start(store, |config| config.store = faulty).await.expect("a server");
    let namespace = "/api/v1/namespaces/shop";
    world.post("/api/v1/namespaces", &json!({"metadata": {"name": "shop"}})).await.expect(201);
    world.post(&format!("{namespace}/configmaps"), &map("a", "1")).await.expect(201);
    let request = RangeRequest { range: KeyRange::single(KEY), ..RangeRequest::default() };
    let active = world.store.range(request).await.expect("the namespace");
    let value = active.kvs[0].value.read().expect("its value");
    world.delete(namespace).await.expect(200);

    let cancellation = PutRequest { key: KEY.into(), value, ..PutRequest::default() };
    disk.overtake("/registry/configmaps/shop/a", cancellation);
    world.identify(Some(Identity::controller("namespace-controller")));
    let path = format!("{namespace}/configmaps/a");
    world.delete(&path).await.refusal(409);
    world.get(&path).await.expect(200);
}

#[tokio::test]
async fn a_waiver_lets_only_the_undo_and_the_server_pass_and_ends_by_itself() {
    let mut world = world_for_pods().await;
    let server = world.post(&format!("{APPS}/deployments"), &workload("policy")).await.expect(201);
    let sets = format!("{APPS}/replicasets");
    let own = world.post(&sets, &owned(workload("policy"), &server)).await.expect(201);
    let other = world.post(&sets, &workload("other")).await.expect(201);
    let posing = world.post(&sets, &owned(workload("posing"), &server)).await.expect(201);
    let services = format!("{DEFAULT}/services");
    let service = json!({"metadata": {"name": "policy"}, "spec": {"selector": {"app": "policy"}, "ports": [{"port": 443}]}});
    world.post(&services, &service).await.expect(201);
    let webhook = json!({
        "name": "policy.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
        "clientConfig": {"service": {"namespace": "default", "name": "policy"}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["services", "configmaps", "pods"]}],
    });
    world
        .post(WEBHOOKS, &json!({"metadata": {"name": "policy"}, "webhooks": [webhook]}))
        .await
        .expect(201);
    world.delete(&format!("{services}/policy")).await.expect(200);
    world.undo(json!({"object": "svc/policy"}), false).await.expect(200);
    world.get(&format!("{services}/policy")).await.expect(200);
    world.post(CONFIG_MAPS, &map("a", "1")).await.refusal(500);

    world.identify(Some(Identity::new("system:kube-controller-manager", &["system:masters"])));
    world.post(PODS, &owned(pod("a"), &own)).await.expect(201);
    for set in [&other, &posing] {
        world.post(PODS, &owned(pod("b"), set)).await.refusal(500);
    }
    world.post(CONFIG_MAPS, &map("a", "1")).await.refusal(500);
    let expired = json!({"until": "2000-01-01T00:00:00Z", "user": "admin", "servers": [server["metadata"]["uid"]], "webhooks": ["policy.example.com"]});
    let patch = json!({"metadata": {"annotations": {WAIVER: expired.to_string()}}});
    world.patch(&format!("{WEBHOOKS}/policy"), "merge", &patch).await.expect(200);
    world.post(PODS, &owned(pod("b"), &own)).await.refusal(500);
}

#[tokio::test]
async fn only_the_pod_of_a_wrong_template_is_replaced_and_the_last_response_tells_all() {
    let world = world_for_pods().await;
    let sets = "/apis/apps/v1/namespaces/default/statefulsets";
    let path = format!("{sets}/db");
    let labels = json!({"app": "db"});
    let template = json!({"metadata": {"labels": labels}, "spec": pod("")["spec"]});
    let spec = json!({"selector": {"matchLabels": labels}, "template": template});
    let set =
        world.post(sets, &json!({"metadata": {"name": "db"}, "spec": spec})).await.expect(201);
    let member = |name: &str| owned(pod(name), &set);
    world.post(PODS, &member("db-0")).await.expect(201);
    let typo =
        json!({"spec": {"template": {"spec": {"containers": [{"name": "c", "image": "typo"}]}}}});
    world.patch(&path, "merge", &typo).await.expect(200);
    world.post(PODS, &member("db-1")).await.expect(201);

    let undo = json!({"object": "sts/db", "options": {"perform": true, "batch": 7}});
    let ask =
        async || world.post(&format!("{PREFIX}/namespaces/default/undos"), &undo).await.expect(200);
    let first = ask().await;
    ask().await;
    assert_eq!(names(&world.get(PODS).await.json()), ["db-0", "db-1"]);
    let observed = json!({"status": {"observedGeneration": 3}});
    world.patch(&format!("{path}/status"), "merge", &observed).await.expect(200);
    ask().await;
    world.post(PODS, &member("db-1")).await.expect(201);
    let last = ask().await;
    assert_eq!(names(&world.get(PODS).await.json()), ["db-0", "db-1"]);
    assert!(last["id"].is_i64() && last["id"] == first["id"], "{last}");
    assert_eq!([&last["steps"][0]["task"], &last["steps"][1]["task"]], ["revert", "delete"]);
}

#[tokio::test]
async fn a_namespace_that_waits_for_its_own_operator_needs_no_force() {
    let mut world = World::recording().await;
    let namespace = "/api/v1/namespaces/shop";
    let rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/shop";
    let rule = json!({"apiGroups": [""], "resources": ["configmaps"], "verbs": ["patch"]});
    let binding = json!({
        "metadata": {"name": "a"},
        "roleRef": {"kind": "Role", "name": "a"},
        "subjects": [{"kind": "ServiceAccount", "name": "default"}],
    });
    let held = json!({"metadata": {"name": "a", "finalizers": ["example.com/cleanup"]}});
    let contents = [
        (format!("{rbac}/roles"), json!({"metadata": {"name": "a"}, "rules": [rule]})),
        (format!("{rbac}/rolebindings"), binding),
        (format!("{namespace}/configmaps"), held),
        ("/apis/apps/v1/namespaces/shop/deployments".to_owned(), workload("a")),
    ];
    world.post("/api/v1/namespaces", &json!({"metadata": {"name": "shop"}})).await.expect(201);
    for (path, object) in &contents {
        world.post(path, object).await.expect(201);
    }
    world.delete(namespace).await.expect(200);
    world.identify(Some(Identity::controller("namespace-controller")));
    for (path, _) in &contents {
        world.delete(&format!("{path}/a")).await.expect(200);
    }
    world.identify(admin());

    world.undo(json!({"object": "ns/shop"}), false).await.expect(200);
    for (path, _) in &contents {
        let present = world.get(&format!("{path}/a")).await.expect(200);
        assert!(present["metadata"]["deletionTimestamp"].is_null(), "{path}");
    }
}

#[tokio::test]
async fn a_second_attempt_brings_back_the_pod_that_the_first_has_stopped() {
    interrupt_and_repeat(false).await;
}

#[tokio::test]
async fn a_second_attempt_brings_back_the_pod_of_a_claim_that_was_terminating() {
    interrupt_and_repeat(true).await;
}

async fn interrupt_and_repeat(is_terminating: bool) {
    let world = world_for_pods().await;
    let mut saved = used_claim(&world).await;
    if is_terminating {
        world.delete(&format!("{CLAIMS}/data")).await.expect(200);
    }
    saved["metadata"]["uid"] = "11111111-1111-1111-1111-111111111111".into();
    saved["spec"]["volumeName"] = "disk".into();
    let spec = json!({"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/disk"}});
    let volume = json!({"metadata": {"name": "disk"}, "spec": spec});
    world.post("/api/v1/persistentvolumes", &volume).await.expect(201);
    let restores = format!("{PREFIX}/restores");
    let restore = json!({"objects": [saved], "options": {"perform": true, "force": true}});
    let user = format!("{PODS}/user");
    let accounts = format!("{DEFAULT}/serviceaccounts");
    let former = world.get(&user).await.expect(200);
    let dependent = world.post(CONFIG_MAPS, &owned(map("a", "1"), &former)).await.expect(201);
    // Without its account, the pod cannot be created again.
    let interruption = async {
        until(async || world.get(&user).await.json()["metadata"]["deletionTimestamp"].is_string())
            .await;
        world.delete(&format!("{accounts}/default")).await.expect(200);
        world.delete(&format!("{user}?gracePeriodSeconds=0")).await.expect(200);
    };
    let (first, ()) = tokio::join!(world.post(&restores, &restore), interruption);
    first.expect(200);
    world.get(&user).await.refusal(404);

    world.post(&accounts, &json!({"metadata": {"name": "default"}})).await.expect(201);
    let release = json!({"metadata": {"finalizers": null}});
    world.patch(&format!("{CLAIMS}/data"), "merge", &release).await.expect(200);
    world.post(&restores, &restore).await.expect(200);
    let present = world.get(&user).await.expect(200);
    assert_ne!(present["metadata"]["uid"], former["metadata"]["uid"], "no node has seen it end");

    let mut pending = former.clone();
    pending["spec"]["nodeName"].take();
    let with_pod = json!({"objects": [saved, pending]});
    let plan = world.post(&restores, &with_pod).await.expect(200);
    let steps = plan["steps"].as_array().expect("steps");
    assert!(steps.iter().all(|step| step["task"] == "keep"), "{plan}");

    let collected = format!("{CONFIG_MAPS}/a");
    world.delete(&collected).await.expect(200);
    let with_dependent = json!({"objects": [former, dependent], "options": {"perform": true}});
    let plan = world.post(&restores, &with_dependent).await.expect(200);
    let owners = world.get(&collected).await.expect(200)["metadata"]["ownerReferences"].take();
    assert_eq!(owners[0]["uid"], present["metadata"]["uid"], "{plan}");
}

#[tokio::test]
async fn a_claim_with_the_uid_of_another_leaves_its_parked_volume_alone() {
    let world = World::recording().await;
    let volumes = "/api/v1/persistentvolumes";
    for (name, namespace, uid, policy) in [
        ("own", "default", "11111111-1111-1111-1111-111111111111", "Delete"),
        ("other", "kube-system", "22222222-2222-2222-2222-222222222222", "Retain"),
    ] {
        let volume = json!({
            "metadata": {"name": name, "annotations": {"coracle.io/parked": "true"}},
            "spec": {
                "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/disk"},
                "claimRef": {"namespace": namespace, "name": name, "uid": uid},
            },
        });
        world.post(volumes, &volume).await.expect(201);
        let bound = json!({"status": {"phase": "Bound"}});
        world.patch(&format!("{volumes}/{name}/status"), "merge", &bound).await.expect(200);
        let claim = json!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "metadata": {"namespace": "default", "name": name, "uid": uid},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "volumeName": name},
        });
        let restore = json!({"objects": [claim], "options": {"perform": true}});
        world.post(&format!("{PREFIX}/restores"), &restore).await.expect(200);
        let present = world.get(&format!("{volumes}/{name}")).await.expect(200);
        assert_eq!(present["spec"]["persistentVolumeReclaimPolicy"], policy);
    }
}
