//! Requests while the objects of a new or changed definition are loaded.

use std::pin::{Pin, pin};

use futures::future::{Either, select};
use objects::fields::items;
use serde_json::{Value, json};

use crate::custom_resources::{DEFINITIONS, WIDGETS, define, definition, widget};
use crate::damage::start;
use crate::faulty_store::Disk;
use crate::harness::{Answer, World, empty_store};

const PREFIX: &str = "/registry/example.com/widgets/";
const INVENTORY: &str = "/apis/inventory.coracle.io/v1/namespaces/default/resources";

fn widgets_with(field: &str) -> Value {
    let spec = json!({"type": "object", "properties": {field: {"type": "integer"}}});
    definition("widgets", "Widget", &json!({"spec": spec}))
}

/// Asserts that a request has no answer by the time another kind is defined and listed.
async fn assert_waits(world: &World, other: &str, request: Pin<&mut impl Future<Output = Answer>>) {
    let plural = format!("{}s", other.to_lowercase());
    let meanwhile = async {
        define(world, &definition(&plural, other, &json!({}))).await;
        world.get(&format!("/apis/example.com/v1/{plural}")).await.expect(200);
    };
    // After a consistent list, the server knows of every definition.
    world.get(DEFINITIONS).await.expect(200);
    if let Either::Left((answer, _)) = select(request, pin!(meanwhile)).await {
        panic!("the request did not wait: {}", answer.text);
    }
}

#[tokio::test]
async fn a_write_waits_for_the_last_change_of_its_schema() {
    let disk = Disk::default();
    let world = start(empty_store().await, &disk).await;
    define(&world, &widgets_with("a")).await;
    let stall = disk.stall(PREFIX).await;
    let uri = format!("{DEFINITIONS}/widgets.example.com");
    for field in ["b", "c"] {
        world.patch(&uri, "merge", &widgets_with(field)).await.expect(200);
    }
    let object = widget("w", &json!({"c": 1}));
    let mut create = pin!(world.post(WIDGETS, &object));
    assert_waits(&world, "Gadget", create.as_mut()).await;
    drop(stall);
    assert_eq!(create.await.expect(201)["spec"], object["spec"]);
}

#[tokio::test]
async fn a_kind_that_another_server_has_established_is_never_missing() {
    let disk = Disk::default();
    let fast = World::new().await;
    let slow = start(fast.store.clone(), &disk).await;
    let stall = disk.stall(PREFIX).await;
    define(&fast, &widgets_with("a")).await;
    fast.post(WIDGETS, &widget("w", &json!({}))).await.expect(201);

    let uri = format!("{WIDGETS}/w");
    let mut get = pin!(slow.get(&uri));
    let mut inventory = pin!(slow.get(INVENTORY));
    assert_waits(&slow, "Gadget", get.as_mut()).await;
    assert_waits(&slow, "Gizmo", inventory.as_mut()).await;
    drop(stall);
    get.await.expect(200);
    let inventory = inventory.await.expect(200);
    assert!(items(&inventory, "items").iter().any(|it| it["resources"][0]["name"] == "widgets"));
}
