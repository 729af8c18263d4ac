//! Runs the commands of the manual's pages on backups, services and upgrades that need one host.

use serde_json::json;
use tests::{Cluster, Shell, Up, eventually};

use super::manual::blocks;

const PAGES: &str = concat!(
    include_str!("../../docs/how-to/backup.md"),
    include_str!("../../docs/how-to/service.md"),
    include_str!("../../docs/how-to/upgrade.md"),
);

const NAMED_CLUSTERS: &str = "coracle cluster create dev --merge-kubeconfig
coracle cluster create scale -- --runtime hollow --nodes 3
coracle cluster list
coracle cluster stop dev
coracle cluster start dev
coracle cluster delete scale";

/// The first block of commands below a heading.
fn commands(title: &str) -> Vec<&'static str> {
    let (_, section) = PAGES.split_once(&format!("# {title}\n")).expect(title);
    blocks(section).next().expect("a block")
}

/// A shell whose commands mean the cluster `dev`.
fn shell_of_dev() -> Shell {
    Shell::new().with_data_dir("clusters/dev/data")
}

/// Runs a job on the claim `data` and returns its output.
fn job(cluster: &Cluster, name: &str, args: &[&str]) -> String {
    let mounts = [json!({"name": "d", "mountPath": "/d"})];
    let pod = json!({"spec": {
        "restartPolicy": "Never",
        "securityContext": {"runAsUser": 1000},
        "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}],
        "containers": [{"name": "c", "image": "coracle/hello:1", "args": args, "volumeMounts": mounts}],
    }});
    let job = json!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": pod},
    });
    cluster.kubectl_with(&["create", "--validate=false", "-f-"], &job.to_string()).ok();
    eventually(name, || cluster.field(&["job", name], "{.status.succeeded}") == "1");
    cluster.kubectl(&["logs", &format!("job/{name}")]).ok().trim().to_owned()
}

#[test]
fn a_backup_brings_back_objects_keys_and_volumes_in_another_directory() {
    let shell = shell_of_dev();
    let up = Up::containers().arg("--encrypt-secrets");
    let mut cluster = up.start_in(&shell.home().join("clusters/dev/data"));
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
    });
    cluster.kubectl_with(&["create", "--validate=false", "-f-"], &claim.to_string()).ok();
    cluster.kubectl(&["create", "secret", "generic", "s", "--from-literal=k=v"]).ok();
    job(&cluster, "writer", &["write", "/d/f", "kept"]);
    shell.ok(&commands("Back up to a file").join("\n"));
    shell.refuses("coracle restore cluster.tar.gz --force", "stop it first");
    cluster.stop();
    shell.ok(&commands("Keep a series of backups").join("\n"));

    shell.refuses("coracle restore cluster.tar.gz", "--force");
    shell.refuses("head -c -4 cluster.tar.gz >cut; coracle restore cut --force", "the backup cut");
    shell.ok("rm -r $CORACLE_DATA_DIR/{volumes,store,pki}");
    shell.ok(&commands("Restore").join("\n"));
    assert_eq!(shell.ok("stat -c %a cluster.tar.gz restored/pki/ca.key"), "600\n600");
    assert_eq!(shell.ok("stat -c %u restored/volumes/*/f"), "1000");
    let restored = up.start_in(&shell.home().join("restored"));
    assert_eq!(job(&restored, "reader", &["cat", "/d/f"]), "kept");
    cluster.restart();
    for cluster in [&cluster, &restored] {
        assert_eq!(cluster.field(&["secret", "s"], "{.data.k}"), "dg==");
    }
}

