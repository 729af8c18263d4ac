//! Several nodes with real containers on one machine, with and without root. Each test has a network of its own.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};
use tests::{Answer, Cluster, Up, coracle, eventually, get, run, sharing_users_with, shims, until};

use super::rootless::{Installed, prepare_host};
use super::security::{Credential, certificate, status};
use super::streams::sh;

/// Leads to the hostPort 80 of node 2.
const PUBLISHED: &str = "127.0.0.1:8082";
const NODE_PORT: &str = "127.0.0.1:30080";

fn three_nodes(up: Up) -> Up {
    // Port 80 of the first node is its own only if it is published.
    let flags =
        ["--nodes=3", "--publish=8081:80", "--publish=8082:80@2", "--node-label=tier=gold@2"];
    flags.into_iter().fold(up, Up::arg)
}

fn node(cluster: &Cluster, words: &[&str]) -> Answer {
    run(coracle().arg("node").args(words).arg("--data-dir").arg(&cluster.data_dir), "")
}

fn certs(cluster: &Cluster, line: &str) -> Answer {
    run(coracle().arg("certs").args(line.split(' ')).arg("--data-dir").arg(&cluster.data_dir), "")
}

fn create(cluster: &Cluster, object: &Value) {
    cluster.kubectl_with(&["create", "-f", "-"], &object.to_string()).ok();
}

/// A pod with the hostPort 80 on every node, behind the Service `web`.
fn deploy(cluster: &Cluster) {
    let labels = json!({"app": "web"});
    let container = json!({
        "name": "main",
        "image": "coracle/hello:1",
        "ports": [{"containerPort": 8080, "hostPort": 80}],
        "readinessProbe": {"httpGet": {"path": "/", "port": 8080}, "periodSeconds": 1},
    });
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [container]}});
    let set = json!({
        "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "web"},
        "spec": {"selector": {"matchLabels": labels}, "template": template},
    });
    let port = json!({"port": 80, "targetPort": 8080, "nodePort": 30080});
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"},
        "spec": {"type": "NodePort", "externalTrafficPolicy": "Local", "selector": labels, "ports": [port]},
    });
    create(cluster, &set);
    create(cluster, &service);
}

struct Pod {
    name: String,
    address: String,
    container: String,
}

/// Waits until the DaemonSet's pod on a node is ready.
fn pod_on(cluster: &Cluster, node: &str) -> Pod {
    let selector = format!("--field-selector=spec.nodeName={node}");
    until("a ready pod", || {
        let list =
            cluster.kubectl(&["get", "pods", "-l", "app=web", &selector, "-o", "json"]).json();
        let text = |pointer: &str| list["items"][0].pointer(pointer)?.as_str().map(str::to_owned);
        let is_ready = list["items"][0]["status"]["containerStatuses"][0]["ready"] == true;
        let read = || {
            Some(Pod {
                name: text("/metadata/name")?,
                address: text("/status/podIP")?,
                container: text("/status/containerStatuses/0/containerID")?,
            })
        };
        read().filter(|_| is_ready).ok_or_else(|| list.to_string())
    })
}

fn is_answered_by(address: &str, pod: &Pod) -> bool {
    get(address).is_ok_and(|answer| answer.body.contains(&pod.name))
}

fn fetch(cluster: &Cluster, client: &Pod, address: &str) -> Answer {
    sh(cluster, &client.name, &format!("wget -T 1 -qO- {address}"))
}

