//! Moves between distributions, k3s's folder of manifests, and agents behind NAT.
//!
//! Upstream's side is in `tests/trials/moving`. Here an export stands in for kubeadm's files.

use std::fs;
use std::net::{TcpListener, TcpStream};

use tests::{Shell, eventually};

const API: &str = "kind: Pod
apiVersion: v1
spec:
  containers:
  - image: registry.k8s.io/kube-apiserver:v1.35.2
    command: [kube-apiserver, --client-ca-file=/pki/ca.crt, --tls-cert-file=/pki/apiserver.crt, --goaway-chance=0.01,
      --service-account-key-file=/pki/sa.pub, --service-account-signing-key-file=/pki/sa.key, --tls-sni-cert-key=/x,
      --service-account-issuer=https://kubernetes.default.svc, --encryption-provider-config=/pki/encryption.yaml]
";

/// Its group begins as a key of kine's own does.
const CHECKS: &str = "---\n{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: checks.health.example.com},
  spec: {group: health.example.com, scope: Namespaced, names: {kind: Check, plural: checks},
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}";

fn start(shell: &Shell, flags: &str) {
    shell.start(&format!("coracle server {flags}"));
}

fn has(shell: &Shell, object: &str) -> bool {
    !shell
        .ok(&format!(
            "kubectl --kubeconfig data/admin.kubeconfig get {object} --ignore-not-found -o name"
        ))
        .is_empty()
}

#[test]
fn an_export_comes_back_with_objects_and_credentials_and_a_damaged_one_changes_nothing() {
    let shell = Shell::new().with_data_dir("data");
    let own = "--runtime hollow --node-name one --cluster-cidr 10.128.0.0/10 --service-cluster-ip-range 10.43.0.0/16";
    start(&shell, &format!("{own} --encrypt-secrets"));
    let kubectl = |line: &str| shell.ok(&format!("kubectl --kubeconfig former.yaml {line}"));
    shell.ok("cp data/admin.kubeconfig former.yaml");
    kubectl("create secret generic password --from-literal word=ahoy");
    kubectl("create deployment web --image web");
    kubectl("-n kube-system create deployment coredns --image coredns");
    fs::write(shell.home().join("checks.yaml"), CHECKS).expect("written");
    kubectl("apply -f checks.yaml");
    kubectl("wait --for condition=Established -f checks.yaml");
    fs::write(
        shell.home().join("check.yaml"),
        "---\n{apiVersion: health.example.com/v1, kind: Check, metadata: {name: a}}",
    )
    .expect("written");
    kubectl("create -f check.yaml");
    kubectl("rollout status deployment/web");
    let listing =
        "get checks,secrets,deployments,replicasets,pods -o jsonpath={..metadata.uid}{..data}";
    let (token, before) = (kubectl("create token default"), kubectl(listing));
    shell.ok("mkdir -p host/etc/kubernetes/manifests; coracle export out; cp -a out/pki host; coracle rm");
    fs::write(shell.home().join("host/etc/kubernetes/manifests/kube-apiserver.yaml"), API)
        .expect("written");

    let import =
        |flags: &str| format!("coracle import --from kubeadm --root host {flags} -- {own}");
    for refusal in ["--without tls-sni-cert-key", "cannot import missing.db"] {
        shell.refuses(&import("--snapshot missing.db"), refusal);
    }
    let import = |flags: &str| import(&format!("--without tls-sni-cert-key {flags}"));
    shell.ok("head -c 40000 out/etcd.db >short.db; mv host/pki/encryption.yaml .");
    shell.refuses(&import("--snapshot out/etcd.db"), "encryption.yaml");
    shell.ok("mv encryption.yaml host/pki");
    shell.refuses(&import("--snapshot short.db"), "cannot import short.db");
    let plan = shell.ok(&import("--snapshot out/etcd.db --dry-run"));
    assert!(
        plan.contains("deployments/kube-system/coredns")
            && plan.contains("--kubernetes-version=1.35"),
        "{plan}"
    );
    assert!(!shell.home().join("data").exists());

    shell.ok(&import("--snapshot out/etcd.db --no-start"));
    shell.ok(&import("--snapshot out/etcd.db"));
    assert_eq!(kubectl(listing), before);
    shell.ok(&format!("kubectl --server https://127.0.0.1:6443 --insecure-skip-tls-verify --token {token} auth whoami"));
    assert!(!has(&shell, "-n kube-system deployment/coredns"));
    shell.refuses(&import("--snapshot out/etcd.db"), "imported already");
    assert!(shell.ok("coracle export again").contains("put back deployments/kube-system/coredns"));
    shell.ok("coracle down");
}

/// A pod and its claim at /d, both called NAME.
const DATABASE: &str = "---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: NAME},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: NAME}, spec: {
  containers: [{name: c, image: coracle/hello:1, volumeMounts: [{name: d, mountPath: /d}]}],
  volumes: [{name: d, persistentVolumeClaim: {claimName: NAME}}]}}";

