//! Backups that are encrypted, and backups as test clusters.

use std::net::TcpListener;

use tests::{Shell, require_tool};

use crate::released::RELEASED;

/// Makes the private keys `key` and `other`, and their public keys `key.pub` and `other.pub`.
const KEYS: &str = "for name in key other; do age-keygen -o $name 2>/dev/null; age-keygen -y $name >$name.pub; done";

fn shell_with_keys() -> Shell {
    require_tool("age");
    let shell = Shell::new();
    shell.ok(KEYS);
    shell
}

#[test]
fn an_encrypted_file_opens_with_age_and_only_with_its_key() {
    let shell = shell_with_keys();
    shell.ok("coracle up -d --runtime none; kubectl create secret generic kept");
    shell.ok("coracle backup sealed --recipient $(cat key.pub); coracle backup sealed --recipients-file key.pub");
    assert!(shell.ok("age -d -i key sealed | tar tz").contains("data/pki/ca.key"));
    shell.refuses("coracle backup sealed", "is an encrypted backup");
    shell.refuses(
        "age -R key.pub key >mine; coracle backup mine --recipients-file key.pub",
        "is not a backup",
    );
    let said = shell.run("coracle backup new --recipient $(tail -1 key)").err();
    assert!(said.contains("private key") && !said.contains("AGE-SECRET"), "{said}");

    for command in
        ["backup verify sealed @", "restore sealed --data-dir new @", "run --from sealed @ -- true"]
    {
        let with = |flags| format!("coracle {}", command.replace('@', flags));
        shell.refuses(&with(""), "give the file of its private key to --identity");
        shell.refuses(&with("--identity other"), "for other keys");
        shell.refuses(&with("--identity key.pub"), "no private X25519 key");
    }
    shell.refuses(
        "head -c -1 sealed >cut; coracle backup verify cut --identity key",
        "cannot use the backup",
    );
    shell.ok("test ! -e new; coracle run --from sealed --identity key -- kubectl get secret kept");
    shell.ok("coracle backup - | age -R other.pub | coracle backup verify - --identity other");
    shell.ok("coracle rm --force; cat sealed | coracle restore - --identity <(cat key); coracle start; kubectl get secret kept");
}

#[test]
fn a_servers_encrypted_repository_is_listed_and_pruned_without_its_key() {
    let shell = shell_with_keys().with_data_dir("data");
    let server = "coracle server --runtime none --node-name one --advertise-address 127.0.0.1 \
        --backup-schedule '* * * * *' --backup-repository all --backup-recipient";
    shell.refuses(&format!("{server} age1typo"), "--backup-recipient: this is no public");
    shell.ok(&format!(
        "{server} $(cat key.pub) >log 2>&1 &
         trap 'kill $!; wait' EXIT
         until coracle backup ls --repository all/one; do kill -0 $!; ((SECONDS < 200)); sleep 1; done"
    ));
    shell.ok("coracle backup --repository all/one --recipients-file key.pub; coracle backup prune --repository all/one --keep 1");
    assert_eq!(shell.ok("coracle backup ls --repository all/one | grep -c encrypted"), "1");
    assert_eq!(shell.ok("head -qn 1 all/one/chunks/* | uniq"), "age-encryption.org/v1");
    shell.refuses("coracle backup --repository all/one", "are encrypted; give --recipient");
    shell.ok("coracle backup --repository plain");
    shell.refuses("coracle backup --repository plain --recipients-file key.pub", "not encrypted");
    shell.refuses("coracle backup verify --repository all/one", "--identity");
    shell
        .refuses("coracle restore --repository all/one --force --identity other", "for other keys");
    shell.ok("coracle run --from all/one --identity key -- kubectl get namespace kube-system");
    shell.refuses("coracle run --from plain --from-backup none -- true", "there is no backup");
    shell.ok("coracle restore --repository all/one --force --identity key");
}

