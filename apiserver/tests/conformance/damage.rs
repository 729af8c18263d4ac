//! Values that the store cannot read.

use std::sync::Arc;
use std::time::Duration;

use http::Method;
use http_body_util::BodyExt;
use serde_json::json;
use store::{Damaged, DeleteRangeRequest, Embedded, KeyRange, PutRequest, Store};

use crate::faulty_store::{Disk, FaultyStore};
use crate::harness::{CONFIG_MAPS, Events, PODS, TIMEOUT, World, empty_store, names, pod, version};

const KEY: &str = "/registry/configmaps/default/b";
const OBJECT: &str = "/api/v1/namespaces/default/configmaps/b";
const FORMS: [&str; 3] = [
    "application/json",
    "application/json;as=Table;g=meta.k8s.io;v=v1",
    "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1",
];

pub async fn start(store: Arc<Embedded>, disk: &Disk) -> World {
    let faulty = Arc::new(FaultyStore { store: store.clone(), disk: disk.clone() });
    World::start(store, |config| config.store = faulty).await.expect("an apiserver")
}

/// With the config map `b` in its cache.
async fn filled() -> (World, Disk) {
    let disk = Disk::default();
    let world = start(empty_store().await, &disk).await;
    world.service_account().await;
    world.config_map("b", json!({})).await;
    world.get(CONFIG_MAPS).await.expect(200);
    (world, disk)
}

/// Writes a value that is lost before the reflector reads it.
async fn put_lost(world: &World, disk: &Disk, key: &'static str) {
    disk.set(key, Some(Damaged::Lost));
    let put = PutRequest { key: key.into(), value: "lost".into(), ..PutRequest::default() };
    world.store.put(put).await.expect("stored");
}

async fn delete_key(world: &World, key: &'static str) {
    let request = DeleteRangeRequest { range: KeyRange::single(key), prev_kv: false };
    world.store.delete_range(request).await.expect("deleted");
}

async fn ends_with(mut events: Events, code: u16) {
    let event = events.next().await.expect("an event");
    assert_eq!((&event["type"], &event["object"]["code"]), (&json!("ERROR"), &json!(code)));
    assert_eq!(events.next().await, None);
}

