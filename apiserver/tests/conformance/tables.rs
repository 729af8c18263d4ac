//! Tables whose rows depend on each other.

use serde_json::{Value, json};

use crate::harness::World;

/// The first cells that start with `own-`.
async fn names(world: &World, uri: &str) -> Vec<Value> {
    let table = world.get_as(uri, "application/json;as=Table;v=v1;g=meta.k8s.io").await.expect(200);
    let names = table["rows"].as_array().unwrap().iter().map(|row| &row["cells"][0]);
    names.filter(|name| name.as_str().unwrap().starts_with("own-")).cloned().collect()
}

#[tokio::test]
async fn only_the_class_that_claims_get_is_marked() {
    let world = World::new().await;
    let uri = "/apis/storage.k8s.io/v1/storageclasses";
    for (name, is_default) in [("own-c", "true"), ("own-b", "true"), ("own-a", "false")] {
        let class = json!({"provisioner": "a", "metadata": {"name": name,
            "annotations": {"storageclass.kubernetes.io/is-default-class": is_default}}});
        world.post(uri, &class).await.expect(201);
    }
    assert_eq!(names(&world, uri).await, ["own-a", "own-b (default)", "own-c"]);
}

#[tokio::test]
async fn flow_schemas_are_shown_by_precedence() {
    let world = World::new().await;
    let uri = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas";
    for (name, precedence) in [("own-a", 900), ("own-c", 80), ("own-b", 80)] {
        let schema = json!({"metadata": {"name": name},
            "spec": {"matchingPrecedence": precedence, "priorityLevelConfiguration": {"name": "a"}}});
        world.post(uri, &schema).await.expect(201);
    }
    assert_eq!(names(&world, uri).await, ["own-b", "own-c", "own-a"]);
}
