//! The journal beside what a client has seen.

use std::collections::BTreeMap;

use http::Method;
use http::header::USER_AGENT;
use objects::Identity;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use store::{PutRequest, Store};

use super::{map, record};
use crate::harness::{CONFIG_MAPS, PODS, World, version};

type State = BTreeMap<String, Value>;

async fn listed(world: &World) -> (i64, State) {
    let list = world.get(CONFIG_MAPS).await.expect(200);
    let objects = list["items"].as_array().expect("items").iter().map(|object| {
        let mut metadata = object["metadata"].clone();
        metadata.as_object_mut().expect("metadata").remove("resourceVersion");
        (metadata["name"].as_str().expect("a name").to_owned(), json!([metadata, object["data"]]))
    });
    (version(&list), objects.collect())
}

/// One write of any kind, which may well fail.
async fn write(world: &World, dice: &mut StdRng) {
    let name = format!("m{}", dice.random_range(0..5));
    // Large enough to fill packs, and now and then to lie apart.
    let length = if dice.random_ratio(1, 60) { 300_000 } else { dice.random_range(1..20_000) };
    let (path, object) = (format!("{CONFIG_MAPS}/{name}"), map(&name, &"x".repeat(length)));
    let finalizers = if dice.random() { json!(["example.com/hold"]) } else { Value::Null };
    match dice.random_range(0..12) {
        0..3 => world.post(CONFIG_MAPS, &object).await,
        3..5 => world.put(&path, &object).await,
        5..8 => world.patch(&path, "merge", &json!({"metadata": {"finalizers": finalizers}})).await,
        8 => world.put(&format!("{path}?dryRun=All"), &object).await,
        9..11 => world.delete(&path).await,
        _ => world.delete(CONFIG_MAPS).await,
    };
}

#[tokio::test]
async fn the_state_at_any_moment_equals_the_list_taken_then() {
    let first: u64 = std::env::var("PROPTEST_RNG_SEED")
        .map_or_else(|_| rand::random(), |it| it.parse().expect("a seed"));
    for seed in [first, first.wrapping_add(1)] {
        let (mut world, mut dice) = (World::recording().await, StdRng::seed_from_u64(seed));
        let mut moments = vec![(String::new(), listed(&world).await)];
        for _ in 0..200 {
            let user = format!("user-{}", dice.random_range(0..3));
            world.identify(Some(Identity::new(user.clone(), &["system:masters"])));
            write(&world, &mut dice).await;
            moments.push((user, listed(&world).await));
        }
        let mut changes = Vec::<Value>::new();
        loop {
            let before = changes.last().map_or(json!(i64::MAX), |last| last["id"].clone());
            let page =
                world.changes(&format!("all=true&values=true&limit=37&before={before}")).await;
            if page.is_empty() {
                break;
            }
            changes.extend(page);
        }
        let mut changes = changes.iter().filter(|change| change["kind"] == "ConfigMap").peekable();
        let mut state = listed(&world).await.1;
        for pair in moments.windows(2).rev() {
            let [(_, (revision, expected)), (user, _)] = pair else { unreachable!() };
            while let Some(change) =
                changes.next_if(|change| change["id"].as_i64() > Some(*revision))
            {
                let name = change["name"].as_str().expect("a name").to_owned();
                let side =
                    |side: &str| change.get(side).map(|it| json!([it["metadata"], it["data"]]));
                assert!(
                    change["user"] == *user && side("after") == state.remove(&name),
                    "seed {seed}"
                );
                state.extend(side("before").map(|before| (name, before)));
            }
            assert!(state == *expected, "seed {seed}, revision {revision}");
        }
    }
}

#[tokio::test]
async fn heartbeats_and_status_stay_out_and_a_change_names_its_author() {
    let world = World::recording().await;
    world.service_account().await;
    world.post(PODS, &crate::harness::pod("p")).await.expect(201);
    let leader = |time: &str| json!({"metadata": {"name": "l", "annotations": {"control-plane.alpha.kubernetes.io/leader": time}}});
    world.post(CONFIG_MAPS, &leader("1")).await.expect(201);
    let known = world.changes("all=true").await.len();

    world.put(&format!("{CONFIG_MAPS}/l"), &leader("2")).await.expect(200);
    world
        .patch(&format!("{PODS}/p/status"), "merge", &json!({"status": {"message": "m"}}))
        .await
        .expect(200);
    world
        .post(
            "/apis/coordination.k8s.io/v1/namespaces/default/leases",
            &json!({"metadata": {"name": "l"}}),
        )
        .await
        .expect(201);
    let event = json!({"metadata": {"name": "e"}, "involvedObject": {"namespace": "default"}});
    world.post("/api/v1/namespaces/default/events", &event).await.expect(201);
    assert_eq!(world.changes("all=true").await.len(), known);

    let name = |name: &str| name.parse().expect("a header");
    let headers = [
        (USER_AGENT, "helm/3.1 (linux)"),
        (name("impersonate-user"), "jane"),
        (name("impersonate-group"), "system:masters"),
    ];
    world.ask(Method::DELETE, &format!("{PODS}/p"), &headers, "").await.expect(200);
    let change = &world.changes("user=jane").await[0];
    let seen = ["impersonator", "client", "verb", "action", "name"].map(|field| &change[field]);
    assert_eq!(json!(seen), json!(["admin", "helm/3.1", "delete", "deleted", "p"]));
}

#[tokio::test]
async fn the_largest_objects_keep_their_former_values() {
    let (world, path) = (World::recording().await, format!("{CONFIG_MAPS}/large"));
    let [first, second] = ["a", "b"].map(|letter| map("large", &letter.repeat(1_000_000)));
    world.post(CONFIG_MAPS, &first).await.expect(201);
    world.put(&path, &second).await.expect(200);
    world.undo(json!({"object": "cm/large"}), false).await.expect(200);
    assert!(world.get(&path).await.expect(200)["data"] == first["data"]);
}

#[tokio::test]
async fn a_full_store_takes_deletions_without_their_records() {
    let mut config = store::Config::default();
    config.maintenance.quota_bytes = 4 << 20;
    let world = World::start(store::Embedded::open(config).await.expect("a store"), record)
        .await
        .expect("a server");
    world.post(CONFIG_MAPS, &map("a", "1")).await.expect(201);
    world.post(CONFIG_MAPS, &map("c", "1")).await.expect(201);
    let filler = |number: u32| PutRequest {
        key: format!("filler/{number}").into(),
        value: vec![0; 256 << 10].into(),
        ..Default::default()
    };
    let mut number = 0;
    while world.store.put(filler(number)).await.is_ok() {
        number += 1;
    }
    world.post(CONFIG_MAPS, &map("b", "1")).await.refusal(507);
    for path in [&format!("{CONFIG_MAPS}/a"), CONFIG_MAPS] {
        let answer = world.delete(path).await;
        assert!(answer.warnings().concat().contains("no room to record"), "{path}");
        answer.expect(200);
    }
    assert_eq!(world.changes("").await.len(), 2);
}
