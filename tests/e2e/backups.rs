//! Backups after the loss of a host, and the guards of their files and repositories.

use tests::{Shell, Up};

use crate::released::RELEASED;

/// Defines `keys RESOURCE`, which prints a configuration with a new key.
const KEYS: &str = r#"keys() { echo "{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: [{resources: ['$1'],
  providers: [{aesgcm: {keys: [{name: a, secret: '$(head -c 32 /dev/urandom | base64)'}]}}, {identity: {}}]}]}"; }"#;

const PROJECT: &str = r#"mkdir -p project/{one,two,plugins}; cd project
version='apiVersion: apiserver.config.k8s.io/v1'
keys secrets >keys.yaml
for name in one two; do echo "{apiVersion: v1, kind: Secret, metadata: {name: $name}}" >$name/a.yaml; done
echo "{$version, kind: AdmissionConfiguration, plugins: [{name: ValidatingAdmissionWebhook, path: plugins/hook.yaml}]}" >admission.yaml
echo "{$version, kind: WebhookAdmissionConfiguration, kubeConfigFile: users.yaml}" >plugins/hook.yaml
echo "{apiVersion: v1, kind: Config, users: [{name: '*', user: {tokenFile: $PWD/token}}]}" >users.yaml
echo "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}" >audit.yaml
echo secret >token; chmod 644 plugins/hook.yaml
coracle up -d --runtime none --apply one --apply two/a.yaml --admission-control-config-file admission.yaml \
  --audit-policy-file audit.yaml --audit-log-path /var/lib/coracle/audit/audit.log \
  --kube-apiserver-arg encryption-provider-config=keys.yaml"#;

/// A shell whose commands mean the default cluster, restored from an earlier release's backup. Its further nodes have
/// claims on the host's `/tmp`, which no test should save.
fn restored() -> Shell {
    let shell = Shell::new().with_data_dir("/var/lib/coracle");
    shell.ok(&format!("cp {RELEASED}/backup-b05d2b5.tar.gz old; coracle restore old"));
    shell
}

#[test]
fn a_backup_holds_the_files_of_its_settings_and_those_that_they_name() {
    let shell = Shell::new();
    shell.ok(&format!("{KEYS}\n{PROJECT}\nkubectl create secret generic kept; kubectl delete secret one two; coracle down"));
    shell.refuses("mv project/token .; coracle backup first", "project/token is missing");
    shell.ok("mv token project; coracle backup - >first; coracle rm --all; rm -r project");
    shell.ok("cat first | coracle restore - --data-dir between; mv between moved");
    shell.ok("coracle backup second --data-dir moved; mv moved again");
    shell
        .ok("coracle start --data-dir again; kubectl get secret kept; coracle rm --data-dir again");
    shell.ok("cat second | coracle backup verify -; test ! -e ./-");

    shell.ok("coracle up -d --cluster other --runtime hollow; coracle down other");
    let printed =
        shell.ok("coracle restore second --force --cluster other | sed -n 's/^start it with: //p'");
    assert_eq!(shell.ok("find clusters/other -name hook.yaml -printf %m"), "644");
    assert!(printed.contains("other/data/audit/audit.log"), "{printed}");
    for start in ["coracle start other", &format!("{printed} -d")] {
        shell.ok(&format!("{start}; kubectl get secret kept; kubectl delete secret one two"));
        assert_eq!(shell.ok("kubectl get nodes -o name; coracle down other >&2"), "");
    }
}

#[test]
fn a_backup_whose_keys_do_not_fit_is_neither_saved_nor_intact() {
    let shell = restored();
    shell.ok("coracle backup --no-volumes --repository series");
    let before = shell.ok("ls series/backups");
    shell.ok(&format!("{KEYS}; keys secrets >$CORACLE_DATA_DIR/pki/encryption.yaml"));
    shell.refuses(
        "coracle backup --no-volumes --repository series --keep 1",
        "decrypts /registry/secrets/",
    );
    assert_eq!(shell.ok("ls series/backups"), before);
    shell.ok("coracle backup --no-volumes --repository series --keep 1 --allow-incomplete");
    assert_eq!(shell.ok("ls series/backups | head -n -1"), before);
    shell.refuses("coracle restore --repository series --force", "--allow-incomplete");
    shell.ok("coracle restore --repository series --force --allow-incomplete");
    shell.ok("zcat old | tar --delete data/pki/encryption.yaml | gzip >keyless");
    shell.refuses("coracle backup verify keyless", "lacks the key");
    assert!(shell.ok("coracle restore keyless --force 2>&1").contains("the backup is incomplete"));
}

