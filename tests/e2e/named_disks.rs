//! Local volumes on a disk that their class names, and their growth. Needs root.

use serde_json::{Value, json};
use tests::{Cluster, Shell, Up, eventually, give_to_nobody, install};

use crate::pod_network::{kubectl, running, shows};

fn create_class(cluster: &Cluster, name: &str, parameters: &Value) {
    let class = json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": name},
        "provisioner": "coracle.io/local-path", "volumeBindingMode": "WaitForFirstConsumer", "parameters": parameters});
    cluster.kubectl_with(&["create", "-f-"], &class.to_string()).ok();
}

/// A pod and its claim at /d, both with this name.
fn create_pod(cluster: &Cluster, name: &str, class: &str) {
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": {
        "storageClassName": class, "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {
        "containers": [{"name": "c", "image": "coracle/hello:1",
            "volumeMounts": [{"name": "d", "mountPath": "/d"}]}],
        "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": name}}]}});
    for object in [claim, pod] {
        cluster.kubectl_with(&["create", "-f-"], &object.to_string()).ok();
    }
}

#[test]
fn a_volume_on_a_named_disk_goes_through_bin_backup_and_removal() {
    let shell = Shell::new().with_data_dir("data");
    let mut cluster = Up::containers().start_in(&shell.home().join("data"));
    let parameters = json!({"nodePath": shell.home().join("disk"), "pathPattern": "{{ .PVC.Namespace }}/{{ .PVC.Name }}"});
    create_class(&cluster, "disk", &parameters);
    create_pod(&cluster, "db", "disk");
    running(&cluster, "db");
    shell.ok("echo saved >disk/default/db/rows; coracle backup file --volumes");
    shell.ok("echo newer >disk/default/db/rows");

    kubectl(&cluster, "delete pod/db pvc/db").ok();
    eventually("the end of the volume", || kubectl(&cluster, "get pv -oname").ok().is_empty());
    shell.ok("test ! -e disk/default/db; coracle undo pvc/db --yes");
    shows("newer", || kubectl(&cluster, "exec db -- cat /d/rows").stdout);

    shell.ok("mv disk away; mkdir disk");
    create_pod(&cluster, "late", "disk");
    shows("mount that disk", || kubectl(&cluster, "describe pvc late").ok());
    shell.refuses("coracle backup other --volumes", "mount that disk");
    cluster.stop().ok();
    shell.ok("rmdir disk; mv away disk; coracle restore file --data-dir copy");
    assert_eq!(shell.ok("cat copy/volumes/*/rows disk/default/db/rows"), "saved\nnewer");

    shell.ok("coracle restore file --force");
    assert_eq!(shell.ok("cat disk/default/db/rows"), "saved");
    shell.ok("coracle restore --undo");
    assert!(shell.ok("coracle rm --data-dir data 2>&1").contains("disk/default/db"));
    assert!(shell.ok("coracle restore file 2>&1").contains("keeps its files"));
    cluster.restart();
    shows("newer", || kubectl(&cluster, "exec db -- cat /d/rows").stdout);
}

#[test]
fn an_undo_fails_while_a_claim_without_a_workload_lacks_its_files() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = Up::containers().start_in(&shell.home().join("data"));
    let parameters =
        json!({"nodePath": shell.home().join("disk"), "pathPattern": "{{ .PVC.Name }}"});
    create_class(&cluster, "disk", &parameters);
    create_pod(&cluster, "db", "disk");
    running(&cluster, "db");
    shell.ok("touch disk/db/rows");
    kubectl(&cluster, "delete pod/db").ok();
    let undo_without_disk = || {
        kubectl(&cluster, "delete pvc/db").ok();
        eventually("the end of the volume", || kubectl(&cluster, "get pv -oname").ok().is_empty());
        shell.ok("mv disk away");
        shell.refuses("coracle undo pvc/db --yes --timeout 3s", "have not returned from the bin");
    };
    undo_without_disk();
    shell.ok("mv away disk && coracle undo pvc/db --yes && test -e disk/db/rows");

    undo_without_disk();
    shows("\"create\"", || kubectl(&cluster, "get nodes -ojson").ok());
    shell.ok("rm data/volumes/.bin/[0-9]*");
    shows("has removed its files", || kubectl(&cluster, "get events -A").ok());
    shell.refuses("coracle undo pvc/db --yes --timeout 1s", "have not returned from the bin");

    // No empty directory goes to the bin in the place of the lost files.
    kubectl(&cluster, "delete pvc/db").ok();
    eventually("the end of the volume", || kubectl(&cluster, "get pv -oname").ok().is_empty());
    shell.refuses("coracle undo pvc/db --yes", "nothing was changed");
}

