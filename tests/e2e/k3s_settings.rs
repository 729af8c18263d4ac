//! The settings that installers of k3s give a server.

use std::os::unix::net::UnixDatagram;
use std::process::Command;

use tests::{Process, Shell, eventually};

const FLAGS: &str = "--runtime hollow --node-name one --advertise-address 127.0.0.1 --node-ip 127.0.0.1 \
    --disable-cloud-controller --kubelet-arg cloud-provider=external --kubelet-arg provider-id=cloud://1 \
    --kube-apiserver-arg default-unreachable-toleration-seconds=30 --manifests folder --disable unwanted \
    --etcd-arg heartbeat-interval=500 --etcd-arg election-timeout=5000";

#[test]
fn a_cloud_controller_takes_the_node_over_for_good() {
    let shell = Shell::new().with_data_dir("data");
    let kubectl =
        |line: &str| shell.ok(&format!("kubectl --kubeconfig data/admin.kubeconfig {line}"));
    let node = |path: &str| kubectl(&format!("get node one -o 'jsonpath={{{path}}}'"));
    let start = |pods: &str| {
        shell.start(&format!("coracle server {FLAGS} --max-pods {pods}"));
        eventually("the kubelet has written its status", || node(".status.capacity.pods") == pods);
    };
    for name in ["wanted", "unwanted"] {
        shell.ok(&format!(
            "mkdir -p folder; echo '{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}' >folder/{name}.yaml"
        ));
    }
    start("10");
    assert_eq!(
        kubectl("get namespace wanted unwanted --ignore-not-found -o name"),
        "namespace/wanted"
    );
    assert_eq!(
        kubectl("run web --image web -o 'jsonpath={.spec.tolerations[*].tolerationSeconds}'"),
        "300 30"
    );
    assert_eq!(node(".spec.providerID"), "cloud://1");
    assert_eq!(node(".status.addresses[*].address"), "127.0.0.1 one");

    kubectl("taint node one node.cloudprovider.kubernetes.io/uninitialized-");
    let patch = r#"{"status": {"addresses": [{"type": "InternalIP", "address": "127.0.0.9"}]}}"#;
    kubectl(&format!("patch node one --subresource status --type merge -p '{patch}'"));
    shell.ok("coracle down");
    start("11");
    assert_eq!(node(".status.addresses[*].address"), "127.0.0.9");
    assert!(!node(".spec.taints").contains("uninitialized"));
    shell.ok("coracle down");
}

