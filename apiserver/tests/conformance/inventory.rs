//! The resources that have objects in a namespace.

use objects::Identity;
use serde_json::json;

use crate::harness::World;

const INVENTORY: &str = "/apis/inventory.coracle.io/v1/namespaces/default/resources";

#[tokio::test]
async fn the_inventory_takes_a_permission_that_the_namespace_controller_has() {
    let mut world = World::new().await;
    world.config_map("a", json!({})).await;
    world.identify(Some(Identity::new("jane", &["system:authenticated"])));
    world.get(INVENTORY).await.expect(403);
    world.identify(Some(Identity::controller("namespace-controller")));
    let inventory = world.get(INVENTORY).await.expect(200).to_string();
    assert!(inventory.contains("configmaps") && !inventory.contains("secrets"), "{inventory}");
}

#[tokio::test]
async fn the_inventory_never_lacks_a_kind_that_is_turned_on_again() {
    const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    const WIDGETS: &str = "/apis/example.com/v1/namespaces/default/widgets";
    let definition = |served: bool| {
        json!({"metadata": {"name": "widgets.example.com"}, "spec": {
            "group": "example.com", "scope": "Namespaced",
            "names": {"kind": "Widget", "plural": "widgets"},
            "versions": [{"name": "v1", "served": served, "storage": true,
                "schema": {"openAPIV3Schema": {"type": "object"}}}]}})
    };
    let world = World::new().await;
    let path = format!("{DEFINITIONS}/widgets.example.com");
    world.post(DEFINITIONS, &definition(true)).await.expect(201);
    let mut changes = world.watch(&format!("{DEFINITIONS}?watch=true")).await;
    while !changes.next().await.unwrap().to_string().contains("InitialNamesAccepted") {}
    let widget =
        json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}});
    world.post(WIDGETS, &widget).await.expect(201);

    let mut widgets = world.watch(&format!("{WIDGETS}?watch=true")).await;
    world.patch(&path, "merge", &definition(false)).await.expect(200);
    while widgets.next().await.is_some() {}
    // Nobody can delete these objects, so they must not hold up the namespace.
    assert!(!world.get(INVENTORY).await.expect(200).to_string().contains("widgets"));

    world.patch(&path, "merge", &definition(true)).await.expect(200);
    assert!(world.get(INVENTORY).await.expect(200).to_string().contains("widgets"));
}
