//! Jobs: the selector by uid, and deletes that leave the pods.

use serde_json::{Value, json};

use crate::harness::World;

const JOBS: &str = "/apis/batch/v1/namespaces/default/jobs";

fn job() -> Value {
    let containers = json!([{"name": "a", "image": "i"}]);
    let spec = json!({"restartPolicy": "Never", "containers": containers});
    json!({"metadata": {"name": "a"}, "spec": {"template": {"spec": spec}}})
}

#[tokio::test]
async fn a_job_selects_its_own_pods_and_leaves_them() {
    let world = World::new().await;
    let job = world.post(JOBS, &job()).await.expect(201);
    let uid = &job["metadata"]["uid"];
    assert_eq!(job["spec"]["selector"]["matchLabels"]["batch.kubernetes.io/controller-uid"], *uid);
    assert_eq!(job["spec"]["template"]["metadata"]["labels"]["controller-uid"], *uid);

    let uri = format!("{JOBS}/a");
    let deleted = world.delete(&uri).await;
    assert!(deleted.warnings()[0].contains("child pods are preserved by default"));
    assert_eq!(deleted.expect(200)["metadata"]["finalizers"], json!(["orphan"]));
}

#[tokio::test]
async fn no_warning_about_a_chosen_policy() {
    let world = World::new().await;
    world.post(JOBS, &job()).await.expect(201);
    let policy = json!({"propagationPolicy": "Background"});
    let deleted = world.delete_with(&format!("{JOBS}/a"), &policy).await;
    assert!(deleted.warnings().is_empty());
    assert_eq!(deleted.expect(200)["status"], "Success");
}
