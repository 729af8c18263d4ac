//! `undo --to` across restores, and a seeded property of it with controllers, claims and their files, which needs root.

use std::collections::BTreeMap;
use std::fs;

use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};
use tests::{Cluster, Shell, Up, until};

use crate::pod_network::kubectl;

const COMMANDS: [&str; 9] = [
    "apply -f-",
    "delete sts --all",
    "delete pvc --all --wait=false",
    "delete pvc data-db-0 --wait=false",
    "delete sts,pvc --all --wait=false",
    "delete pods --all --wait=false",
    "scale sts db --replicas 0",
    "scale sts db --replicas 2",
    "set env sts/db MODE=other",
];

/// The specs of the StatefulSet and the claims, by UID.
type State = BTreeMap<String, Value>;

fn database() -> String {
    let labels = json!({"app": "db"});
    let container = json!({"name": "c", "image": "coracle/hello:1", "volumeMounts": [{"name": "data", "mountPath": "/d"}]});
    let claim =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let spec = json!({
        "replicas": 1, "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 1, "containers": [container]}},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
    });
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec}).to_string()
}

/// True if no controller has work left. A Terminating claim stays for as long as its pod.
fn is_settled(all: &[Value]) -> bool {
    let of = |kind: &'static str| all.iter().filter(move |it| it["kind"] == kind);
    let stays = |it: &Value| it["metadata"]["deletionTimestamp"].is_null();
    let set = of("StatefulSet").next().unwrap_or(&Value::Null);
    let is_current = |pod: &Value| {
        pod["metadata"]["labels"]["controller-revision-hash"] == set["status"]["updateRevision"]
    };
    let is_held = |claim: &Value| {
        of("Pod").any(|pod| {
            pod["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"]
                == claim["metadata"]["name"]
        })
    };
    set["status"]["observedGeneration"] == set["metadata"]["generation"]
        && of("Pod").count() as u64 == set["spec"]["replicas"].as_u64().unwrap_or(0)
        && of("Pod").all(|it| stays(it) && is_current(it) && it["status"]["phase"] == "Running")
        && of("PersistentVolumeClaim")
            .all(|it| it["status"]["phase"] == "Bound" && (stays(it) || is_held(it)))
        && of("PersistentVolume").count() == of("PersistentVolumeClaim").count()
}

fn settled(cluster: &Cluster) -> State {
    until("the controllers", || {
        let list = kubectl(cluster, "get sts,pods,pvc,pv -o json").ok();
        let list: Value = serde_json::from_str(&list).expect("JSON");
        let all = list["items"].as_array().expect("items");
        if !is_settled(all) {
            return Err(list.to_string());
        }
        let declared = all
            .iter()
            .filter(|it| it["kind"] == "StatefulSet" || it["kind"] == "PersistentVolumeClaim");
        Ok(declared.map(|it| (it["metadata"]["uid"].to_string(), it["spec"].clone())).collect())
    })
}

fn volumes(state: &State) -> impl Iterator<Item = &str> {
    state.values().filter_map(|spec| spec["volumeName"].as_str())
}

#[test]
fn a_time_gives_the_workload_the_claims_and_the_files_that_it_had_then() {
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(1, |it| it.parse().expect("a seed"));
    println!("seed {seed}");
    let mut dice = StdRng::seed_from_u64(seed);
    let shell = Shell::new().with_data_dir("data");
    let cluster = Up::containers().start_in(&shell.home().join("data"));
    let rows = |volume: &str| shell.home().join(format!("data/volumes/{volume}/rows"));
    cluster.kubectl_with(&["apply", "-f-"], &database()).ok();
    let mut state = settled(&cluster);
    let mut moments = Vec::new();
    // Later rounds go back across the undos of earlier ones.
    for _ in 0..3 {
        for command in COMMANDS.sample(&mut dice, 3) {
            volumes(&state).for_each(|it| fs::write(rows(it), it).expect("the volume"));
            let time = shell.ok("date -u +%FT%T.%6NZ");
            let words: Vec<_> = command.split(' ').collect();
            let input = if words[0] == "apply" { database() } else { String::new() };
            println!("{time} {command}: {}", cluster.kubectl_with(&words, &input).succeeded());
            moments.push((time, state));
            state = settled(&cluster);
        }
        let (time, expected) = moments.choose(&mut dice).expect("a moment");
        println!(
            "{}",
            shell.ok(&format!("coracle undo --to {time} --yes --kubeconfig data/admin.kubeconfig"))
        );
        state = settled(&cluster);
        assert_eq!(&state, expected);
        for volume in volumes(&state) {
            assert_eq!(until("the files", || fs::read_to_string(rows(volume))), volume);
        }
    }
}

#[test]
fn a_restore_and_its_undo_each_leave_a_gap() {
    let shell = Shell::new();
    let now = || shell.ok("date -u +%FT%T.%NZ");
    let set = |price: u8| {
        shell.ok(&format!("kubectl annotate --overwrite configmap prices apple={price}"))
    };
    shell.ok("coracle up -d --cluster main --runtime none; kubectl create configmap prices");
    set(1);
    let saved = now();
    set(2);
    shell.ok("coracle backup old.tar.gz");
    for restore in ["old.tar.gz --force", "--undo"] {
        set(3);
        let lost = now();
        shell.ok(&format!(
            "coracle down main && coracle restore {restore} --cluster main && coracle start main"
        ));
        shell.refuses(&format!("coracle undo -n default --to {lost} --yes"), "restore --undo");
        shell.refuses("coracle undo configmap/prices --yes", "--force");
    }
    let text = shell.ok(&format!("coracle undo -n default --to {saved} --yes 2>&1"));
    assert!(text.contains("the history lacks any changes between"), "{text}");
    assert_eq!(
        shell.ok("kubectl get configmap prices -o jsonpath={.metadata.annotations.apple}"),
        "1"
    );
}