/// Returns the pods of the three nodes.
fn check_traffic(cluster: &Cluster) -> [Pod; 3] {
    let first = fs::read_to_string(cluster.data_dir.join("node-name")).expect("a name");
    let pods = [first.as_str(), "node-2", "node-3"].map(|node| pod_on(cluster, node));
    for (client, server) in pods.iter().zip(pods.iter().cycle().skip(1)) {
        let address = format!("{}:8080", server.address);
        until("another node's answer", || {
            let answer = fetch(cluster, client, &address);
            if answer.stdout.contains(&server.name) { Ok(()) } else { Err(answer) }
        });
        assert!(cluster.kubectl(&["logs", &server.name]).ok().contains("GET / 200"));
        eventually("every node behind the node port", || is_answered_by(NODE_PORT, server));
    }
    eventually("DNS and the Service", || fetch(cluster, &pods[2], "web").succeeded());
    assert!(is_answered_by("127.0.0.1:8081", &pods[0]) && is_answered_by(PUBLISHED, &pods[1]));
    let third = cluster.field(&["node", "node-3"], "{.status.addresses[0].address}");
    eventually("a host port", || fetch(cluster, &pods[1], &third).stdout.contains(&pods[2].name));
    pods
}

fn names(cluster: &Cluster, selector: &str) -> String {
    cluster.field(&["nodes", "-l", selector], "{.items[*].metadata.name}")
}

#[test]
fn nodes_run_pods_and_change_at_run_time() {
    let source = tempfile::tempdir().expect("a temporary directory");
    fs::write(source.path().join("file"), "mounted").expect("written");
    let mount = format!("--mount={}:/coracle-test:ro@3", source.path().display());
    let mut cluster = three_nodes(Up::containers()).arg(mount).start();
    assert_eq!(names(&cluster, "tier=gold"), "node-2");
    deploy(&cluster);
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
    });
    create(&cluster, &claim);
    let mounts =
        ["data", "host"].map(|name| json!({"name": name, "mountPath": format!("/{name}")}));
    let spec = json!({
        "nodeSelector": {"kubernetes.io/hostname": "node-3"},
        "containers": [{"name": "main", "image": "coracle/hello:1", "volumeMounts": mounts}],
        "volumes": [
            {"name": "data", "persistentVolumeClaim": {"claimName": "data"}},
            {"name": "host", "hostPath": {"path": "/coracle-test", "type": "Directory"}},
        ],
    });
    create(
        &cluster,
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "db"}, "spec": spec}),
    );
    let [_, second, third] = check_traffic(&cluster);
    cluster.kubectl(&["wait", "--for=condition=Ready", "pod/db", "--timeout=80s"]).ok();
    assert_eq!(sh(&cluster, "db", "touch /data/kept && cat /host/file").ok(), "mounted");
    assert!(sh(&cluster, "db", "touch /host/new").err().contains("Read-only"));

    let policy = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "closed"},
        "spec": {"podSelector": {}, "policyTypes": ["Ingress"]},
    });
    create(&cluster, &policy);
    let address = format!("{}:8080", third.address);
    eventually("the policy", || !fetch(&cluster, &second, &address).succeeded());

    node(&cluster, &["stop", "node-2"]).ok();
    let ready = r#"{.status.conditions[?(@.type=="Ready")].status}"#;
    assert_eq!(cluster.field(&["node", "node-2"], ready), "False");
    eventually("the end of its pod", || shims(&cluster.data_dir).len() == 3);
    assert!(get(PUBLISHED).is_err());
    assert!(node(&cluster, &["stop", "1"]).err().contains("coracle down"));
    assert_eq!(node(&cluster, &["add", "--label=new=yes"]).ok(), "node node-4 is ready\n");
    assert_eq!(names(&cluster, "new=yes"), "node-4");
    pod_on(&cluster, "node-4");
    assert_eq!(node(&cluster, &["rm", "4"]).ok(), "node node-4 is removed\n");
    assert_eq!(names(&cluster, "new=yes"), "");
    assert!(!cluster.data_dir.join("nodes/node-4").exists());

    cluster.stop();
    assert_eq!(cluster.leftovers(), [""; 0]);
    cluster.restart();
    let listed = node(&cluster, &["list", "-o", "json"]).json();
    let running = listed.as_array().into_iter().flatten().map(|node| node["running"] == true);
    assert_eq!(Vec::from_iter(running), [true, false, true]);
    let holder =
        "{.items[0].spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values[0]}";
    assert_eq!(cluster.field(&["pv"], holder), "node-3");
    eventually("the volume again", || sh(&cluster, "db", "test -f /data/kept").succeeded());
    node(&cluster, &["start", "node-2"]).ok();
    eventually("the published port again", || is_answered_by(PUBLISHED, &second));

    // The first node takes over the bin of one that is removed.
    let volume = cluster.field(&["pvc", "data"], "{.spec.volumeName}");
    cluster.kubectl(&["delete", "pod/db", "pvc/data", "--now"]).ok();
    eventually("the end of the volume", || cluster.field(&["pv"], "{.items[*].kind}").is_empty());
    node(&cluster, &["rm", "3"]).ok();
    let mut undo = coracle();
    undo.args(["undo", "pvc/data", "--yes", "--no-wait", "--kubeconfig"]);
    run(undo.arg(cluster.data_dir.join("admin.kubeconfig")), "").ok();
    let file = cluster.data_dir.join("volumes").join(volume).join("kept");
    eventually("the return of its files", || file.exists());
}

