//! Volumes of other nodes in backups, and the hooks around their reading. Needs root.

use serde_json::{Value, json};
use tests::{Cluster, Shell, Up, eventually};

use crate::pod_network::{Joined, kubectl, running, shows};

pub fn start(shell: &Shell) -> Cluster {
    Up::containers().on_all_addresses().start_in(&shell.home().join("data"))
}

/// A pod and its claim at /d, both with this name. Returns the volume's name.
pub fn start_pod(cluster: &Cluster, name: &str, selector: Value) -> String {
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {
        "nodeSelector": selector,
        "containers": [{"name": "c", "image": "coracle/hello:1",
            "volumeMounts": [{"name": "d", "mountPath": "/d"}]}],
        "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": name}}]}});
    for object in [claim, pod] {
        cluster.kubectl_with(&["create", "-f-"], &object.to_string()).ok();
    }
    running(cluster, name);
    eventually("exec", || kubectl(cluster, &format!("exec {name} -- true")).succeeded());
    cluster.field(&["pvc", name], "{.spec.volumeName}")
}

/// Prints the state of the pod `db` and of its storage if the test fails.
struct StateOnFailure<'a>(&'a Cluster);

impl Drop for StateOnFailure<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for line in ["exec db -- ls /d", "get pods,pvc,pv -oyaml", "get events"] {
                let answer = kubectl(self.0, line);
                eprintln!("kubectl {line}\n{}{}", answer.stdout, answer.stderr);
            }
        }
    }
}

#[test]
fn another_nodes_volume_is_saved_and_comes_back_unless_it_has_files() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = start(&shell);
    let mut second = Joined::new(&cluster);
    second.start();
    let name = start_pod(&cluster, "db", json!({"kubernetes.io/hostname": "second"}));
    let volume = second.directory.path().join("root/volumes").join(&name);
    let (volume, digest) = (volume.display(), "stat -c '%n %u %a %h %N' *; cat rows | sha256sum");
    let before = shell.ok(&format!(
        "mkdir -p data/volumes/.bin/old; cd {volume}; head -c 9M /dev/urandom >rows; chown 70 rows; ln rows same; ln -s /etc out; {digest}"
    ));
    assert!(shell.ok("coracle backup file --volumes").contains("volumes (1 of other nodes)"));
    let listed = shell.ok("tar tf file");
    assert!(listed.contains(&format!("nodes/second/{name}/rows")), "{listed}");
    assert!(!listed.contains("out/") && !listed.contains(".bin"), "{listed}");
    let route = "/api/v1/nodes/second/proxy/localVolumes";
    assert!(
        kubectl(&cluster, &format!("get --raw {route}/{name}/save"))
            .err()
            .contains("MethodNotAllowed")
    );

    shell.ok(&format!("echo newer >{volume}/rows"));
    assert!(shell.ok("coracle restore file --volumes").contains("has files, which stay"));
    assert_eq!(shell.ok(&format!("cat {volume}/rows")), "newer");

    second.kubelet = None;
    shell.ok(&format!("rm -r {volume}"));
    shell.refuses("coracle backup new", "default/db on node second cannot be read");
    shell.ok("tar tf new store.db");
    assert!(shell.ok("coracle backup new --allow-incomplete").ends_with("incomplete"));
    shell.refuses("coracle restore file --volumes", "cannot restore the volume of default/db");
    second.start();
    shows("has no directory", || shell.run("coracle backup new --volumes").stderr);
    shell.refuses("head -c -4 file >cut; coracle restore cut --volumes", "the backup cut");
    shell.ok(&format!("test ! -e {volume}; cat file | coracle restore - --volumes"));
    assert_eq!(shell.ok(&format!("cd {volume}; {digest}")), before);
    assert!(
        shell
            .ok("coracle restore file --data-dir other 2>&1")
            .contains("coracle restore --volumes")
    );
    shell.ok("test ! -e other/nodes");
}