#[test]
fn a_volume_beside_other_files_of_its_disk_is_closed_through_restores_and_the_bin() {
    let shell = Shell::new().with_data_dir("data");
    let kubectl = "kubectl --kubeconfig data/admin.kubeconfig";
    let read_rows = || {
        eventually("the pod reads its rows", || {
            shell.run(&format!("{kubectl} exec db -- cat /d/rows")).stdout.trim() == "saved"
        });
        let list = "setpriv --reuid 4321 --regid 4321 --clear-groups ls";
        shell.ok(&format!("{list} disk/photos"));
        for volume in shell.ok("ls -d disk/pvc-*").lines() {
            shell.refuses(&format!("{list} {volume}/"), "Permission denied");
        }
    };
    shell.ok("chmod 711 .; mkdir -m755 disk disk/photos");
    let flags = "--runtime containers --node-name one --volumes-dir disk";
    start(&shell, flags);
    shell.ok(&format!("echo '{}' | {kubectl} create -f -", DATABASE.replace("NAME", "db")));
    eventually("the volume", || shell.run("cd disk/pvc-* && echo saved >rows").succeeded());
    read_rows();

    shell.ok("coracle backup file --volumes; cd disk/pvc-*; echo ruined >rows");
    shell.ok("coracle down; coracle restore file --force");
    start(&shell, flags);
    read_rows();

    shell.ok(&format!("{kubectl} delete pod/db pvc/db --now"));
    eventually("the bin", || shell.ok("ls -A disk/.coracle-private").is_empty());
    shell.ok("coracle undo pod/db --yes");
    read_rows();

    shell.ok(
        "(cd disk/pvc-*; echo ruined >rows); coracle restore file --object pod/db --yes --force",
    );
    read_rows();
    shell.ok("coracle down");
}

#[test]
fn volumes_on_a_disk_outlast_a_restore_and_an_import() {
    let shell = Shell::new().with_data_dir("data");
    let kubectl = "kubectl --kubeconfig data/admin.kubeconfig";
    let create = |name: &str| {
        shell.ok(&format!("echo '{}' | {kubectl} create -f -", DATABASE.replace("NAME", name)))
    };
    let exec = |words: &str| {
        eventually(words, || shell.run(&format!("{kubectl} exec {words}")).succeeded());
    };
    let flags = "--runtime containers --node-name one --cluster-cidr 10.244.0.0/16";
    let with_disk = format!("{flags} --encrypt-secrets --volumes-dir disk");
    start(&shell, &with_disk);
    create("old");
    exec("old -- touch /d/saved");
    shell.ok("coracle backup file --volumes");
    exec("old -- mv /d/saved /d/newer");

    let said = shell.ok("coracle restore file --data-dir copy 2>&1");
    assert!(said.contains("disk is left out of the settings"), "{said}");
    assert_eq!(shell.ok("ls copy/volumes/pvc-*"), "saved");
    let said = shell.ok("coracle down; rm -r data; coracle restore file");
    let (_, restored) = said.split_once("start it with: coracle server").expect("a command");
    start(&shell, restored.lines().next().expect("its flags"));
    exec("old -- cat /d/newer");

    shell.ok(&format!("{kubectl} wait --for condition=Ready pod/old"));
    shell.ok("mkdir -p host/etc/kubernetes/manifests; coracle export out; cp -a out/pki host");
    shell.ok("coracle rm; rm -r data");
    fs::write(shell.home().join("host/etc/kubernetes/manifests/kube-apiserver.yaml"), API)
        .expect("written");
    shell.ok(&format!(
        "coracle import --from kubeadm --root host --without tls-sni-cert-key --snapshot out/etcd.db -- {flags}"
    ));
    create("new");
    exec("old -- cat /d/newer");
    exec("new -- touch /d/added");
    let check = "coracle import --from kubeadm --root host --check --wait 1s";
    assert!(shell.ok(check).contains("ready again: 1"));
    shell.ok(&format!("{kubectl} delete pod old --now"));
    shell.refuses(check, "Pod default/old has 0 of 1 pods ready");
    shell.refuses(check, "systemctl enable --now kubelet");
    // An import from this service would need --k3s-command, but the check does not.
    shell.ok(
        r"mkdir host/etc/init.d; printf '#!/sbin/openrc-run\n. /etc/more\n' >host/etc/init.d/k3s",
    );
    let check = check.replace("kubeadm", "k3s");
    shell.refuses(&check, "Pod default/old has 0 of 1 pods ready");
    shell.refuses(&check, "rc-service k3s start");
    let listed = shell.ok("coracle backup imported --volumes; coracle down; tar tf imported");
    assert!(listed.contains("/newer") && listed.contains("/added"), "{listed}");
}