#[test]
fn nodes_run_without_root_and_outlive_a_kill() {
    prepare_host();
    let installed = Installed::new();
    let up = Up::containers().as_nobody(installed.binary()).on_all_addresses();
    let mut cluster = three_nodes(up).start();
    deploy(&cluster);
    let before = check_traffic(&cluster).map(|pod| pod.container);
    let processes = sharing_users_with(shims(&cluster.data_dir)[0]);
    cluster.kill();
    cluster.restart();
    assert_eq!(check_traffic(&cluster).map(|pod| pod.container), before);
    assert_eq!(cluster.stop().code, Some(0));
    eventually("the end of all processes", || processes().is_empty());
}

#[test]
fn further_nodes_have_their_own_ports_and_the_machines_files_and_end_with_clean() {
    let shared = tempfile::tempdir().expect("a temporary directory");
    let ranges = [
        "--cluster-cidr=10.244.0.0/16,fd00:10:244::/56",
        "--service-cluster-ip-range=10.96.0.0/16,fd00:10:96::/112",
    ];
    let mut cluster = ranges.into_iter().fold(Up::containers().arg("--nodes=3"), Up::arg).start();
    deploy(&cluster);
    for node in ["node-2", "node-3"] {
        let spec = json!({
            "nodeName": node, "hostNetwork": true,
            "containers": [{"name": "main", "image": "coracle/hello:1", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}],
            "volumes": [{"name": "v", "hostPath": {"path": shared.path()}}],
        });
        create(
            &cluster,
            &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": node}, "spec": spec}),
        );
        eventually("a file", || sh(&cluster, node, &format!("touch /v/{node}")).succeeded());
        assert!(shared.path().join(node).exists());
        let address = cluster.field(&["node", node], "{.status.addresses[0].address}");
        eventually("its own port", || get(&format!("{address}:8080")).is_ok());
        assert_reaches_api_and_machine(&cluster, node);
    }
    assert!(get("127.0.0.1:8080").is_err());
    let first = fs::read_to_string(cluster.data_dir.join("node-name")).expect("a name");
    let pods = [first.as_str(), "node-2", "node-3"].map(|node| pod_on(&cluster, node));
    for (client, server) in pods.iter().zip(pods.iter().cycle().skip(1)) {
        let address = cluster.field(&["pod", &server.name], "{.status.podIPs[1].ip}");
        let answers =
            || fetch(&cluster, client, &format!("[{address}]:8080")).stdout.contains(&server.name);
        eventually("an answer by IPv6", answers);
    }
    assert_reaches_api_and_machine(&cluster, &pods[1].name);
    assert!(!cluster.kubectl(&["get", "csr"]).ok().contains("Denied"));
    let before = processes_of_nodes(&cluster);
    assert_eq!(before.len(), 2);

    cluster.kill();
    assert!(is_answered_by(&format!("{}:8080", pods[2].address), &pods[2]));
    run(coracle().arg("clean").arg("--data-dir").arg(&cluster.data_dir), "").ok();
    assert!(before.iter().all(|process| fs::read_link(process.join("exe")).is_err()));
    assert_eq!((shims(&cluster.data_dir).len(), cluster.leftovers()), (0, vec![]));
}

