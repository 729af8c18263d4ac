//! `coracle up --registry`: from a push to a pod, across a crash, to its removal. Needs root.

use std::fs::File;
use std::io::Read;

use serde_json::{Value, json};
use tests::{Cluster, Content, Up, coracle, hello_program, request, run, write_oci};

const HOSTING: [&str; 3] = ["--namespace=kube-public", "configmap", "local-registry-hosting"];

pub fn address(cluster: &Cluster) -> String {
    cluster.addresses()["registry"].as_str().expect("run.json names it").to_owned()
}

#[track_caller]
fn output_of(cluster: &Cluster, name: &str, image: &str, arguments: &[&str]) -> String {
    let pod = ["run", name, "--image", image, "--restart=Never", "--"];
    cluster.kubectl(&[&pod[..], arguments].concat()).ok();
    let done = "--for=jsonpath={.status.phase}=Succeeded";
    cluster.kubectl(&["wait", "pod", name, done, "--timeout=80s"]).ok();
    cluster.kubectl(&["logs", name]).ok()
}

/// Pushes `app:TAG`, whose file `/tag` has the tag.
pub fn push(cluster: &Cluster, address: &str, tag: &str) {
    let (archive, program) =
        (cluster.data_dir.with_file_name("app.tar"), hello_program(&cluster.data_dir));
    let files = [
        Content { path: "hello", mode: 0o755, bytes: &program },
        Content { path: "tag", mode: 0o644, bytes: tag.as_bytes() },
    ];
    write_oci(&archive, "app", &json!({"Entrypoint": ["/hello"]}), &files).expect("writable");
    let address = address.replace("localhost", "127.0.0.1");
    let mut archive = tar::Archive::new(File::open(archive).expect("written"));
    // The manifest is the last of the blobs.
    for entry in archive.entries().expect("an archive") {
        let (mut entry, mut bytes) = (entry.expect("an entry"), Vec::new());
        entry.read_to_end(&mut bytes).expect("readable");
        let path = entry.path().expect("a path").display().to_string();
        let Some(hex) = path.strip_prefix("blobs/sha256/") else { continue };
        let document = serde_json::from_slice::<Value>(&bytes);
        let (method, path) = match document.is_ok_and(|found| found["layers"].is_array()) {
            true => ("PUT", format!("/v2/app/manifests/{tag}")),
            false => ("POST", format!("/v2/app/blobs/uploads/?digest=sha256:{hex}")),
        };
        let answer = request(&address, method, &path, &[], &bytes).expect("it listens");
        assert_eq!(answer.code, 201, "{answer:?}");
    }
}

fn registry(cluster: &Cluster, arguments: &[&str]) -> String {
    run(coracle().arg("registry").args(arguments).arg("--data-dir").arg(&cluster.data_dir), "").ok()
}

#[test]
fn a_pushed_image_survives_a_crash_runs_and_is_kept_while_it_is_used() {
    let mut cluster = Up::containers().arg("--registry").arg("--registry-port=0").start();
    let first = address(&cluster);
    let hosting = cluster.field(&HOSTING, r"{.data.localRegistryHosting\.v1}");
    let for_pods = first.replace("localhost", "host.coracle.internal");
    let expected = format!("host: \"{first}\"\nhostFromClusterNetwork: \"{for_pods}\"");
    assert_eq!(hosting.trim(), expected);
    output_of(&cluster, "seed", "coracle/hello:1", &["print", "x"]);
    push(&cluster, &first, "used");
    push(&cluster, &first, "unused");

    cluster.kill();
    cluster.restart();
    assert_eq!(address(&cluster), first);
    let printed = output_of(&cluster, "app", &format!("{first}/app:used"), &["cat", "/tag"]);
    assert_eq!(printed.trim(), "used");

    assert!(!registry(&cluster, &["prune"]).contains("removed"));
    assert!(registry(&cluster, &["prune", "--older-than=0"]).starts_with("removed app:unused\n"));
    let left: Value =
        serde_json::from_str(&registry(&cluster, &["list", "-o=json"])).expect("JSON");
    assert_eq!((&left[0]["tags"], &left[1]), (&json!(["used"]), &Value::Null));

    cluster.stop();
    let without = Up::containers().start_in(&cluster.data_dir);
    assert_eq!(without.addresses()["registry"], Value::Null);
    let gone = without.kubectl(&[&["get"][..], &HOSTING].concat()).err();
    assert!(gone.contains("NotFound"), "{gone}");
}