#[test]
fn k3s_file_brings_a_folder_that_is_pruned_and_scheduled_backups() {
    let shell = Shell::new().with_data_dir("data");
    let map = |name: &str| {
        format!("---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}}}\n")
    };
    let write = |name: &str, text: &str| fs::write(shell.home().join(name), text).expect("written");
    shell.ok("mkdir folder; touch folder/hidden.yaml.skip");
    write("folder/hidden.yaml", &map("hidden"));
    write("folder/odd.yaml", &map("odd, colour: red"));
    write("folder/bad.yaml", &map("Bad_Name"));
    write("folder/two.yaml", &(map("stays") + &map("leaves")));
    write(
        "config.yaml",
        "write-kubeconfig: k3s.yaml\nwrite-kubeconfig-mode: 0640\netcd-snapshot-schedule-cron: '@every 10s'\n",
    );
    start(&shell, "--config config.yaml --runtime hollow --node-name one --manifests folder");
    assert_eq!(shell.ok("stat -c %a k3s.yaml"), "640");
    assert!(
        has(&shell, "configmap/leaves")
            && !has(&shell, "configmap/hidden")
            && has(&shell, "crd/helmcharts.helm.cattle.io")
    );
    assert!(has(&shell, "configmap/odd"));
    shell.ok("grep 'unknown fields are ignored: metadata.colour' log");
    write("folder/two.yaml", &map("stays"));
    eventually("the object is pruned", || !has(&shell, "configmap/leaves"));
    assert!(has(&shell, "configmap/stays"));
    eventually("a backup", || {
        shell.run("coracle backup verify --repository data-backups/one").stdout.contains("intact")
    });
    shell.ok("coracle down");
}

/// Is killed amid its first run. Like helm, it fails while the revision of that run is there.
const KILLED_HELM: &str = r#"#!/bin/sh -e
kubectl -n default create secret generic revision
label="kubectl -n default label secret revision owner=helm name=web"
if mkdir "$0.ran"; then
    $label status=pending-install
    kill -KILL $$
fi
$label status=deployed
"#;

#[test]
fn a_killed_helm_does_not_block_its_release() {
    let shell = Shell::new().with_data_dir("data");
    let chart = "---\n{apiVersion: helm.cattle.io/v1, kind: HelmChart,
  metadata: {name: web, namespace: kube-system}, spec: {chart: 'oci://charts.invalid/web', targetNamespace: default, timeout: 1h}}";
    shell.ok("mkdir programs folder; echo 'write-kubeconfig: k3s.yaml' >config.yaml");
    fs::write(shell.home().join("programs/helm"), KILLED_HELM).expect("written");
    fs::write(shell.home().join("folder/web.yaml"), chart).expect("written");
    shell.ok("chmod +x programs/helm");
    let flags = "--config config.yaml --runtime hollow --node-name one --manifests folder";
    shell.ok(&format!("PATH=$PWD/programs:$PATH coracle server {flags} >log 2>&1 &"));
    eventually("the second run installs the chart", || {
        let list = "kubectl --kubeconfig data/admin.kubeconfig get secrets -l status=deployed";
        shell.run(list).stdout.contains("revision")
    });
    shell.ok("coracle down");
}

#[test]
fn an_agent_follows_its_servers_in_version_and_loopback_port() {
    let shell = Shell::new().with_data_dir("data");
    start(&shell, "--runtime none --node-name one --kubernetes-version 1.34 --lb-server-port 7444");
    let get = |port: u16, words: &str| {
        let flags = format!("--kubeconfig data/admin.kubeconfig --server https://127.0.0.1:{port}");
        shell.run(&format!("kubectl {flags} get {words}")).stdout
    };
    eventually("the server's port", || {
        get(7444, "service kubernetes -o yaml").contains("loopback-api")
    });
    let agent = "--server https://127.0.0.1:6443 --token-file data/agent-token --data-dir agent --runtime hollow";
    shell.ok(&format!("coracle agent {agent} --node-name two >agent.log 2>&1 &"));
    eventually("the agent's port and version", || get(6444, "node two").contains("v1.34.0"));
    shell.ok("coracle reset -f --data-dir agent; coracle down");
}