fn assert_reaches_api_and_machine(cluster: &Cluster, pod: &str) {
    let fetch = |url: &str| sh(cluster, pod, &format!("wget -T 1 -qO- {url}"));
    // It speaks only TLS.
    eventually("the API", || fetch("10.96.0.1:443").stderr.contains("400"));
    let own = std::net::TcpListener::bind("0.0.0.0:0").expect("a port");
    own.set_nonblocking(true).expect("set");
    let port = own.local_addr().expect("bound").port();
    eventually("the machine", || {
        fetch(&format!("host.coracle.internal:{port}"));
        own.accept().is_ok()
    });
}

/// The directories in `/proc` of the further nodes' agents.
fn processes_of_nodes(cluster: &Cluster) -> Vec<PathBuf> {
    let flag = format!("--data-dir={}/nodes/", cluster.data_dir.display());
    let all = fs::read_dir("/proc").expect("listed").flatten().map(|entry| entry.path());
    all.filter(|path| {
        fs::read_to_string(path.join("cmdline")).is_ok_and(|words| words.contains(&flag))
    })
    .collect()
}

#[test]
fn further_nodes_join_again_under_a_new_authority() {
    join_again_after(|cluster| drop(cluster.stop()));
}

#[test]
fn further_nodes_that_outlive_a_kill_are_listed_and_join_again_under_a_new_authority() {
    join_again_after(|cluster| {
        cluster.kill();
        let listed = node(cluster, &["ls"]).ok();
        let states = Vec::from_iter(listed.lines().filter_map(|row| row.split(' ').next_back()));
        assert_eq!(states, ["STATE", "stopped", "running"], "{listed}");
    });
}

fn join_again_after(end: fn(&mut Cluster)) {
    let mut cluster = Up::containers().arg("--nodes=2").start();
    end(&mut cluster);
    for step in [
        "rotate-ca all --step=announce",
        "rotate-ca all --step=switch",
        "renew all",
        "rotate-ca all --step=retire",
    ] {
        certs(&cluster, step).ok();
    }
    cluster.restart();
    deploy(&cluster);
    let pod = pod_on(&cluster, "node-2");
    eventually("its log", || cluster.kubectl(&["logs", &pod.name]).succeeded());
}

