//! Resources that come and go while the server runs.

use std::sync::Arc;

use resources::resource::{Plain, Resource, builtin};
use serde_json::json;

use crate::harness::World;

const WIDGETS: &str = "/apis/example.com/v1/namespaces/default/widgets";

fn with_widgets() -> Vec<Arc<Resource>> {
    let widgets = Resource::row("Widget", "widgets", Plain).in_group("example.com");
    builtin().into_iter().chain([Arc::new(widgets)]).collect()
}

#[tokio::test]
async fn a_resource_is_served_from_its_addition_to_its_removal() {
    let world = World::new().await;
    let widget = json!({"metadata": {"name": "a"}, "size": 3});
    assert_eq!(world.post(WIDGETS, &widget).await.code, 404);

    world.server.set_resources(with_widgets()).await.expect("one more resource");
    let stored = world.post(WIDGETS, &widget).await.expect(201);
    assert_eq!((&stored["kind"], &stored["size"]), (&json!("Widget"), &json!(3)));
    assert_eq!(world.get(WIDGETS).await.expect(200)["items"].as_array().map(Vec::len), Some(1));
    let resources = world.get("/apis/example.com/v1").await.expect(200);
    assert_eq!(resources["resources"][0]["name"], "widgets");
    world.get("/openapi/v3/apis/example.com/v1").await.expect(200);
    let mut events = world.watch(&format!("{WIDGETS}?watch=true")).await;
    assert_eq!(events.next().await.expect("what is there")["type"], "ADDED");

    world.server.set_resources(builtin()).await.expect("one less resource");
    assert_eq!(world.get(WIDGETS).await.code, 404);
    while events.next().await.is_some() {}

    // What was stored is there again with the resource.
    world.server.set_resources(with_widgets()).await.expect("the same resource");
    let list = world.get(&format!("{WIDGETS}?resourceVersion=0")).await.expect(200);
    assert_eq!(list["items"][0]["metadata"]["name"], "a");
}
