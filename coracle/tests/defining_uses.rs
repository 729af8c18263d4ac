//! The uses that define Coracle, from end to end: a cluster that reconciles, a snapshot with its restore, a Raft
//! failover, and an undo. They need nothing but the binary, so they run on any host, as any user.

use local::kubernetes::{Api, elements, is_not_found, text};
use serde_json::{Value, json};
use tests::{Cluster, Process, Up, coracle, eventually, run, until};

use crate::member::three::Members;

const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/shop/deployments";
const WEB: &str = "/apis/apps/v1/namespaces/shop/deployments/web";

fn api(cluster: &Cluster) -> Api {
    Api::open(&cluster.kubeconfig()).expect("the administrator's kubeconfig")
}

/// Creates the namespace `shop` with the Deployment `web`, and returns that one's UID.
fn create_shop(api: &Api, replicas: usize) -> String {
    api.post("/api/v1/namespaces", &json!({"metadata": {"name": "shop"}})).expect("created");
    let labels = json!({"app": "web"});
    let pod = json!({"containers": [{"name": "web", "image": "coracle/hello:1"}]});
    let template = json!({"metadata": {"labels": labels}, "spec": pod});
    let spec =
        json!({"replicas": replicas, "selector": {"matchLabels": labels}, "template": template});
    let web = api.post(DEPLOYMENTS, &json!({"metadata": {"name": "web"}, "spec": spec}));
    text(&web.expect("created"), "/metadata/uid").to_owned()
}

fn uid(api: &Api) -> String {
    text(&api.get(WEB).expect("the Deployment"), "/metadata/uid").to_owned()
}

/// Waits until the shop has exactly this many pods, all running, and returns their names.
fn await_pods(api: &Api, count: usize) -> Vec<String> {
    until(&format!("{count} running pods"), || {
        let list = api.get("/api/v1/namespaces/shop/pods").map_err(|error| error.to_string())?;
        let pods = elements(&list["items"]);
        let runs = |pod: &Value| {
            pod["status"]["phase"] == "Running" && pod["metadata"]["deletionTimestamp"].is_null()
        };
        if pods.len() != count || !pods.iter().all(runs) {
            return Err(list.to_string());
        }
        Ok(pods.iter().map(|pod| text(pod, "/metadata/name").to_owned()).collect())
    })
}

#[test]
fn a_cluster_reconciles_a_deployment_also_after_a_kill() {
    let mut cluster = Up::hollow().start();
    let before = api(&cluster);
    create_shop(&before, 3);
    let lost = await_pods(&before, 3).remove(0);
    before.delete(&format!("/api/v1/namespaces/shop/pods/{lost}")).expect("deleted");
    assert!(!await_pods(&before, 3).contains(&lost));

    before.patch(WEB, &json!({"spec": {"replicas": 5}})).expect("scaled");
    cluster.kill();
    cluster.restart();
    await_pods(&api(&cluster), 5);
}

#[test]
fn a_snapshot_restores_to_a_second_cluster() {
    let cluster = Up::hollow().start();
    let original = api(&cluster);
    let created = create_shop(&original, 2);
    let directory = tempfile::tempdir().expect("a directory");
    let (snapshot, restored) =
        (directory.path().join("snapshot.db"), directory.path().join("data"));
    let mut save = coracle();
    save.args(["ctl", "snapshot", "save"])
        .arg(&snapshot)
        .arg("--cluster-dir")
        .arg(&cluster.data_dir);
    run(&mut save, "").ok();
    original.delete(WEB).expect("deleted");

    let mut restore = coracle();
    restore.args(["ctl", "snapshot", "restore"]).arg(&snapshot).arg("--data-dir").arg(&restored);
    run(&mut restore, "").ok();
    // A standalone member would leave the files in a layout that `up` refuses.
    let mut member = coracle();
    member.args(["store", "--data-dir"]).arg(restored.join("store"));
    member
        .args(["--listen-client-urls=http://127.0.0.1:0", "--listen-peer-urls=http://127.0.0.1:0"]);
    assert!(run(&mut member, "").err().contains("restored for `coracle up"));
    let second = Up::hollow().start_in(&restored);
    let copy = api(&second);
    assert_eq!(uid(&copy), created);
    await_pods(&copy, 2);
    assert!(original.get(WEB).is_err_and(|error| is_not_found(&error)));
}

#[test]
fn an_undo_brings_a_deleted_namespace_back_with_its_uids() {
    let cluster = Up::hollow().start();
    let api = api(&cluster);
    let created = create_shop(&api, 2);
    await_pods(&api, 2);
    api.delete("/api/v1/namespaces/shop").expect("deleted");
    eventually("the end of the namespace", || {
        api.get("/api/v1/namespaces/shop").is_err_and(|error| is_not_found(&error))
    });

    let mut undo = coracle();
    run(
        undo.args(["undo", "namespace/shop", "--yes", "--kubeconfig"]).arg(cluster.kubeconfig()),
        "",
    )
    .ok();
    assert_eq!(uid(&api), created);
    await_pods(&api, 2);
}

#[test]
fn acknowledged_writes_survive_the_death_of_the_leader() {
    let directory = tempfile::tempdir().expect("a directory");
    let members = Members::on_free_ports();
    let mut processes: Vec<Process> =
        (0..3).map(|one| members.start(one, directory.path(), "only")).collect();
    let leader = until("a leader", || (0..3).find(|one| members.leads(*one)).ok_or("none"));
    members.ctl(leader, "put key/1 before");
    // A process is killed when it is dropped.
    drop(processes.remove(leader));

    let survivor = (leader + 1) % 3;
    members.ctl(survivor, "put key/2 after");
    assert_eq!(members.ctl(survivor, "get --prefix key --print-value-only"), "before\nafter\n");
    processes.push(members.start(leader, directory.path(), "only"));
    assert_eq!(members.ctl(leader, "get --prefix key --print-value-only"), "before\nafter\n");
}