#[test]
fn k3s_places_are_used_and_a_middleware_brings_traefik() {
    let shell = Shell::new().with_data_dir("data");
    let kubectl = "kubectl --kubeconfig data/admin.kubeconfig";
    let web_server = TcpListener::bind("127.0.0.1:443").expect("a free port");
    let is_open = |port: u16| TcpStream::connect(("127.0.0.1", port)).is_ok();
    // Empty archives prevent the download of the charts.
    shell.ok("mkdir -p k3s/agent/images/own k3s/server/static/charts; cd k3s/server/static/charts
        touch traefik-39.0.701+up39.0.7.tgz traefik-crd-39.0.701+up39.0.7.tgz");
    start(
        &shell,
        "--disable servicelb --k3s-dir k3s --k3s-parts traefik-v2-kinds,metrics-pod --ingress --runtime containers --node-name one --helm-job-image coracle/hello:1",
    );
    shell.ok("cmp k3s/server/node-token data/server-token && ls k3s/server/manifests k3s/agent/pod-manifests");
    assert!(
        has(&shell, "nodes -l node-role.kubernetes.io/control-plane=true")
            && has(&shell, "runtimeclass/nvidia")
    );
    assert_eq!(shell.ok(&format!("{kubectl} get --raw /ping")), "pong");

    shell.ok("grep 'port 443 is in use' log");
    drop(web_server);
    for name in ["metrics-server", "local-path-provisioner"] {
        eventually(name, || has(&shell, &format!("-n kube-system deployment/{name}")));
        shell.ok(&format!(
            "{kubectl} -n kube-system wait --for condition=Available deployment/{name}"
        ));
    }

    shell.ok("echo damaged >k3s/agent/images/own/a.tar");
    let is_reported = |text: &str| shell.run("coracle status").stdout.contains(text);
    eventually("the archive is reported", || is_reported("a.tar"));
    shell.ok("coracle image export coracle/hello:1 a.tar; mv a.tar k3s/agent/images/own");
    eventually("the archive is loaded", || !is_reported("a.tar"));

    let guard = "nginx.ingress.kubernetes.io/auth-url=http://login.test";
    shell.ok(&format!("{kubectl} create ingress own --annotation {guard} --rule /=web:80"));
    let middleware =
        "---\n{apiVersion: traefik.containo.us/v1alpha1, kind: Middleware, metadata: {name: a}}";
    shell.ok(&format!("echo '{middleware}' | {kubectl} create -f -"));
    eventually("the Ingress holds Traefik back", || is_reported("default/own"));
    assert!(!has(&shell, "-n kube-system helmchart/traefik"));
    shell.ok(&format!("{kubectl} delete ingress own"));
    eventually("Traefik's chart", || has(&shell, "-n kube-system helmchart/traefik"));

    // These objects stand for those of the chart.
    let label = "coracle.io/awaits-ingress";
    let class = format!(
        "---\n{{apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {{controller: traefik.io/a}}, \
         metadata: {{name: traefik, labels: {{{label}: a}}}}}}"
    );
    shell.ok(&format!("echo '{class}' | {kubectl} create -f -"));
    let is_replaced = || has(&shell, "ingressclasses -l coracle.io/replaces-ingress");
    eventually("the wait for Traefik", || is_reported("once it has a ready pod"));
    assert!(!is_replaced() && is_open(80));
    shell.ok(&format!("{kubectl} -n kube-system run traefik --image coracle/hello:1 -l {label}=a"));
    eventually("Traefik takes over", is_replaced);
    eventually("the port is free", || !is_open(80));
    shell.ok(&format!("{kubectl} delete ingressclass/traefik middlewares.traefik.containo.us/a"));
    eventually("the built-in Ingress is back", || is_open(80));
    eventually("the copy is gone", || !has(&shell, "middlewares.traefik.io/a"));
    shell.ok("coracle down");
    start(
        &shell,
        "--disable servicelb,traefik --k3s-dir k3s --runtime containers --node-name one --helm-job-image coracle/hello:1",
    );
    eventually("a disabled Traefik is removed", || {
        !has(&shell, "-n kube-system helmchart/traefik")
    });
    assert!(has(&shell, "-n kube-system helmchart/traefik-crd"));
    shell.ok("coracle rm; test ! -L k3s/server/node-token");
}

#[test]
fn a_new_server_joins_only_with_the_version_of_its_cluster() {
    let shell = Shell::new().with_data_dir("data");
    start(&shell, "--runtime none --node-name one --kubernetes-version 1.34");
    let second = "--server https://127.0.0.1:6443 --token-file data/server-token --data-dir two --node-name two \
        --runtime none --secure-port 7443 --client-port 7379 --peer-port 7380";
    shell.refuses(&format!("coracle server {second}"), "--kubernetes-version 1.34");
    start(&shell, &format!("{second} --kubernetes-version 1.34"));
    shell.ok("coracle down --data-dir two; coracle down");
}

#[test]
fn logs_come_through_the_tunnel_of_an_agent_that_cannot_be_dialled() {
    let shell = Shell::new().with_data_dir("data");
    start(&shell, "--runtime none --node-name one --agents-without proxy");
    let agent = "--server https://127.0.0.1:6443 --token-file data/agent-token --data-dir agent --runtime hollow";
    shell.ok(&format!("coracle agent {agent} --node-name far --node-ip 203.0.113.9 --node-external-ip 203.0.113.10 >agent.log 2>&1 &"));
    let kubectl = "kubectl --kubeconfig data/admin.kubeconfig";
    let stats = format!("{kubectl} --request-timeout 5s get --raw /api/v1/nodes/far/proxy/healthz");
    eventually("the kubelet answers", || shell.run(&stats).stdout == "ok");
    assert!(shell.ok(&format!("{kubectl} get node far -o wide")).contains("203.0.113.10"));
    shell.refuses(&format!("{kubectl} get --raw /coracle/v1/tunnel"), "certificate of a node");
    shell.ok("grep 'agents-without asks' agent.log");
    shell.ok("coracle reset -f --data-dir agent; coracle down");
}

#[test]
fn servers_with_copied_authorities_share_an_etcd_and_a_reset_takes_the_node_along() {
    let shell = Shell::new().with_data_dir("data");
    let etcd = "http://127.0.0.1:3379";
    shell.ok(&format!("coracle store --data-dir etcd --listen-client-urls {etcd} --advertise-client-urls {etcd} >etcd.log 2>&1 & echo $! >etcd.pid"));
    let flags = |number: u8| {
        format!(
            "--runtime hollow --etcd-servers {etcd} --node-name m{number} --bind-address 127.0.0.{number}"
        )
    };
    start(&shell, &flags(1));
    eventually("the authority is published", || {
        has(&shell, "-n kube-system configmap/kube-root-ca.crt")
    });
    shell.ok("mkdir -p second/pki; cp data/pki/ca.* data/pki/sa.* data/pki/front-proxy-ca.* second/pki; rm log");
    start(&shell, &format!("{} --data-dir second", flags(2)));
    assert!(has(&shell, "node/m2"));
    shell.ok("coracle reset -f --data-dir second");
    assert!(!has(&shell, "node/m2") && has(&shell, "node/m1"));
    shell.ok("coracle reset -f; kill $(cat etcd.pid)");
}

#[test]
fn a_backup_passes_over_a_member_of_an_external_store_that_is_cut_off() {
    let shell = Shell::new().with_data_dir("data");
    let url = |port: u16| format!("http://127.0.0.1:{port}");
    let (alone, healthy) = (url(3379), url(4379));
    let store = |name: &str, port: u16, flags: &str| {
        let (client, peer) = (url(port), url(port + 1));
        shell.ok(&format!(
            "coracle store --name {name} --data-dir {name} --listen-client-urls {client} --advertise-client-urls {client} \
                --listen-peer-urls {peer} --initial-advertise-peer-urls {peer} {flags} >{name}.log 2>&1 & echo $! >{name}.pid"
        ));
    };
    store("healthy", 4379, "");
    start(&shell, &format!("--runtime none --etcd-servers {alone},{healthy}"));
    shell.ok("kubectl --kubeconfig data/admin.kubeconfig create configmap latest");
    // A store of its own, which has none of these writes, stands for a member that is far behind.
    let pair = format!("--initial-cluster alone={},lost={}", url(3380), url(5380));
    store("alone", 3379, &pair);
    store("lost", 5379, &pair);
    eventually("the pair", || {
        shell.run(&format!("CORACLE_DATA_DIR= coracle ctl --endpoints {alone} put a b")).succeeded()
    });
    shell.ok("kill -9 $(cat lost.pid)");
    shell.ok("coracle backup all.tar.gz; coracle down; kill $(cat alone.pid healthy.pid)");
    shell.ok("tar -xzOf all.tar.gz | grep -ac configmaps/default/latest");
}
