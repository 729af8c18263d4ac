//! The effects of `--hardened`. Needs root.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tests::{
    HOST_ADDRESS, Process, Up, container_processes, coracle, eventually, isolate_network, kubectl,
    require_tool, run, until,
};

/// One event in a second; the preset's own limit is too high to reach on a busy machine.
const ADMISSION: &str = "
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: EventRateLimit
  configuration:
    apiVersion: eventratelimit.admission.k8s.io/v1alpha1
    kind: Configuration
    limits: [{type: User, qps: 1, burst: 1}]
";

/// The code of a request without a certificate; 000 if there is no handshake.
fn code(url: &str, flags: &[&str]) -> String {
    let mut curl = Command::new(require_tool("curl"));
    curl.args(["-sk", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", url]);
    run(curl.args(flags), "").stdout
}

fn is_audited(data_dir: &Path, uri: &str, code: u16) -> bool {
    let log = fs::read_to_string(data_dir.join("audit/audit.log")).unwrap_or_default();
    let mut events = log.lines().filter_map(|line| line.parse::<Value>().ok());
    events.any(|event| event["requestURI"] == uri && event["responseStatus"]["code"] == code)
}

fn occurs_in(place: &Path, text: &str) -> bool {
    run(Command::new("grep").args(["-rqaF", "-e", text]).arg(place), "").succeeded()
}

#[test]
fn a_hardened_api_refuses_encrypts_and_records() {
    let directory = tempfile::tempdir().expect("a directory");
    let (data, admission) = (directory.path().join("data"), directory.path().join("admission"));
    fs::write(&admission, ADMISSION).expect("written");
    let up = Up::bare().arg("--hardened").arg("--tls-min-version=VersionTLS13");
    let refusal = run(&mut up.clone().arg("--insecure-port=8080").command(&data), "").err();
    assert!(refusal.contains("--insecure-port contradicts --hardened"), "{refusal}");
    let up = up.arg(format!("--admission-control-config-file={}", admission.display()));
    let mut cluster = up.start_in(&data);

    let url = cluster.addresses()["apiserver"].as_str().expect("a URL").to_owned();
    assert_eq!(code(&format!("{url}/livez"), &[]), "200");
    assert_eq!(code(&format!("{url}/livez"), &["--tls-max", "1.2"]), "000");
    assert_eq!(code(&format!("{url}/version"), &[]), "401");
    eventually("the refusal is audited", || is_audited(&data, "/version", 401));
    assert!(!is_audited(&data, "/livez", 200));

    let create = |object: Value| cluster.kubectl_with(&["create", "-f", "-"], &object.to_string());
    let refusal = until("the default account", || {
        let refusal = cluster.kubectl(&["run", "p", "--image=i"]).err();
        if refusal.contains("PodSecurity") { Ok(refusal) } else { Err(refusal) }
    });
    assert!(refusal.contains("restricted:latest"), "{refusal}");
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s"},
        "spec": {"externalIPs": ["192.0.2.1"], "ports": [{"port": 80}]}});
    assert!(create(service).err().contains("external IPs is denied"));
    let event = json!({"apiVersion": "v1", "kind": "Event", "metadata": {"generateName": "e"},
        "involvedObject": {"kind": "Pod", "namespace": "default", "name": "p"}});
    let flood = json!({"apiVersion": "v1", "kind": "List", "items": vec![event; 20]});
    assert!(create(flood).err().contains("limit reached on type User"));

    cluster.kubectl(&["create", "secret", "generic", "s", "--from-literal=hidden-field=v"]).ok();
    cluster.kubectl(&["create", "configmap", "c", "--from-literal=plain-field=v"]).ok();
    cluster.stop().ok();
    assert!(occurs_in(&data, "plain-field") && !occurs_in(&data, "hidden-field"));

    fs::set_permissions(&data, fs::Permissions::from_mode(0o755)).expect("set");
    let _again = up.start_in(&data);
    assert_eq!(fs::metadata(&data).expect("there").permissions().mode() & 0o777, 0o700);
}