#[test]
fn a_pattern_places_and_releases_volumes_without_root() {
    let home = tempfile::tempdir().expect("a temporary directory");
    give_to_nobody(home.path());
    let up = Up::containers().as_nobody(install(home.path()));
    tests::require_user_namespaces();
    let cluster = up.start();
    let disk = home.path().join("disk");
    for (name, node_path) in [("named", json!(disk)), ("own", json!(""))] {
        let parameters = json!({"nodePath": node_path, "pathPattern": "{{ .PVC.Name }}"});
        create_class(&cluster, name, &parameters);
        create_pod(&cluster, name, name);
        shows("Running", || cluster.field(&["pod", name], "{.status.phase}"));
    }
    std::fs::write(disk.join("named/rows"), "saved").expect("the volume is on the disk");
    shows("saved", || kubectl(&cluster, "exec named -- cat /d/rows").stdout);
    kubectl(&cluster, "delete pods,pvc --all").ok();
    eventually("the end of the volumes", || kubectl(&cluster, "get pv -oname").ok().is_empty());
    assert!(!disk.join("named").exists());
}

#[test]
fn a_claim_of_k3s_follows_its_config_map_grows_and_is_pinned_by_an_undo() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = Up::containers().arg("--local-path-class").start_in(&shell.home().join("data"));
    let paths =
        json!({"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": [shell.home().join("disk")]});
    let config = format!("--from-literal=config.json={}", json!({"nodePathMap": [paths]}));
    let setup = "--from-literal=setup=chown 999 $VOL_DIR";
    cluster
        .kubectl(&["-nkube-system", "create", "configmap", "local-path-config", &config, setup])
        .ok();
    shows("local-path (default)", || kubectl(&cluster, "get storageclasses").ok());
    let before = shell.ok("date -u +%FT%T.%6NZ");
    create_pod(&cluster, "db", "local-path");
    running(&cluster, "db");
    shows("its setup is not run", || kubectl(&cluster, "describe pvc db").ok());
    let name = cluster.field(&["pvc", "db"], "{.spec.volumeName}");
    assert!(cluster.field(&["pv", &name], "{.spec.local.path}").ends_with("_default_db"));
    shell.ok(&format!("touch disk/{name}_default_db/rows"));

    let larger = json!({"spec": {"resources": {"requests": {"storage": "2Gi"}}}});
    cluster.kubectl(&["patch", "pvc", "db", "-p", &larger.to_string()]).ok();
    shows("VolumeResizeSuccessful", || kubectl(&cluster, "describe pvc db").ok());
    let status = "{.status.capacity.storage}{.status.conditions[?(@.type=='Resizing')]}";
    assert_eq!(cluster.field(&["pvc", "db"], status), "2Gi");
    assert_eq!(cluster.field(&["pv", &name], "{.spec.capacity.storage}"), "2Gi");

    shell.ok(&format!("coracle undo -n default --to {before} --yes"));
    eventually("the end of the volume", || kubectl(&cluster, "get pv -oname").ok().is_empty());
    shell.ok(&format!("ls data/volumes/.bin/pinned-{name} disk/.coracle-volumes/*/released/rows"));
}

#[test]
fn a_cluster_of_kind_serves_a_class_of_kinds_provisioner() {
    let shell = Shell::new();
    shell.ok("kind create cluster");
    let class = json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {"name": "gp2"}, "provisioner": "rancher.io/local-path"});
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "db"}, "spec": {
        "storageClassName": "gp2", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    for object in [class, claim] {
        shell.ok(&format!("echo '{object}' | kubectl create -f-"));
    }
    shows("Bound", || shell.ok("kubectl get pvc db"));
    shell.ok("kubectl delete pvc db");
    eventually("the end of the volume", || shell.ok("kubectl get pv -oname").is_empty());
}

#[test]
fn no_name_of_a_claim_leads_to_the_files_of_another_namespace() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = Up::containers().start_in(&shell.home().join("data"));
    let parameters = json!({"nodePath": shell.home().join("disk"), "pathPattern": "{{ .PVC.Namespace }}-{{ .PVC.Name }}"});
    create_class(&cluster, "disk", &parameters);
    let node = cluster.field(&["nodes"], "{.items[0].metadata.name}");
    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": "db", "annotations": {"volume.kubernetes.io/selected-node": node}},
        "spec": {"storageClassName": "disk", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    kubectl(&cluster, "create namespace default-prod").ok();
    cluster.kubectl_with(&["create", "-ndefault-prod", "-f-"], &claim.to_string()).ok();
    shows("Bound", || kubectl(&cluster, "get pvc -ndefault-prod").ok());
    shell.ok("echo live >disk/default-prod-db/rows; mkdir disk/default-old-db");

    create_pod(&cluster, "prod-db", "disk");
    shows("a volume of another namespace", || kubectl(&cluster, "describe pvc prod-db").ok());
    create_pod(&cluster, "old-db", "disk");
    shows("the directory exists", || kubectl(&cluster, "describe pvc old-db").ok());
    assert_eq!(cluster.field(&["pvc"], "{.items[*].status.phase}"), "Pending Pending");

    kubectl(&cluster, "annotate storageclass disk allowUnsafePathPattern=true").ok();
    shows("live", || kubectl(&cluster, "exec prod-db -- cat /d/rows").stdout);

    let status = || shell.run("coracle status").stdout;
    assert!(!status().contains("reaches its files"));
    kubectl(&cluster, "annotate storageclass disk allowUnsafePathPattern-").ok();
    shows("the claim default/prod-db reaches its files", status);
}