#[test]
fn the_name_k3s_brings_its_commands_and_hides_nothing() {
    let shell = Shell::new();
    shell.ok("ln -s $(command -v coracle) k3s; echo 'secrets-encryption: true' >config.yaml");
    shell.ok("mkdir -p .kube; echo \"# Coracle's server fills this file.\" >.kube/config");
    let k3s = "HOME=$PWD K3S_CONFIG_FILE=config.yaml ./k3s";
    let server = "server -d own -o k3s.yaml --runtime hollow --node-ip 127.0.0.1";
    let pid = shell.start(&format!("{k3s} {server}"));
    assert_eq!(shell.ok(&format!("cat /proc/{pid}/comm")), "coracle");
    shell.ok("cmp k3s.yaml .kube/config");
    let names = "{.clusters[*].name} {.users[*].name} {.contexts[*].name} {.current-context}";
    assert_eq!(
        shell.ok(&format!("kubectl --kubeconfig k3s.yaml config view -o 'jsonpath={names}'")),
        "default default default default"
    );
    shell.ok("mkdir -p own/server/manifests; echo '# edited' >own/server/manifests/ccm.yaml");
    for (line, expected) in [
        ("--version", "not k3s"),
        ("secrets-encrypt status -d own", "Enabled"),
        ("certificate rotate -d own", "apiserver renewed"),
        ("etcd-snapshot save --name first -d own 2>&1", "own/server/db/snapshots/first-"),
        ("etcd-snapshot ls -d own", "first-"),
    ] {
        assert!(shell.ok(&format!("{k3s} {line}")).contains(expected), "{line}");
    }
    shell.refuses(&format!("{k3s} token list -d other"), "no cluster");
    shell.refuses("ln -s k3s k3d; ./k3d cluster create dev", "this is Coracle, not k3d");

    let kubectl = "kubectl --kubeconfig k3s.yaml --context default";
    let down = "coracle down --data-dir own/coracle";
    let reset = format!("{k3s} server -d own --cluster-reset");
    shell.ok(&format!("{kubectl} create namespace later; {down}"));
    assert!(shell.ok(&reset).contains("the only server"));
    shell.ok(&format!(
        "{reset} --cluster-reset-restore-path $(echo own/server/db/snapshots/first-*)"
    ));
    shell.ok("grep -r edited own/coracle/restored-inputs/manifests");
    let directory = tempfile::tempdir().expect("a directory");
    let socket = directory.path().join("notify");
    let manager = UnixDatagram::bind(&socket).expect("a socket");
    manager.set_nonblocking(true).expect("a socket");
    let service = format!("NOTIFY_SOCKET={}", socket.display());
    shell.refuses(&format!("{service} {reset}"), "once by hand");
    shell.start(&format!("{service} {k3s} {server}"));
    eventually("the service manager is notified", || manager.recv(&mut [0; 16]).is_ok());
    shell.ok(&format!(
        "mkdir links; ln -s ../k3s links/kubectl; PATH=$PWD/links:$PATH {kubectl} get nodes"
    ));
    shell.refuses(&format!("{kubectl} get namespace later"), "not found");
    shell.ok(down);
}

