//! Static pods and their mirrors.

use kubelet_lite::StaticPods;
use serde_json::{Value, json};

use crate::cluster::{Cluster, container, pod_path};

fn admit(pod: &mut Value) -> Result<(), String> {
    let rows = resources::resource::builtin();
    let row = rows.into_iter().find(|row| row.kind == "Pod").expect("the table has pods");
    row.strategy.default(pod);
    let faults = objects::validation::metadata::validate(pod, true, row.name_check);
    let first = faults.into_iter().chain(row.validate(pod)).next();
    first.map_or(Ok(()), |fault| Err(fault.to_string()))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_static_pod_follows_its_file_and_outlives_its_mirror() {
    let cluster = Cluster::hollow().await;
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("web.yaml");
    let write = |image: &str| {
        let spec = format!(
            "{{containers: [{{name: c, image: {image}, resources: {{limits: {{cpu: 1}}}}}}]}}"
        );
        let manifest =
            format!("apiVersion: v1\nkind: Pod\nmetadata: {{name: web}}\nspec: {spec}\n");
        std::fs::write(&file, manifest).expect("our own");
    };
    let runs = |pod: &Value, image: &str| {
        container(pod)["ready"] == true && container(pod)["image"] == image
    };
    write("one");
    let source = StaticPods { path: directory.path().into(), admit };
    let _kubelet = cluster.kubelet_with(|config| config.static_pods = Some(source)).await;
    let first = cluster.until_pod("web-n1", "running", |pod| runs(pod, "one")).await;

    write("[");
    cluster.delete(&pod_path("web-n1"), json!({})).await;
    let is_new =
        |pod: &Value| runs(pod, "one") && pod["metadata"]["uid"] != first["metadata"]["uid"];
    let second = cluster.until_pod("web-n1", "mirrored again", is_new).await;
    assert_eq!(container(&second), container(&first));

    write("two");
    cluster.until_pod("web-n1", "replaced", |pod| runs(pod, "two")).await;
    std::fs::remove_file(&file).expect("our own");
    cluster.until_pod("web-n1", "gone", Value::is_null).await;
    cluster.until_runtime_is_empty().await;
}
