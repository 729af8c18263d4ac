//! `coracle up --registry`: from a push to a pod, across a crash, to its removal. Needs root.

use std::fs::File;
use std::io::Read;
use std::process::Command;

use serde_json::{Value, json};
use tests::{Cluster, Content, Up, coracle, hello_program, request, require_tool, run, write_oci};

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
    push_build(cluster, address, tag, tag);
}

fn push_build(cluster: &Cluster, address: &str, tag: &str, text: &str) {
    let (archive, program) =
        (cluster.data_dir.with_file_name("app.tar"), hello_program(&cluster.data_dir));
    let files = [
        Content { path: "hello", mode: 0o755, bytes: &program },
        Content { path: "tag", mode: 0o644, bytes: text.as_bytes() },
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
    let advice = without.field(&HOSTING, r"{.data.localRegistryHosting\.v1}");
    assert!(advice.starts_with("help: ") && !advice.contains("host:"), "{advice}");
}

#[test]
fn a_push_replaces_the_nodes_build_under_each_of_the_registrys_names() {
    let cluster = Up::containers().arg("--registry").arg("--registry-port=0").start();
    let address = address(&cluster);
    let names = ["localhost", "registry.localhost", "host.coracle.internal"];
    let images = names.map(|name| format!("{}/app:dev", address.replace("localhost", name)));
    output_of(&cluster, "seed", "coracle/hello:1", &["print", "x"]);
    for build in ["one", "two"] {
        push_build(&cluster, &address, "dev", build);
        for (number, image) in images.iter().enumerate() {
            assert_eq!(
                output_of(&cluster, &format!("{build}{number}"), image, &["cat", "/tag"]),
                build
            );
        }
    }
    cluster.kubectl(&["delete", "pods", "--all"]).ok();
    let dry = registry(&cluster, &["prune", "--older-than=0", "--dry-run"]);
    assert!(dry.lines().any(|line| line.starts_with("would remove app@")), "{dry}");
    assert_eq!(registry(&cluster, &["ls"]).matches("sha256:").count(), 2);
}

#[test]
fn a_backup_brings_the_images_to_a_copy_and_takes_none_from_its_original() {
    let up = Up::containers().arg("--registry").arg("--registry-port=0");
    let mut original = up.start();
    let first = address(&original);
    let directory = original.data_dir.with_file_name("");
    let command = |line: &str| run(coracle().args(line.split(' ')).current_dir(&directory), "");
    output_of(&original, "seed", "coracle/hello:1", &["print", "x"]);
    push(&original, &first, "saved");
    let image = format!("--from-literal=image={first}/app:saved");
    original.kubectl(&["create", "configmap", "user", &image]).ok();
    assert!(command("backup --data-dir=data whole").ok().contains(", registry"));
    let keygen = require_tool("age-keygen");
    run(Command::new(&keygen).arg("-o").arg(directory.join("key")), "").ok();
    let recipient = run(Command::new(&keygen).arg("-y").arg(directory.join("key")), "").ok();
    command(&format!("backup --data-dir=data --recipient={} sealed", recipient.trim())).ok();
    let small = command("backup --data-dir=data --no-registry small").ok();
    assert!(small.contains("without the registry"), "{small}");
    assert!(registry(&original, &["prune", "--older-than=0"]).contains("app:saved"));
    push(&original, &first, "later");
    let bare = Up::bare().arg("--registry").arg("--registry-port=0");
    let mut other = bare.start_in(&directory.join("other"));
    push(&original, &address(&other), "foreign");
    original.stop();

    let part = command("restore --data-dir=other --object=configmap/user --yes whole");
    assert!(part.stderr.contains(&format!("restored images of {first}")), "{part:?}");
    part.ok();
    other.stop();
    for (arguments, has_own) in [("--force whole", false), ("--undo", true)] {
        command(&format!("restore --data-dir=other {arguments}")).ok();
        let listed = registry(&other, &["ls"]);
        assert!(listed.contains("saved"), "{arguments}: {listed}");
        assert_eq!(listed.contains("foreign"), has_own, "{arguments}: {listed}");
    }

    for (arguments, is_omitted) in
        [("--force whole", false), ("--force small", true), ("--undo", false)]
    {
        let answer = command(&format!("restore --data-dir=data {arguments}"));
        assert_eq!(answer.stderr.contains("lacks the images"), is_omitted, "{answer:?}");
        answer.ok();
        let listed = registry(&original, &["ls"]);
        assert!(listed.contains("saved") && listed.contains("later"), "{arguments}: {listed}");
    }

    command("restore --data-dir=copy --identity=key sealed").ok();
    let copy = up.start_in(&directory.join("copy"));
    assert_ne!(address(&copy), first);
    let printed = output_of(&copy, "app", &format!("{first}/app:saved"), &["cat", "/tag"]);
    assert_eq!(printed.trim(), "saved");
}
