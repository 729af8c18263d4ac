//! The programs under upstream's names, with the flags and settings that the units of "Kubernetes The Hard Way" give
//! them. Only the paths differ, and the kubelet simulates its pods.

use std::path::Path;
use std::process::Command;

use serde_json::json;
use tests::{Process, coracle, isolate_network, kubectl, openssl, run, start_member, until};

const ETCD: &str = "--name controller --initial-advertise-peer-urls http://127.0.0.1:2380 \
    --listen-peer-urls http://127.0.0.1:2380 --listen-client-urls http://127.0.0.1:2379 \
    --advertise-client-urls http://127.0.0.1:2379 --initial-cluster-token etcd-cluster-0 \
    --initial-cluster controller=http://127.0.0.1:2380 --initial-cluster-state new --data-dir=store";

const API_SERVER: &str = "--allow-privileged=true --audit-log-maxage=30 --audit-log-maxbackup=3 --audit-log-maxsize=100 \
    --audit-log-path=audit.log --authorization-mode=Node,RBAC --bind-address=0.0.0.0 --client-ca-file=ca.crt \
    --enable-admission-plugins=NamespaceLifecycle,NodeRestriction,LimitRanger,ServiceAccount,DefaultStorageClass,ResourceQuota \
    --etcd-servers=http://127.0.0.1:2379 --event-ttl=1h --encryption-provider-config=encryption.json \
    --kubelet-certificate-authority=ca.crt --kubelet-client-certificate=apiserver-kubelet-client.crt \
    --kubelet-client-key=apiserver-kubelet-client.key --runtime-config=api/all=true --service-account-key-file=sa.crt \
    --service-account-signing-key-file=sa.key --service-account-issuer=https://server.kubernetes.local:6443 \
    --service-node-port-range=30000-32767 --tls-cert-file=apiserver.crt --tls-private-key-file=apiserver.key --v=2";

const CONTROLLERS: &str = "--bind-address=0.0.0.0 --cluster-cidr=10.200.0.0/16 --cluster-name=kubernetes \
    --cluster-signing-cert-file=ca.crt --cluster-signing-key-file=ca.key --kubeconfig=controllers.conf \
    --root-ca-file=ca.crt --service-account-private-key-file=sa.key --service-cluster-ip-range=10.32.0.0/24 \
    --use-service-account-credentials=true --v=2";

const KUBELET: &str = "--config=kubelet.json --kubeconfig=kubelet.conf --v=2 \
    --runtime=hollow --root-dir=node --hostname-override=node-0";

fn write_credentials(directory: &Path) {
    let certs = |line: &str| {
        run(coracle().current_dir(directory).arg("certs").args(line.split(' ')), "").ok()
    };
    certs("init -cert-dir=.");
    let request =
        ["req", "-x509", "-key", "sa.key", "-subj", "/CN=service-accounts", "-out", "sa.crt"];
    run(openssl(&request).current_dir(directory), "").ok();
    for (name, user) in [
        ("admin", "admin -org=system:masters"),
        ("controllers", "system:kube-controller-manager"),
        ("scheduler", "system:kube-scheduler"),
        ("proxy", "system:kube-proxy"),
        ("kubelet", "system:node:node-0 -org=system:nodes"),
    ] {
        let line = format!(
            "kubeconfig user -cert-dir=. -server=https://127.0.0.1:6443 -client-name={user}"
        );
        std::fs::write(directory.join(format!("{name}.conf")), certs(&line)).expect("written");
    }
}

fn write_configurations(directory: &Path) {
    let key = json!({"name": "key1", "secret": "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="});
    let encryption = json!({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration",
        "resources": [{"resources": ["secrets"], "providers": [{"aescbc": {"keys": [key]}}, {"identity": {}}]}]});
    let scheduler = json!({"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
        "clientConnection": {"kubeconfig": "scheduler.conf"}, "leaderElection": {"leaderElect": true}});
    let proxy = json!({"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
        "clientConnection": {"kubeconfig": "proxy.conf"}, "mode": "iptables", "clusterCIDR": "10.200.0.0/16"});
    let kubelet = json!({"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
        "address": "0.0.0.0", "port": 10250, "enableServer": true, "authorization": {"mode": "Webhook"},
        "authentication": {"anonymous": {"enabled": false}, "webhook": {"enabled": true}, "x509": {"clientCAFile": "ca.crt"}},
        "cgroupDriver": "systemd", "containerRuntimeEndpoint": "unix:///var/run/containerd/containerd.sock",
        "failSwapOn": false, "maxPods": 16, "memorySwap": {"swapBehavior": "NoSwap"}, "resolvConf": "/etc/resolv.conf",
        "registerNode": true, "runtimeRequestTimeout": "15m",
        "tlsCertFile": "kubelet-server.crt", "tlsPrivateKeyFile": "kubelet-server.key"});
    for (name, document) in [
        ("encryption", encryption),
        ("scheduler", scheduler),
        ("proxy", proxy),
        ("kubelet", kubelet),
    ] {
        std::fs::write(directory.join(format!("{name}.json")), document.to_string())
            .expect("written");
    }
}

#[test]
fn the_units_of_the_hard_way_start_a_cluster() {
    isolate_network();
    let scratch = tempfile::tempdir().expect("a directory");
    let directory = scratch.path();
    write_credentials(directory);
    write_configurations(directory);
    std::fs::create_dir(directory.join("bin")).expect("made");
    let program = |name: &str, flags: &str| {
        let link = directory.join("bin").join(name);
        std::os::unix::fs::symlink(coracle().get_program(), &link).expect("a link");
        let mut command = Command::new(link);
        command.current_dir(directory).env("CORACLE_POD_LOGS_DIR", "none").args(flags.split(' '));
        command
    };
    let admin = directory.join("admin.conf");
    let eventually_prints = |line: &str, expected: &str| {
        until(line, || {
            let words: Vec<&str> = line.split(' ').collect();
            let answer = run(&mut kubectl(&admin, &directory.join("cache"), &words), "");
            if answer.succeeded() && answer.stdout.contains(expected) {
                Ok(())
            } else {
                Err(answer)
            }
        })
    };

    let _store = start_member(program("etcd", ETCD));
    let mut api = Process::start(program("kube-apiserver", API_SERVER));
    api.wait_for_log("no effect without --audit-policy-file");
    eventually_prints("get --raw /readyz", "ok");
    let mut controllers = Process::start(program("kube-controller-manager", CONTROLLERS));
    controllers.wait_for_log("--cluster-cidr has no effect without --allocate-node-cidrs");
    let _scheduler = Process::start(program("kube-scheduler", "--config=scheduler.json --v=2"));
    let _kubelet = Process::start(program("kubelet", KUBELET));
    let mut proxy = Process::start(program("kube-proxy", "--config=proxy.json"));
    proxy.wait_for_log("serving Services");

    eventually_prints("create deployment web --image=web", "created");
    eventually_prints("get pods -o jsonpath={.items[*].spec.nodeName}", "node-0");
    eventually_prints(
        "get node node-0 -o jsonpath={.status.capacity.pods}/{.spec.podCIDR}/",
        "16//",
    );
    assert!(!directory.join("audit.log").exists());
}