#[test]
fn a_cluster_that_encrypts_everything_is_checked_too() {
    let shell = Shell::new();
    shell.ok(&format!("{KEYS}; keys '*.*' >keys"));
    shell.ok("coracle up -d --runtime none --encryption-provider-config keys --service-cluster-ip-range 10.50.0.0/24");
    shell.ok("coracle backup --repository series");
    shell.refuses(&format!("{KEYS}; keys '*.*' >keys; coracle backup file"), "not saved");
}

#[test]
fn files_at_default_places_are_held() {
    let shell = restored();
    let script = "mkdir -p etc/coracle etc/rancher/k3s; mount --bind etc /etc; echo A=b >/etc/coracle/up.env
        cp $CORACLE_DATA_DIR/pki/ca.crt /etc/rancher/k3s; echo 'configs: {a.example: {tls: {ca_file: ca.crt}}}' >/etc/rancher/k3s/registries.yaml
        coracle backup new --no-volumes; rm -r etc/*; coracle restore new --data-dir there 2>&1";
    std::fs::write(shell.home().join("script"), script).expect("writable");
    let said = shell.ok("unshare --mount bash -e script");
    assert!(said.contains("/etc/coracle/up.env") && said.contains("--private-registry="), "{said}");
    assert_eq!(shell.ok("cat there/restored-inputs/service/0/up.env"), "A=b");
    shell.ok(r#"cmp there/pki/ca.crt $(cut -d '"' -f 2 there/restored-inputs/private-registry/0/registries.yaml)"#);
}

#[test]
fn earlier_backups_open_and_their_repository_keeps_its_history() {
    let shell = Shell::new();
    shell.ok(&format!("mkdir series; tar -C series -xf {RELEASED}/repository-b05d2b5.tar.gz"));
    for (source, name) in
        [("--repository series", "own"), (&format!("{RELEASED}/backup-9b92b34.tar.gz"), "other")]
    {
        shell.ok(&format!(
            "coracle backup verify {source}; coracle restore {source} --data-dir {name}"
        ));
        assert_eq!(shell.ok(&format!("cat {name}/volumes/*/file")), "kept");
    }
    shell
        .refuses("coracle backup --repository series --keep 1 --data-dir other", "another cluster");
    shell.ok("coracle backup --no-volumes --repository series --data-dir own");
    let said = shell.ok("coproc { exec coracle backup --repository series --keep 1 --every 1h --data-dir own 2>&1; }
        grep -m 1 -E 'due|saved|failed' <&${COPROC[0]}; kill $!");
    assert!(said.contains("is due in 5"), "{said}");
    assert_eq!(shell.ok("ls series/backups | wc -l"), "2");
}