#[test]
fn the_install_script_fetches_one_kubectl_for_all_users() {
    let shell = Shell::new();
    let script = include_str!("../../tools/packaging/install.sh");
    let fetch = script.replace(r#"{ main "$@"; }"#, "target=coracle; fetch_kubectl");
    std::fs::write(shell.home().join("fetch"), fetch).expect("written");
    shell.ok("mount -t tmpfs -o mode=755 cache /var/cache
        version=$(coracle version | grep -o 'v1[.][0-9]*[.]0' | head -n 1)
        mkdir few; ln -s $(command -v coracle id chmod sh) few
        for architecture in amd64 arm64; do
            place=mirror/$version/bin/linux/$architecture; mkdir -p $place
            printf '#!/bin/sh\\necho official\\n' >$place/kubectl
            sha256sum $place/kubectl >$place/kubectl.sha256
        done");
    let mut server = Command::new("python3");
    server.args(["-m", "http.server", "--bind", "127.0.0.1", "8000"]);
    server.current_dir(shell.home().join("mirror"));
    let server = Process::start(server);
    eventually("the mirror", || shell.run("curl -sf --noproxy '*' 127.0.0.1:8000").succeeded());
    let host = "PATH=$PWD/few CORACLE_KUBECTL_MIRROR=http://127.0.0.1:8000";
    shell.ok(&format!("{host} sh fetch"));
    drop(server);
    assert_eq!(shell.ok(&format!("{host} coracle kubectl config")), "official");
    assert_eq!(shell.ok("find /var/cache/coracle ! -perm 755"), "");
}

#[test]
fn requested_tokens_have_a_longest_lifetime_and_those_in_secrets_have_none() {
    let shell = Shell::new().with_data_dir("data");
    let kubectl =
        |line: &str| shell.ok(&format!("kubectl --kubeconfig data/admin.kubeconfig {line}"));
    let server = "coracle server --runtime hollow --node-ip 127.0.0.1 \
        --kube-apiserver-arg service-account-max-token-expiration";
    shell.refuses(&format!("{server}=59m"), "between 1h");
    shell.start(&format!("{server}=2h"));
    kubectl("create serviceaccount app");
    let secret = "---\n{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token, \
        metadata: {name: app, annotations: {kubernetes.io/service-account.name: app}}}";
    shell.ok(&format!("echo '{secret}' >secret.yaml"));
    kubectl("apply -f secret.yaml");
    let stored = "get secret app -o 'jsonpath={.data.token}' | base64 -d";
    eventually("the Secret has a token", || !kubectl(stored).is_empty());
    let lifetime = "cut -d. -f2 | tr _- /+ | jq -R '@base64d | fromjson | .exp - .iat'";
    for (line, seconds) in [
        ("create token app --duration 1h", "3600"),
        ("create token app --duration 9h", "7200"),
        (
            "create token app --duration 9h --bound-object-kind Secret --bound-object-name app",
            "7200",
        ),
        (stored, "4294967296"),
    ] {
        assert_eq!(kubectl(&format!("{line} | {lifetime}")), seconds, "{line}");
    }
    shell.ok("coracle down");
}

#[test]
fn an_agent_joins_by_a_short_token_and_keeps_its_id() {
    let shell = Shell::new().with_data_dir("data");
    let server = "coracle server --runtime none --node-ip 127.0.0.1 --k3s-defaults --k3s-dir k3s --token 12345";
    shell.refuses(&format!("{server} --hardened --data-dir other"), "16 to 256");
    shell.start(server);
    shell.ok("grep 'token is short' log");
    shell.refuses("coracle witness --data-dir w --token-file data/witness-token", "token rotate");
    let agent = "coracle agent -s https://127.0.0.1:6443 -t 12345 --runtime hollow --node-name pi --with-node-id";
    let run_in = |directory: &str| {
        shell.ok(&format!(
            ": >out; {agent} --data-dir {directory} >out & until grep -oE 'pi-[0-9a-f]{{8}} ' out; do kill -0 $!; sleep 0.1; done; kill $!; wait"
        ))
    };
    let name = run_in("first");
    assert_ne!(run_in("second"), name);
    shell.ok("mv first moved");
    assert_eq!(run_in("moved"), name);
    shell.ok("coracle down");
}

const AUTHORITIES: &str = "mkdir -p k3s/server/tls; cd k3s/server/tls
new() { name=$1; shift; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-384 -nodes -days 900 \
  -subj /O=system:masters/CN=$name -keyout $name.key -out $name.crt \"$@\"; }
new root; new middle -CA root.crt -CAkey root.key
for ca in server-ca client-ca; do new $ca -CA middle.crt -CAkey middle.key; cat middle.crt root.crt >>$ca.crt; done
new user -CA client-ca.crt -CAkey client-ca.key -addext basicConstraints=CA:FALSE
openssl genrsa -out service.key 2048";

#[test]
fn a_server_without_a_node_takes_prepared_authorities_and_offers_local_volumes() {
    let shell = Shell::new().with_data_dir("data");
    let server = "coracle server --disable-agent --node-ip 127.0.0.1 --k3s-dir k3s";
    let tls = "k3s/server/tls";
    shell.ok(AUTHORITIES);
    shell.refuses(&format!("mv {tls}/server-ca.key .; {server}"), "one is missing");
    shell.ok(&format!("mv server-ca.key {tls}"));
    shell.start(server);
    shell.ok(&format!("cmp {tls}/service.key data/pki/sa.key"));
    let classes = format!(
        "kubectl --kubeconfig /dev/null -s https://127.0.0.1:6443 --certificate-authority {tls}/root.crt \
         --client-certificate {tls}/user.crt --client-key {tls}/user.key get storageclasses"
    );
    eventually("k3s's class exists", || {
        shell.run(&classes).stdout.contains("rancher.io/local-path")
    });
    let metrics = format!(
        "curl -sk --cert {tls}/user.crt --key {tls}/user.key https://127.0.0.1:10259/metrics"
    );
    eventually("the scheduler has its port", || {
        shell.run(&metrics).stdout.contains("scheduler_pending_pods")
    });
    shell.ok("coracle down");
}