#[test]
fn further_nodes_follow_revocations_and_a_hurried_rollover() {
    let cluster = Up::containers().arg("--nodes=2").start();
    let admin = |name: &str| certificate(&cluster, "ca", &format!("/O=system:masters/CN={name}"));
    let opens = |credential: &Credential| {
        let path = "{.status.addresses[0].address}:{.status.daemonEndpoints.kubeletEndpoint.Port}";
        status(&cluster.field(&["node", "node-2"], path), "/pods", credential) == "200"
    };
    let revoke = |credential: &Credential| {
        let Credential::Certificate(file) = credential else { unreachable!() };
        certs(&cluster, &format!("revoke-certificate {file}")).ok();
    };
    let [first, second, kept] = ["first", "second", "kept"].map(admin);
    eventually("the kubelet", || opens(&first));
    revoke(&first);
    eventually("the rejection", || !opens(&first));
    assert!(opens(&second));
    node(&cluster, &["stop", "node-2"]).ok();
    let published = || {
        cluster.field(&["-n=kube-system", "configmap/kube-root-ca.crt"], "{.metadata.annotations}")
    };
    let before = published();
    revoke(&second);
    eventually("its publication", || published() != before);
    node(&cluster, &["start", "node-2"]).ok();
    eventually("the kubelet", || opens(&kept));
    assert!(!opens(&second) && !opens(&first));

    let metadata = json!({"name": "dead", "annotations": {"coracle.dev/host-key": "lost"}});
    create(&cluster, &json!({"apiVersion": "v1", "kind": "Node", "metadata": metadata}));
    for (name, version) in [("upstream", "v1.35.0"), ("without-kubelet", "")] {
        let status = json!({"nodeInfo": {"kubeletVersion": version}});
        create(
            &cluster,
            &json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": status}),
        );
    }
    let expect_refusal = |flag: &str| {
        let refusal = certs(&cluster, &format!("rotate-ca all {flag}")).err();
        assert!(
            refusal.contains("lock these out: node upstream runs another kubelet"),
            "{refusal}"
        );
        assert!(refusal.contains("); node dead is down."), "{refusal}");
        assert!(!refusal.contains("without-kubelet"), "{refusal}");
    };
    expect_refusal("--pace=3s");
    certs(&cluster, "rotate-ca all --step=announce").ok();
    for step in ["switch", "retire"] {
        expect_refusal(&format!("--step={step}"));
        certs(&cluster, &format!("rotate-ca all --step={step} --force")).ok();
    }
    cluster.kubectl(&["get", "--raw", "/api/v1/nodes/node-2/proxy/pods"]).ok();
    eventually("the end of the old CA", || !opens(&kept));
    assert!(opens(&admin("new")));
}

#[test]
fn a_paced_step_waits_for_a_node_unless_it_is_forced() {
    let shell = tests::Shell::new().with_data_dir("data");
    let metadata = json!({"name": "dead", "annotations": {"coracle.dev/host-key": "lost"}});
    let dead = json!({"apiVersion": "v1", "kind": "Node", "metadata": metadata});
    shell.ok(&format!("coracle up -d --runtime none; echo '{dead}' | kubectl create -f -"));
    // A stopped cluster cannot know that the node is down.
    shell.ok("coracle down; coracle certs rotate-ca ca --pace 3s; coracle start");
    eventually("the report", || {
        shell
            .run("coracle status >status || :; grep 'waits for these: node dead is down' status")
            .succeeded()
    });
    shell.ok("ln -s data/pki link; coracle certs init --cert-dir link 2>notes");
    shell.ok("grep 'switch of the CA ca is due' notes; test -e data/pki/ca.next.key");
    shell.ok("coracle certs rotate-ca ca --pace 3s --force");
    eventually("the retirement", || shell.run("test ! -e data/pki/ca.rollover").succeeded());
    shell.ok("coracle down");
}

#[test]
fn a_stopped_server_refuses_the_steps_that_lock_agents_out() {
    let shell = tests::Shell::new();
    shell.start("coracle server --data-dir data --runtime none --advertise-address 127.0.0.1");
    shell.ok("coracle down --data-dir data");
    let authority = || shell.ok("sha256sum data/pki/ca.*");
    for flag in ["--pace=1h", "--step=switch", "--step=retire"] {
        let command = format!("coracle certs rotate-ca all --data-dir data {flag}");
        let before = authority();
        let refusal = shell.run(&command).err();
        assert!(refusal.contains("Start the server") && refusal.contains("--force"), "{refusal}");
        assert_eq!(authority(), before, "{flag}");
        shell.ok(&format!("{command} --force"));
        assert_ne!(authority(), before, "{flag}");
    }
}

#[test]
fn a_simulated_cluster_refuses_further_nodes() {
    let cluster = Up::hollow().arg("--nodes=2").arg("--node-label=tier=gold@2").start();
    assert_eq!(names(&cluster, "tier=gold"), "hollow-2");
    assert!(node(&cluster, &["add"]).err().contains("--runtime containers"));
}