#[test]
fn a_backup_names_the_claims_that_it_lacks_and_replaces_no_complete_one() {
    let shell = Shell::new();
    let create = |name: &str, provisioner: &str, source: serde_json::Value| {
        let own = serde_json::json!({"key": "kubernetes.io/hostname", "operator": "In", "values": ["away"]});
        let size = serde_json::json!({"storage": "1Mi"});
        let mut volume = serde_json::json!({"apiVersion": "v1", "kind": "PersistentVolume",
            "metadata": {"name": format!("pvc-{name}"), "annotations": {"pv.kubernetes.io/provisioned-by": provisioner}},
            "spec": source});
        volume["spec"]["accessModes"] = serde_json::json!(["ReadWriteOnce"]);
        volume["spec"]["capacity"] = size.clone();
        volume["spec"]["persistentVolumeReclaimPolicy"] = "Retain".into();
        volume["spec"]["nodeAffinity"] =
            serde_json::json!({"required": {"nodeSelectorTerms": [{"matchExpressions": [own]}]}});
        let claim = serde_json::json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": size},
                "storageClassName": "", "volumeName": format!("pvc-{name}")}});
        shell.ok(&format!(
            "echo '{volume}{claim}' | kubectl create -f -; kubectl wait pv/pvc-{name} --for=jsonpath={{.status.phase}}=Bound"
        ));
    };
    shell.ok("coracle up -d --runtime none");
    create(
        "foreign",
        "example.com",
        serde_json::json!({"csi": {"driver": "example.com", "volumeHandle": "1"}}),
    );
    let said = shell.ok("coracle backup file 2>&1; cp file complete");
    assert!(said.contains("by other means: default/foreign (example.com)"), "{said}");

    create(
        "local",
        "coracle.io/local-path",
        serde_json::json!({"hostPath": {"path": "/v/pvc-local"}}),
    );
    for place in ["file", "--repository series"] {
        shell.refuses(
            &format!("coracle backup {place}"),
            "default/local on node away cannot be read",
        );
    }
    shell.ok("cmp file complete; coracle backup ls --repository series | grep incomplete");
    shell.refuses("coracle backup verify file.incomplete", "default/local");
    shell.ok("coracle backup file --no-volumes; kubectl annotate pvc local coracle.io/backup=false; coracle backup file");

    // A released volume of a deleted node is no gap.
    shell.ok("kubectl delete pvc local; kubectl wait pv/pvc-local --for=jsonpath={.status.phase}=Released; coracle backup file");
}

#[test]
fn disks_and_files_of_others_stay() {
    let shell = restored();
    shell.refuses("echo mine >notes; coracle backup notes", "is not a backup");
    shell.ok("cd $CORACLE_DATA_DIR; mount -t tmpfs disk volumes; mkdir volumes/pvc-later; cp ~/notes volumes");
    for place in ["restoring/disk", "store"] {
        let place = format!("$CORACLE_DATA_DIR/{place}");
        shell.ok(&format!("mkdir -p {place}; mount -t tmpfs disk {place}; cp notes {place}"));
        shell.refuses("coracle restore old --force", "file system of its own");
        assert_eq!(shell.ok(&format!("cat {place}/notes; umount {place}")), "mine");
    }
    shell.ok(
        "coracle restore old --force; rm $CORACLE_DATA_DIR/nodes.json; coracle backup old --allow-incomplete",
    );
    assert_eq!(
        shell.ok("cd $CORACLE_DATA_DIR/volumes; cat notes; ls replaced-*; cat pvc-*/file"),
        "mine\npvc-later\nkept"
    );
    assert!(!shell.ok("tar tf old").contains("replaced-"));
    let said = shell.ok("tar xf old store.db; coracle restore store.db --data-dir bare 2>&1");
    assert!(said.contains("no keys") && said.contains("start it with: coracle up"), "{said}");
}

#[test]
fn a_backup_waits_for_a_server_that_is_not_ready_and_then_busy() {
    let shell = Shell::new().with_data_dir("data");
    let cluster = Up::hollow().start_in(&shell.home().join("data"));
    // The pauses are the fault: together they outlast all retries of a client that does not wait.
    shell.ok(&format!(
        "mv data/run.json .; kill -STOP {0}; (sleep 5; mv run.json data; sleep 11; kill -CONT {0}) & coracle backup file",
        cluster.pid()
    ));
}

#[test]
fn the_inputs_of_an_earlier_backup_go_with_their_cluster() {
    let shell = restored();
    shell.ok(r#"coracle rm; tar xf old; mkdir data/config; echo secret,developer,1 >data/config/token-auth-file
        sed -i 's/"up"/"up", "--runtime=none", "--token-auth-file=tokens"/' backup.json
        tar czf old backup.json store.db data"#);
    shell.ok("coracle restore old; coracle start; coracle rm; test ! -e $CORACLE_DATA_DIR");
}