#[test]
fn a_deleted_nodes_shared_volume_goes_to_a_node_that_finds_its_data() {
    let shell = Shell::new().with_data_dir("data");
    let up = Up::containers().on_all_addresses().arg("--local-path-class");
    let cluster = up.start_in(&shell.home().join("data"));
    let mut second = Joined::new(&cluster);
    second.start();
    let paths = json!({"sharedFileSystemPath": shell.home().join("nfs")});
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"config.json": paths.to_string()},
        "metadata": {"name": "local-path-config", "namespace": "kube-system"}});
    cluster.kubectl_with(&["create", "-f-"], &config.to_string()).ok();
    shows("local-path (default)", || kubectl(&cluster, "get storageclasses").ok());
    start_pod(&cluster, "db", json!({"kubernetes.io/hostname": "second"}));
    shell.ok("cd nfs/pvc-*; echo saved >rows");
    kubectl(&cluster, "delete pod/db").ok();
    second.kubelet = None;

    // The directory of a node on another host is out of sight.
    shell.ok("ln -sfn /gone nfs/.coracle-volumes/*/holder; mv nfs away");
    kubectl(&cluster, "delete node second").ok();
    shows("mount that disk", || kubectl(&cluster, "get events -A").ok());
    shell.refuses("coracle backup file --volumes", "is not taken over");

    shell.ok("test ! -e nfs && mv away nfs");
    shows("TakenOver", || kubectl(&cluster, "get events -A").ok());
    shell.ok("coracle backup file");
    assert_eq!(shell.ok("tar xOf file --wildcards '*/rows'"), "saved");
    kubectl(&cluster, "delete pvc/db").ok();
    eventually("the end of the volume", || kubectl(&cluster, "get pv -oname").ok().is_empty());
    shell.ok("test ! -e nfs/pvc-* && coracle undo pvc/db --yes && test -e nfs/pvc-*/rows");
}

#[test]
fn a_restored_copy_waits_for_its_volume_unless_an_earlier_release_has_run_it() {
    let shell = Shell::new().with_data_dir("data");
    let mut original = start(&shell);
    let name = start_pod(&original, "db", json!({}));
    shell.ok(&format!("echo first >data/volumes/{name}/rows; coracle backup file --no-volumes"));
    original.stop().ok();
    let said = shell.ok("coracle restore file --data-dir copy 2>&1");
    assert!(said.contains("default/db") && said.contains("has no data in"), "{said}");
    let mut copy = Up::containers().on_all_addresses().start_in(&shell.home().join("copy"));
    shows("belongs to another directory", || kubectl(&copy, "get events").ok());

    // Earlier releases do not write this file.
    copy.stop().ok();
    shell.ok("rm copy/volumes.json");
    copy.restart();
    shows("first", || kubectl(&copy, "exec db -- cat /d/rows").stdout);
    assert!(shell.run("coracle status --data-dir copy").stdout.contains("another data directory"));
    shell.ok("coracle rm --data-dir data; coracle backup --data-dir copy --volumes whole");
    assert_eq!(shell.ok(&format!("tar xOf whole data/volumes/{name}/rows")), "first");
    kubectl(&copy, "delete pod/db pvc/db").ok();
    eventually("the end of the volume", || kubectl(&copy, "get pv -oname").ok().is_empty());
    assert_eq!(shell.ok(&format!("cat data/volumes/{name}/rows")), "first");
}

#[test]
fn a_mounted_disk_is_saved_keeps_its_newer_files_and_goes_to_no_copy() {
    let shell = Shell::new().with_data_dir("data");
    let mount = format!("--mount={}/disk:/var/local-path-provisioner", shell.home().display());
    shell.ok("mkdir disk");
    let up = Up::containers().arg("--isolated").arg(&mount);
    let mut cluster = up.start_in(&shell.home().join("data"));
    let name = start_pod(&cluster, "db", json!({}));
    cluster.stop().ok();
    shell.ok(&format!("mkdir data/volumes/{name}; echo saved >disk/{name}/rows"));
    shell.ok(&format!("coracle backup file --volumes; echo newer >disk/{name}/rows"));

    let said = shell.ok("coracle restore file --data-dir copy 2>&1");
    assert!(said.contains("is left out of the settings"), "{said}");
    assert_eq!(shell.ok("cat copy/volumes/*/rows"), "saved");
    shell.refuses(&format!("coracle up -d --data-dir copy {mount}"), "this directory is a copy");

    assert!(shell.ok("coracle restore file --force 2>&1").contains("keeps its files"));
    assert_eq!(shell.ok("cat disk/*/rows"), "newer");
    shell.ok(&format!("rm -r disk/{name}; coracle restore file --force"));
    assert_eq!(shell.ok("cat disk/*/rows"), "saved");
}