#[tokio::test]
async fn requests_fail_until_the_repair_and_then_read_once() {
    let (world, disk) = filled().await;
    for (damage, code) in [(Damaged::Repairing, 503), (Damaged::Lost, 500)] {
        disk.set(KEY, Some(damage));
        world.get(OBJECT).await.refused_with(code, KEY);
        world.get(&format!("{OBJECT}?resourceVersion=0")).await.refused_with(code, "default/b");
        world.patch(OBJECT, "merge", &json!({})).await.refused_with(code, KEY);
        world.delete(OBJECT).await.refused_with(code, KEY);
        for form in FORMS.into_iter().chain(["application/vnd.kubernetes.protobuf"]) {
            let accept = [(http::header::ACCEPT, form)];
            assert_eq!(world.send(Method::GET, CONFIG_MAPS, &accept, "").await.status(), code);
        }
        ends_with(world.watch(&format!("{CONFIG_MAPS}?watch=true")).await, code).await;
    }
    disk.set(KEY, None);
    disk.take_reads(KEY);
    for form in FORMS {
        let list = world.get_as(CONFIG_MAPS, form).await.expect(200);
        assert!(list.to_string().contains(r#""name":"b""#), "{list}");
        assert_eq!(disk.take_reads(KEY), 1, "{form}");
    }
    world.get(OBJECT).await.expect(200);
    assert_eq!(disk.take_reads(KEY), 1);
    world.patch(OBJECT, "merge", &json!({"data": {"new": "1"}})).await.expect(200);
    world.get(PODS).await.expect(200);
    assert_eq!(disk.take_reads(KEY), 2, "the old value by the write, the new one by the cache");
}

#[tokio::test]
async fn a_list_that_has_begun_is_broken_off() {
    let (world, disk) = filled().await;
    for name in ["a1", "a2", "a3"] {
        let large = json!({"metadata": {"name": name}, "data": {"k": "x".repeat(100_000)}});
        world.post(CONFIG_MAPS, &large).await.expect(201);
    }
    disk.set(KEY, Some(Damaged::Lost));
    let response = world.send(Method::GET, CONFIG_MAPS, &[], "").await;
    assert_eq!(response.status(), 200);
    assert!(response.into_body().collect().await.is_err());
}

#[tokio::test]
async fn a_watch_sends_nothing_after_a_damaged_change() {
    let (world, disk) = filled().await;
    let before = version(&world.get(OBJECT).await.expect(200)) - 1;
    world.config_map("c", json!({})).await;
    world.get(CONFIG_MAPS).await.expect(200);
    let uri = format!("{CONFIG_MAPS}?watch=true&resourceVersion={before}");
    disk.set(KEY, Some(Damaged::Repairing));
    ends_with(world.watch(&uri).await, 410).await;
    disk.set(KEY, None);
    assert_eq!(world.watch(&uri).await.next_named().await.1, "b");
}

#[tokio::test]
async fn the_reflector_waits_for_a_repair() {
    let (world, disk) = filled().await;
    let key = "/registry/configmaps/default/c";
    disk.set(key, Some(Damaged::Repairing));
    world.config_map("c", json!({})).await;
    let read = async {
        while disk.take_reads(key) == 0 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(TIMEOUT, read).await.expect("a read");
    disk.set(key, None);
    assert_eq!(names(&world.get(CONFIG_MAPS).await.expect(200)), ["b", "c"]);
}

#[tokio::test]
async fn a_lost_object_fails_what_may_select_it_until_its_key_is_deleted() {
    let (world, disk) = filled().await;
    let key = "/registry/pods/default/p";
    let on_node = "/api/v1/pods?fieldSelector=spec.nodeName%3Dn";
    let events = world.watch(&format!("{on_node}&watch=true")).await;
    put_lost(&world, &disk, key).await;
    ends_with(events, 410).await;
    for uri in [PODS, on_node, "/api/v1/pods?labelSelector=a%3Db"] {
        world.get(uri).await.refused_with(500, "default/p");
    }
    world.get("/api/v1/namespaces/kube-system/pods").await.expect(200);
    world.config_map("c", json!({})).await;
    assert_eq!(disk.take_reads(key), 1);
    let now = world.store.current_revision();
    let resumed = world.watch(&format!("{on_node}&watch=true&resourceVersion={now}")).await;
    delete_key(&world, key).await;
    ends_with(resumed, 410).await;
    world.get(on_node).await.expect(200);
}

#[tokio::test(start_paused = true)]
async fn a_lost_object_returns_after_a_late_repair() {
    let (world, disk) = filled().await;
    let key = "/registry/configmaps/default/c";
    disk.set(key, Some(Damaged::Lost));
    world.config_map("c", json!({})).await;
    world.get(CONFIG_MAPS).await.refused_with(500, "default/c");
    disk.set(key, None);
    let listed = async {
        while world.get(CONFIG_MAPS).await.code != 200 {
            tokio::time::sleep(Duration::from_secs(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, listed).await.expect("a list");
    assert_eq!(names(&world.get(CONFIG_MAPS).await.expect(200)), ["b", "c"]);
}

#[tokio::test]
async fn a_server_starts_over_lost_values() {
    let (world, disk) = filled().await;
    world.server.shutdown().await;
    for key in [KEY, "/registry/namespaces/default"] {
        disk.set(key, Some(Damaged::Lost));
    }
    let world = start(world.store.clone(), &disk).await;
    world.get(CONFIG_MAPS).await.refused_with(500, "default/b");
    world.get(PODS).await.expect(200);
}

#[tokio::test]
async fn admission_refuses_without_its_objects() {
    let (world, disk) = filled().await;
    let account = "/registry/serviceaccounts/default/default";
    disk.set(account, Some(Damaged::Repairing));
    world.post(PODS, &pod("p")).await.refused_with(503, "damaged");
    disk.set(account, None);
    for key in [
        "/registry/limitranges/default/guard",
        "/registry/resourcequotas/default/guard",
        "/registry/mutatingwebhookconfigurations/guard",
        "/registry/validatingadmissionpolicybindings/guard",
    ] {
        put_lost(&world, &disk, key).await;
        world.post(PODS, &pod("p")).await.refused_with(500, "guard cannot be read");
        delete_key(&world, key).await;
    }
    world.post(PODS, &pod("p")).await.expect(201);
}

#[tokio::test]
async fn resident_objects_outlast_damage() {
    let (world, disk) = filled().await;
    for (key, list) in [
        ("/registry/namespaces/default", "/api/v1/namespaces"),
        ("/registry/clusterroles/cluster-admin", "/apis/rbac.authorization.k8s.io/v1/clusterroles"),
    ] {
        disk.set(key, Some(Damaged::Lost));
        world.get(list).await.expect(200);
    }
}