#[test]
fn no_user_of_the_host_reaches_a_new_volume_and_status_names_an_old_one() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = Up::containers().start_in(&shell.home().join("data"));
    shell.ok("chmod 711 .; mkdir -m755 empty used used/photos; mkdir -m777 used/old.default");
    for disk in ["empty", "used"] {
        let pattern = "{{ .PVC.Name }}.{{ .PVC.Namespace }}";
        let parameters = json!({"nodePath": shell.home().join(disk), "pathPattern": pattern});
        create_class(&cluster, disk, &parameters);
    }
    for (claim, disk) in [("first", "empty"), ("second", "used"), ("old", "used")] {
        create_pod(&cluster, claim, disk);
        running(&cluster, claim);
        kubectl(&cluster, &format!("exec {claim} -- touch /d/rows")).ok();
        shell.ok(&format!("test -e {disk}/{claim}.default/rows"));
    }
    let list = |path: &str| format!("setpriv --reuid 4321 --regid 4321 --clear-groups ls {path}/");
    shell.refuses(&list("empty/first.default"), "Permission denied");
    shell.refuses(&list("used/second.default"), "Permission denied");
    shell.ok(&list("used/photos"));

    shell.ok(&list("used/old.default"));
    shows("ExposedVolume", || kubectl(&cluster, "describe pod old").ok());
    let status = shell.run("coracle status").stdout;
    assert!(status.contains("used/old.default\n") && status.contains("chmod o-rwx"), "{status}");
    shell.ok("chmod o-rwx used");
    assert!(!shell.run("coracle status").stdout.contains("chmod o-rwx"));
}

#[test]
fn the_patterns_path_has_the_claims_files_after_a_partial_restore_and_its_undo() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = Up::containers().start_in(&shell.home().join("data"));
    let pattern = "{{ .PVC.Namespace }}/{{ .PVC.Name }}";
    let parameters = json!({"nodePath": shell.home().join("disk"), "pathPattern": pattern});
    create_class(&cluster, "disk", &parameters);
    create_pod(&cluster, "db", "disk");
    running(&cluster, "db");
    shell.ok("echo saved >disk/default/db/rows; coracle backup file --volumes");
    shell.ok("echo ruined >disk/default/db/rows");
    let at_path = || shell.run("cat disk/default/db/rows").stdout;

    let report = shell.ok("coracle restore file --object pod/db --yes --force");
    shows("saved", || kubectl(&cluster, "exec db -- cat /d/rows").stdout);
    assert_eq!(shell.ok("cat disk/default/*/rows"), "saved");
    let undo = report.rsplit('`').find(|quoted| quoted.starts_with("coracle undo "));
    shell.ok(&format!("{} --force --yes", undo.expect("the way back")));
    shows("ruined", || kubectl(&cluster, "exec db -- cat /d/rows").stdout);
    assert_eq!(at_path().trim(), "ruined");

    // Without a pod, the provisioner orders the move.
    kubectl(&cluster, "delete pod/db").ok();
    shell.ok("coracle restore file --object pvc/db --yes --force");
    shows("saved", at_path);

    // The parked volumes do not keep the restored one from leaving the bin.
    kubectl(&cluster, "delete pvc/db").ok();
    eventually("the bin", || !shell.home().join("disk/default/db").exists());
    shell.ok("coracle undo pvc/db --yes");
    shows("saved", at_path);
}

#[test]
fn a_restore_recreates_the_path_without_the_disks_directory_or_the_class() {
    let shell = Shell::new().with_data_dir("data");
    let mut cluster = Up::containers().start_in(&shell.home().join("data"));
    let pattern = "{{ .PVC.Namespace }}/{{ .PVC.Name }}";
    let parameters = json!({"nodePath": shell.home().join("disk"), "pathPattern": pattern});
    create_class(&cluster, "disk", &parameters);
    create_pod(&cluster, "db", "disk");
    running(&cluster, "db");
    shell.ok("echo saved >disk/default/db/rows; coracle backup file --volumes");

    kubectl(&cluster, "delete storageclass disk").ok();
    shell.ok(
        "echo ruined >disk/default/db/rows; coracle restore file --object pod/db --yes --force",
    );
    assert_eq!(shell.ok("cat disk/default/db/rows"), "saved");

    // As on a new host.
    cluster.stop().ok();
    shell.ok("coracle rm --data-dir data; rm -r disk; coracle restore file");
    assert_eq!(shell.ok("cat disk/default/db/rows"), "saved");
    cluster.restart();
    shows("saved", || kubectl(&cluster, "exec db -- cat /d/rows").stdout);
}