#[test]
fn post_hooks_run_after_a_backup_a_failure_and_a_signal() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = start(&shell);
    let volume = format!("data/volumes/{}", start_pod(&cluster, "db", json!({})));
    let annotate = |key: &str, value: &str| {
        let pair = format!("{}={value}", key.replace('/', ".hook.backup.velero.io/"));
        cluster.kubectl(&["annotate", "--overwrite", "pod", "db", &pair]).ok();
    };
    let pre = |script: &str| annotate("pre/command", &json!(["sh", "-c", script]).to_string());
    let marks = || shell.ok(&format!("ls {volume}; rm -f {volume}/*"));
    pre("touch /d/frozen");
    annotate("post/command", r#"["mv", "/d/frozen", "/d/thawed"]"#);
    let listed = shell.ok("coracle backup file --volumes; tar tf file");
    assert!(listed.contains("/frozen") && !listed.contains("/thawed"), "{listed}");
    assert_eq!(marks(), "thawed");

    // The pipe closes in the middle of the volume.
    shell.ok(&format!("head -c 30M /dev/urandom >{volume}/a"));
    shell.refuses(
        "set -o pipefail; coracle backup - --volumes | head -c 10M >/dev/null",
        "Broken pipe",
    );
    shell.ok(&format!(
        "mv {volume}/thawed .; mkfifo pipe; exec 3<>pipe; coracle backup - --volumes >pipe & pid=$!
         head -c 10M <&3 >/dev/null; kill $pid; wait $pid || test $? = 143"
    ));
    assert_eq!(marks(), "a\nthawed");

    pre("touch /d/frozen; cat /missing");
    shell.refuses("coracle backup new --volumes", "the pre hook of pod default/db has failed");
    assert_eq!(marks(), "thawed");
    shell.ok(&format!("tar tf new {volume}/; coracle backup new --no-hooks"));
    assert_eq!(marks(), "");
    pre("touch /d/frozen; sleep 100");
    annotate("pre/timeout", "5s");
    annotate("pre/on-error", "Continue");
    assert!(shell.ok("coracle backup new --volumes 2>&1").contains("no answer in 5s"));
    assert_eq!(marks(), "thawed");
}