#[test]
fn named_clusters_keep_their_contexts_and_snapshots() {
    let shell = shell_of_dev();
    shell.ok("kubectl config set-context work --cluster=007 --namespace=no");
    let output = shell.ok(NAMED_CLUSTERS);
    assert_eq!(output.matches(" running ").count(), 2, "{output}");
    shell.refuses("coracle cluster create dev", "exists");
    shell.refuses("coracle cluster create bad -- --token-auth-file missing", "missing");
    shell.refuses("coracle cluster delete ..", "lower-case");
    assert_eq!(shell.ok("ls clusters"), "dev");

    // An upgrade writes the binary three times, which is left to the scripts in `tests/trials/operations`.
    assert!(shell.ok(commands("Upgrade one host")[0]).ends_with("nothing to do"));
    shell.refuses(commands("Roll back")[0], "no upgrade");

    let [backup, restore] = commands("Use kubeasz's commands")[..] else { panic!("two commands") };
    shell.ok(&format!("kubectl create configmap a; {backup}; kubectl delete configmap a"));
    shell.ok(&format!("{restore}; kubectl get configmap a; ezctl destroy dev"));
    assert_eq!(shell.ok("kubectl config get-contexts -o name; ls clusters"), "work");
}

#[test]
fn services_are_written_without_their_tokens_and_removed() {
    let shell = shell_of_dev();
    let page = commands("Install a service").join("\n").replace("install", "install --root host");
    let (install, uninstall) = page.rsplit_once('\n').expect("several commands");
    // Run from its place in the host, the binary is not copied there.
    let bin = shell.home().join("host/usr/local/bin");
    std::fs::create_dir_all(&bin).expect("writable");
    tests::install(&bin);
    shell.ok(&format!("PATH={}:$PATH TOKEN=abcdef.0123456789abcdef\n{install}", bin.display()));
    let unit =
        shell.ok("cat host/etc/systemd/system/multi-user.target.wants/coracle-agent.service");
    assert!(unit.contains("--token-file=/etc/coracle/agent.token") && !unit.contains("abcdef"));
    assert_eq!(shell.ok("stat -c '%a %s' host/etc/coracle/agent.token"), "600 23");
    shell.refuses("coracle install --print server --typo", "--typo");
    let of_kind = shell.ok(
        "echo '{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4, nodes: [{}, {role: worker}]}' >kind.yaml
         coracle install --print up --data-dir new --config kind.yaml",
    );
    assert!(of_kind.contains("--isolated-if-new") && of_kind.contains("NoSchedule"), "{of_kind}");
    shell.ok(uninstall);
    assert_eq!(shell.ok("find host/etc ! -type d"), "");
}

#[test]
fn a_users_service_owns_its_directory_until_it_is_uninstalled() {
    let shell = Shell::new();
    let [install, uninstall] = &commands("Install a service without root")[..] else {
        panic!("two commands are expected")
    };
    shell.ok("mkdir -p /run/systemd/system; echo '#!/bin/sh
        echo \"$@\" >>$HOME/calls' >systemctl; chmod +x systemctl
        coracle up -d --runtime none --data-dir data; coracle down --data-dir data");
    let told =
        shell.ok(&format!("{} --data-dir data 2>&1", install.replace("up", "--no-start up")));
    assert!(told.contains("loginctl enable-linger"), "{told}");
    let unit = shell.ok("cat .config/systemd/user/default.target.wants/coracle-up.service");
    let clusters = format!("Environment=CORACLE_CLUSTERS_DIR={}/clusters", shell.home().display());
    assert!(unit.contains(&clusters) && !unit.contains("/usr/local/bin"), "{unit}");
    shell.refuses("coracle rm --data-dir data", "`coracle uninstall --user up`");
    shell.refuses("coracle start --data-dir data", "`systemctl --user start coracle-up.service`");
    shell.refuses("coracle install --user server", "for `up` alone");

    shell.ok("sed -i s/Type=notify/Type=exec/ .config/systemd/user/coracle-up.service");
    assert!(shell.run("coracle doctor --data-dir data").stdout.contains("from an earlier release"));

    shell.ok(uninstall);
    assert_eq!(shell.ok("find .config ! -type d; grep -v '^--user ' calls || true"), "");
    shell.ok("grep 'stop -- coracle-up.service' calls; coracle rm --data-dir data");
}