#[test]
fn a_hardened_node_confines_its_pods() {
    let cluster = Up::containers().arg("--hardened").start();
    // The pod does not meet the restricted standard, from which this namespace is exempt.
    eventually("the default account", || {
        cluster.kubectl(&["run", "p", "-n=kube-system", "--image=coracle/hello:1"]).succeeded()
    });
    let wait = ["wait", "-n=kube-system", "--for=condition=Ready", "pod/p", "--timeout=80s"];
    cluster.kubectl(&wait).ok();
    let id =
        cluster.field(&["-n=kube-system", "pod/p"], "{.status.containerStatuses[0].containerID}");
    let pid = container_processes(&id)[0];
    let read = |file: &str| fs::read_to_string(format!("/proc/{pid}/{file}")).expect("readable");
    assert!(read("status").contains("Seccomp:\t2"));
    let groups = read("cgroup");
    let of_v1 = groups.lines().find_map(|line| line.split_once(":pids:"));
    let group = match of_v1 {
        Some((_, path)) => format!("/sys/fs/cgroup/pids{path}"),
        None => format!("/sys/fs/cgroup{}", groups.trim().rsplit_once("::").expect("cgroup v2").1),
    };
    let mut limits = Path::new(&group).ancestors().map(|group| fs::read(group.join("pids.max")));
    assert!(limits.any(|limit| limit.is_ok_and(|limit| limit == b"4096\n")), "{group}");
}

#[test]
fn an_agent_joins_a_hardened_server_whose_own_routes_are_audited() {
    isolate_network();
    let directory = tempfile::tempdir().expect("a directory");
    let (data, url) = (directory.path().join("s"), format!("https://{HOST_ADDRESS}:6443"));
    let start = |line: &str| {
        let mut command = coracle();
        command.current_dir(&directory).args(line.split(' '));
        command.args(["--hardened", "--log-level=error"]);
        Process::start(command)
    };
    let server = start("server --runtime=none --data-dir=s --node-name=s");
    let mut lines = std::iter::from_fn(|| server.next_line());
    let note = lines.find(|line| line.starts_with("note: hardened: ")).expect("a note");
    assert!(note.contains("Secrets encrypted") && note.contains("audit/audit.log"), "{note}");

    let token = fs::read_to_string(data.join("server-token")).expect("readable");
    let token = token.trim().split('@').next().expect("a first part");
    for (token, answer) in [("wrong-wrong-wrong-wrong", 401), (token, 200)] {
        let header = format!("Authorization: Bearer {token}");
        assert_eq!(code(&format!("{url}/coracle/v1/keys"), &["-H", &header]), answer.to_string());
        eventually("it is audited", || is_audited(&data, "/coracle/v1/keys", answer));
        assert!(!occurs_in(&data.join("audit"), token));
    }
    assert!(!occurs_in(&data.join("audit"), "PRIVATE KEY"));
    for (bytes, answer) in [(16 << 10, "400"), ((16 << 10) + 1, "413")] {
        let body = "x".repeat(bytes);
        assert_eq!(code(&format!("{url}/coracle/v1/certificate"), &["-d", &body]), answer);
    }

    let invitation = lines.find(|line| line.contains("coracle server --server")).expect("a line");
    assert!(invitation.ends_with(" --hardened"), "{invitation}");
    let mut open = coracle();
    open.current_dir(&directory).args(["server", "--server", &url]);
    open.args(["--token-file=s/server-token", "--runtime=none", "--data-dir=o", "--node-name=o"]);
    open.args(["--secure-port=0", "--client-port=0", "--peer-port=0"]);
    let refusal = run(&mut open, "").err();
    assert!(refusal.contains("start it with --hardened"), "{refusal}");

    let _agent = start(&format!(
        "agent --runtime=hollow --data-dir=a --node-name=a --server={url} \
         --token-file=s/agent-token --pod-max-pids=99"
    ));
    let settings = until("the agent's settings", || {
        let ask = ["get", "--raw", "/api/v1/nodes/a/proxy/configz"];
        let answer = run(&mut kubectl(&data.join("admin.kubeconfig"), directory.path(), &ask), "");
        if answer.succeeded() {
            Ok(answer.json()["kubeletconfig"].take())
        } else {
            Err(answer.stderr)
        }
    });
    assert_eq!(settings["podPidsLimit"], 99);
    assert_eq!(settings["seccompDefault"], true);
    assert_eq!(settings["streamingConnectionIdleTimeout"], "5m0s");
}