#[test]
fn a_namespace_comes_back_into_the_running_cluster_with_its_uids_and_files() {
    let shell = Shell::new().with_data_dir("data");
    let up = Up::containers().on_all_addresses().arg("--encrypt-secrets");
    let cluster = up.start_in(&shell.home().join("data"));
    let mut second = Joined::new(&cluster);
    second.start();
    let run = |line: &str| kubectl(&cluster, line).ok();
    run("create namespace shop");
    run("config set-context --current --namespace shop");
    eventually("the account", || kubectl(&cluster, "get serviceaccount default").succeeded());
    let volume = start_pod(&cluster, "db", json!({"kubernetes.io/hostname": "second"}));
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "toys.example.com"}, "spec": {"group": "example.com", "scope": "Namespaced",
        "names": {"kind": "Toy", "plural": "toys"},
        "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}]}});
    let toy = json!({"apiVersion": "example.com/v1", "kind": "Toy", "metadata": {"name": "top"}});
    for object in [definition, toy] {
        let create = || cluster.kubectl_with(&["create", "-f-"], &object.to_string()).succeeded();
        eventually("the creation", create);
    }
    run("create secret generic key --from-literal a=saved");
    run("exec db -- touch /d/saved");
    let uids = || run("get ns/shop pod/db secret/key toy/top -o jsonpath={.items[*].metadata.uid}");
    let before = uids();
    shell.ok("coracle backup file --volumes");
    run("exec db -- mv /d/saved /d/later");
    run("delete namespace shop");
    run("delete crd toys.example.com");
    eventually("the end of the volume", || run("get pv -oname").is_empty());

    shell.refuses("coracle restore file -n shopp", "has no namespace shopp");
    let plan = shell.ok("coracle restore file -n shop --dry-run");
    assert!(plan.contains("restore Secret shop/key") && plan.contains("gets its files"), "{plan}");
    shell.refuses("coracle restore file -n shop", "--yes");
    assert!(!second.directory.path().join("root/volumes").join(&volume).exists());
    shell.ok("coracle restore file -n shop --yes");
    assert_eq!(uids(), before);
    running(&cluster, "db");
    assert_eq!(run("exec db -- ls /d").trim(), "saved");

    // The later files keep their name in the bin, so the backup's have another volume.
    assert!(shell.ok("coracle history volumes").contains(&volume));
    let restored = cluster.field(&["pvc", "db"], "{.spec.volumeName}");
    assert_ne!(restored, volume);
    let volume = format!("{restored}_restored");

    shell.refuses("coracle restore file -n shop --to-node third", "--to-node third is none");
    let first =
        run("get nodes -l kubernetes.io/hostname!=second -o jsonpath={.items[0].metadata.name}");
    shell.ok(&format!("coracle restore file -n shop --to-namespace copy --yes --to-node {first}"));
    shows("saved", || kubectl(&cluster, "exec -n copy db -- ls /d").stdout);
    assert_eq!(run("get pod db -n copy -o jsonpath={.spec.nodeName}"), first);

    // No object is missing, but the files are.
    run("exec db -- rm /d/saved");
    shell.ok("coracle restore file --object pvc/db -n shop --yes");
    assert!(second.directory.path().join("root/volumes").join(&volume).join("saved").exists());

    run(r#"patch secret key -p {"stringData":{"a":"newer"}}"#);
    run("label namespace shop later=true");
    shell.refuses("coracle restore file --object secret/key -n shop --yes", "--force");
    shell.ok("coracle restore file --object secret/key -n shop --yes --force");
    assert_eq!(cluster.field(&["secret", "key"], "{.data.a}"), "c2F2ZWQ=");
    assert_eq!(cluster.field(&["namespace", "shop"], "{.metadata.labels.later}"), "true");
}

#[test]
fn the_files_of_a_running_pod_are_exchanged_and_come_back_without_a_bin() {
    let shell = Shell::new().with_data_dir("data");
    let cluster =
        Up::containers().arg("--volume-bin-max-age=0").start_in(&shell.home().join("data"));
    let run = |line: &str| kubectl(&cluster, line).ok();
    let _state = StateOnFailure(&cluster);
    let has_file = |name: &str| shows(name, || kubectl(&cluster, "exec db -- ls /d").stdout);
    let undo = |report: String| {
        let mut quoted = report.rsplit('`');
        let command = quoted.find(|it| it.starts_with("coracle undo ")).expect("the way back");
        // A pod without a controller is only replaced by force.
        shell.ok(&format!("{command} --force --yes --kubeconfig data/admin.kubeconfig"))
    };
    let parks_the_unused = || {
        for (phase, policy) in [("Bound", "Delete"), ("Released", "Retain")] {
            let path = format!(
                r#"{{.items[?(@.status.phase=="{phase}")].spec.persistentVolumeReclaimPolicy}}"#
            );
            eventually(phase, || cluster.field(&["pv"], &path) == policy);
        }
    };
    start_pod(&cluster, "db", json!({}));
    run("exec db -- touch /d/saved");
    shell.ok("coracle backup file --volumes");
    run("exec db -- mv /d/saved /d/latest");
    shell.ok("coracle restore file --object pod/db --yes --force --keep-files");
    has_file("latest");

    let report = shell.ok("coracle restore file --object pod/db --yes --force");
    has_file("saved");
    parks_the_unused();
    run("exec db -- touch /d/since");
    let report = undo(report);
    has_file("latest");
    parks_the_unused();
    undo(report);
    has_file("since");
    parks_the_unused();
}

#[test]
fn a_pod_that_comes_back_while_its_former_container_stops_runs_again() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = start(&shell);
    let _state = StateOnFailure(&cluster);
    kubectl(&cluster, "run db --image coracle/hello:1 -- sleep 7200 --ignore-term").ok();
    running(&cluster, "db");
    shell.ok("coracle backup file");
    kubectl(&cluster, "delete pod db --force").ok();
    shell.ok("coracle restore file --object pod/db --yes --no-wait");
    running(&cluster, "db");
}

#[test]
fn a_restore_that_would_fill_the_disk_fails_and_leaves_nothing() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = start(&shell);
    shell.ok("mkdir -p data/volumes; mount -t tmpfs -o size=40m disk data/volumes");
    let volume = start_pod(&cluster, "db", json!({}));
    shell.ok(&format!("head -c 18M /dev/zero | tr '\\0' x >data/volumes/{volume}/rows"));
    shell.ok("coracle backup file --volumes");

    shell.refuses("coracle restore file --object pod/db --yes --force", "too little room");
    let volumes = || cluster.field(&["pv"], "{.items[*].metadata.name}");
    eventually("the end of the new volume", || volumes() == volume);
    assert_eq!(shell.ok("ls -A data/volumes"), volume);
    assert_eq!(cluster.field(&["pv", &volume], "{.spec.persistentVolumeReclaimPolicy}"), "Delete");
    shell.ok("umount -l data/volumes");
}