#[test]
fn an_opened_backup_keeps_its_objects_and_reaches_nothing() {
    let shell = Shell::new();
    let world = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = world.local_addr().expect("an address");
    shell.ok(
        "coracle up -d --encrypt-secrets --nodes 2 --runtime hollow --service-cluster-ip-range 10.50.0.0/24
         kubectl create secret generic lost --from-literal a=b; kubectl create namespace doomed
         kubectl create deployment web --image web --replicas 4; kubectl rollout status deployment web
         kubectl create token default >token; coracle token create | tail -1 | grep -oE '[a-z0-9]{6}\\.[a-z0-9]{16}' >join",
    );
    let look = "kubectl get pods,secrets -o jsonpath='{range .items[*]}{.metadata.uid} {.status.phase} {..restartCount} {.data.a};{end}'";
    let before = shell.ok(look);
    shell.ok(&format!(
        r#"kubectl create -f - <<END
---
{{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {{name: v1.a.example}}, spec: {{group: a.example,
  version: v1, groupPriorityMinimum: 1, versionPriority: 1, service: {{namespace: default, name: api}}}}}}
---
{{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {{name: hook}}, webhooks: [{{name: a.b.example,
  sideEffects: None, admissionReviewVersions: [v1], clientConfig: {{url: "https://{address}"}},
  rules: [{{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [limitranges]}}]}}]}}
END
        echo '{{"apiVersion": "v1", "kind": "LimitRange", "metadata": {{"name": "a"}}, "spec": {{"limits": []}}}}' >range
        coracle backup file; kubectl config view --raw --minify >real"#
    ));
    let opened = |flags: &str, script: &str| {
        std::fs::write(shell.home().join("script"), script).expect("writable");
        shell.run(&format!("coracle run --from file {flags} -- bash -e script"))
    };
    let rehearsal = "kubectl create -f range; kubectl delete namespace doomed --timeout 90s; kubectl expose deployment web --port 80
        kubectl scale deployment web --replicas 5; kubectl rollout status deployment web; kubectl logs deployment/web";
    opened("", rehearsal).ok();
    assert_eq!(opened("", &format!("sleep 3; {look}")).ok(), before);
    let said =
        opened("--enable-admission-plugins ValidatingAdmissionWebhook", "kubectl create -f range")
            .err();
    assert!(said.contains("connects to no other server"), "{said}");
    world.set_nonblocking(true).expect("a socket");
    assert!(world.accept().is_err(), "the webhook was called");

    let ask = "kubectl --kubeconfig /dev/null --insecure-skip-tls-verify --server $(kubectl config view --minify -o jsonpath={..server}) auth whoami --token";
    for token in ["token", "join"] {
        shell.ok(&format!("{ask} $(cat {token})"));
        assert!(opened("", &format!("{ask} $(cat {token})")).err().contains("Unauthorized"));
    }
    opened("", "kubectl create token default >copy; kubectl config view --raw -o jsonpath={..certificate-authority-data} >authority").ok();
    shell.refuses(&format!("{ask} $(cat copy)"), "Unauthorized");
    shell.ok("test -s authority; if grep -qf authority real; then false; fi; kubectl get namespace doomed");
}

#[test]
fn an_earlier_releases_backup_opens_with_its_real_node_simulated() {
    let shell = Shell::new();
    let nodes = format!(
        "coracle run --from {RELEASED}/backup-b05d2b5.tar.gz @ -- kubectl get nodes,secrets -o wide"
    );
    assert!(shell.ok(&nodes.replace('@', "")).contains("hollow://"));
    assert!(!shell.ok(&nodes.replace('@', "--level api")).contains("hollow://"));
    let claim = serde_json::json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "new",
        "annotations": {"volume.kubernetes.io/selected-node": "any"}},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    let bind = "kubectl create -f - && kubectl wait pvc/new --for jsonpath={.status.phase}=Bound --timeout 90s";
    shell.ok(&format!(
        "echo '{claim}' | coracle run --from {RELEASED}/backup-b05d2b5.tar.gz -- sh -c '{bind}'"
    ));
}
