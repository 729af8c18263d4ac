//! The same pods under the built-in runtime and under containerd, compared from inside. Needs root.
//!
//! `differential.sh` prints the facts, once as a container's main process and once through exec.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tests::{
    Cluster, Containerd, Content, Up, coracle, isolate_run, require_tool, run, until, write_oci,
};

const IMAGE: &str = "docker.io/test/probe:1";
const LAST_LINE: &str = "end=reached\n";
/// Beginnings of keys that every run of the probe prints, so that two broken probes do not agree.
const SECTIONS: &str = "Uid Gid Groups CapInh CapPrm CapEff CapBnd CapAmb NoNewPrivs Seccomp Umask \
    descriptors oom_score_adj rlimit. namespace: unshare mount. dev: device. cgroup end";

type Facts = BTreeMap<String, String>;
/// Takes our value and containerd's; `None` is a fact that the probe did not print.
type Direction = fn(Option<&str>, Option<&str>) -> bool;

/// Allowed differences, all tighter or harmless: pod, key, direction and reason. A final `*` matches any rest.
const ALLOWED: [(&str, &str, Direction, &str); 11] = [
    ("*", "mount.flags:*", more_flags, "more restrictions on a mount are tighter"),
    ("*", "device.rule:*", absent, "fewer devices are tighter"),
    ("host", "namespace:uts", |ours, _| ours == Some("own"), "its own host name is tighter"),
    ("*", "Umask", |ours, _| ours == Some("0022"), "runc's exec inherits containerd's umask"),
    ("*", "mount.type:/", present, "the test's containerd copies images into a tmpfs"),
    ("*", "mount.type:/etc/*", present, "each runtime has these files in its own directory"),
    ("*", "dev:/dev/core", absent, "libcontainer names this link kcore"),
    ("*", "dev:/dev/kcore", |ours, _| ours == Some("/proc/kcore"), "runc names this link core"),
    ("*", "rlimit.soft:Max open files", present, "any process may raise it to the hard limit"),
    ("*", "cgroup:cpu.weight", present, "releases of runc differ in how they convert shares"),
    ("privileged", "mount.flags:/sys/fs/cgroup/*", present, "cgroups hold no programs or devices"),
];

fn present(ours: Option<&str>, theirs: Option<&str>) -> bool {
    ours.is_some() && theirs.is_some()
}

fn absent(ours: Option<&str>, _: Option<&str>) -> bool {
    ours.is_none()
}

fn more_flags(ours: Option<&str>, theirs: Option<&str>) -> bool {
    let (Some(ours), Some(theirs)) = (ours, theirs) else { return false };
    theirs.split_whitespace().all(|flag| ours.split_whitespace().any(|own| own == flag))
}

struct Case {
    name: &'static str,
    spec: Value,
    container: Value,
    /// Facts that show that the spec took effect. The kubelet is the same for both runtimes, so they would
    /// agree on a field that it loses.
    shows: &'static [&'static str],
}

fn cases(host_path: &Path) -> Vec<Case> {
    let seccomp = json!({"type": "RuntimeDefault"});
    vec![
        Case {
            name: "default",
            spec: json!({}),
            container: json!({}),
            shows: &[
                "CapEff=00000000a80425fb",
                "descriptors=0 1 2 3",
                "namespace:net=own",
                "mount.type:/proc/interrupts=tmpfs /null",
                "device.open:c=Operation not permitted",
            ],
        },
        Case {
            name: "restricted",
            spec: json!({"securityContext":
                {"runAsNonRoot": true, "runAsUser": 65534, "seccompProfile": seccomp}}),
            container: json!({"securityContext":
                {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}),
            shows: &["CapBnd=0000000000000000", "NoNewPrivs=1", "Seccomp=2"],
        },
        Case {
            name: "groups",
            spec: json!({"volumes": [{"name": "v", "emptyDir": {}}], "securityContext": {
                "runAsUser": 1000, "runAsGroup": 3000, "supplementalGroups": [4000], "fsGroup": 2000}}),
            container: json!({"volumeMounts": [{"name": "v", "mountPath": "/volumes/v"}]}),
            shows: &["Uid=1000 1000 1000 1000", "Groups=50 2000 3000 4000"],
        },
        Case {
            name: "capabilities",
            spec: json!({}),
            container: json!({"securityContext": {"capabilities":
                {"add": ["NET_ADMIN", "SYS_PTRACE"], "drop": ["CHOWN", "NET_RAW"]}}}),
            shows: &["CapEff=00000000a80c15fa"],
        },
        Case {
            name: "read-only",
            spec: json!({}),
            container: json!({"securityContext": {"readOnlyRootFilesystem": true}}),
            shows: &["mount.flags:/=ro"],
        },
        Case {
            name: "seccomp",
            spec: json!({"securityContext": {"seccompProfile": seccomp}}),
            container: json!({}),
            shows: &["NoNewPrivs=0", "Seccomp=2", "unshare=Operation not permitted"],
        },
        Case {
            name: "privileged",
            spec: json!({}),
            container: json!({"securityContext": {"privileged": true}}),
            shows: &["device.open:c=No such device or address"],
        },
        // Not Guaranteed: the test's containerd lowers no OOM score.
        Case {
            name: "limits",
            spec: json!({}),
            container: json!({"resources": {"requests": {"cpu": "100m", "memory": "32Mi"},
                "limits": {"cpu": "900m", "memory": "64Mi"}}}),
            // The file's name depends on the version of cgroups.
            shows: &["=67108864", "=90000"],
        },
        Case {
            name: "host",
            spec: json!({"hostNetwork": true, "hostIPC": true, "hostPID": true}),
            container: json!({}),
            shows: &["namespace:net=host", "namespace:ipc=host", "namespace:pid=host"],
        },
        volumes(host_path),
    ]
}

fn volumes(host_path: &Path) -> Case {
    let name = json!({"path": "name", "fieldRef": {"fieldPath": "metadata.name"}});
    Case {
        name: "volumes",
        spec: json!({"volumes": [
            {"name": "disk", "emptyDir": {}},
            {"name": "memory", "emptyDir": {"medium": "Memory"}},
            {"name": "config", "configMap": {"name": "probe"}},
            {"name": "secret", "secret": {"secretName": "probe"}},
            {"name": "downward", "downwardAPI": {"items": [name]}},
            {"name": "host", "hostPath": {"path": host_path}},
        ]}),
        container: json!({"volumeMounts": [
            {"name": "disk", "mountPath": "/volumes/disk"},
            {"name": "memory", "mountPath": "/volumes/memory"},
            {"name": "config", "mountPath": "/volumes/config"},
            {"name": "config", "mountPath": "/volumes/file", "subPath": "key"},
            {"name": "secret", "mountPath": "/volumes/secret"},
            {"name": "downward", "mountPath": "/volumes/downward"},
            {"name": "host", "mountPath": "/volumes/host", "readOnly": true},
        ]}),
        shows: &["mount.flags:/volumes/secret=ro", "mount.flags:/volumes/host=ro"],
    }
}

impl Case {
    fn pod(&self, host_namespaces: &str) -> Value {
        let (mut spec, mut container) = (self.spec.clone(), self.container.clone());
        container["name"] = json!("c");
        container["image"] = json!(IMAGE);
        container["imagePullPolicy"] = json!("Never");
        container["env"] = json!([{"name": "HOST_NAMESPACES", "value": host_namespaces}]);
        spec["containers"] = json!([container]);
        spec["terminationGracePeriodSeconds"] = json!(1);
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": self.name}, "spec": spec})
    }
}

fn write_image(archive: &Path) {
    let busybox = fs::read(require_tool("busybox")).expect("readable");
    let passwd = b"root:x:0:0::/root:/busybox\napp:x:1000:1000::/:/busybox\n";
    let files = [
        Content { path: "busybox", mode: 0o755, bytes: &busybox },
        Content { path: "probe", mode: 0o644, bytes: include_bytes!("differential.sh") },
        Content { path: "etc/passwd", mode: 0o644, bytes: passwd },
        Content { path: "etc/group", mode: 0o644, bytes: b"root:x:0:\nstaff:x:50:app\n" },
    ];
    let config = json!({"Entrypoint": ["/busybox", "sh", "/probe", "stay"]});
    write_oci(archive, IMAGE, &config, &files).expect("writable");
}

/// The namespaces of this thread, which are the node's, as `net:[1] pid:[2]`.
fn host_namespaces() -> String {
    let entries = fs::read_dir("/proc/thread-self/ns").expect("readable").flatten();
    let links = entries.filter_map(|entry| fs::read_link(entry.path()).ok());
    links.map(|link| link.display().to_string()).collect::<Vec<_>>().join(" ")
}

/// The probe's output for each case: as the main process, and through exec.
fn probe(cluster: &Cluster, cases: &[Case]) -> Vec<[String; 2]> {
    let mut items = Vec::from(["ConfigMap", "Secret"].map(|kind| {
        json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "probe"}, "data": {"key": "eA=="}})
    }));
    let namespaces = host_namespaces();
    items.extend(cases.iter().map(|case| case.pod(&namespaces)));
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
    cluster.kubectl_with(&["create", "-f", "-"], &list.to_string()).ok();
    let ready = ["wait", "--for=condition=Ready", "pods", "--all", "--timeout=80s"];
    assert!(
        cluster.kubectl(&ready).succeeded(),
        "{}",
        cluster.kubectl(&["describe", "pods"]).stdout
    );
    let outputs = cases.iter().map(|case| {
        // One after the other, since both make a node in /dev.
        let main = until(&format!("the probe of the pod {}", case.name), || {
            let log = cluster.kubectl(&["logs", case.name]);
            if log.stdout.contains(LAST_LINE) { Ok(log.stdout) } else { Err(log) }
        });
        let exec = cluster.kubectl(&["exec", case.name, "--", "/busybox", "sh", "/probe"]);
        // kubectl logs this if the first message comes before it has set up its streams.
        let errors = exec.stderr.lines().filter(|line| !line.contains("Unknown stream id"));
        [main, exec.stdout + &Vec::from_iter(errors).join("\n")]
    });
    outputs.collect()
}

fn under_built_in(archive: &str, cases: &[Case]) -> Vec<[String; 2]> {
    isolate_run();
    let cluster = Up::containers().start();
    run(coracle().args(["image", "import", archive, "--data-dir"]).arg(&cluster.data_dir), "").ok();
    probe(&cluster, cases)
}

fn under_containerd(archive: &str, cases: &[Case]) -> Vec<[String; 2]> {
    let containerd = Containerd::start();
    containerd.ctr(&["images", "import", "--snapshotter=native", archive]);
    let cluster = containerd.up().start();
    let outputs = probe(&cluster, cases);
    let id = cluster.field(&["pod", "default"], "{.status.containerStatuses[0].containerID}");
    assert!(id.starts_with("containerd://"), "{id}");
    outputs
}

fn parse(output: &str) -> Result<Facts, String> {
    let mut facts = Facts::new();
    for line in output.lines() {
        let (key, value) = line.split_once('=').ok_or_else(|| format!("printed {line:?}"))?;
        facts.insert(key.to_owned(), value.to_owned());
    }
    let is_printed = |section: &str| facts.keys().any(|key| key.starts_with(section));
    match SECTIONS.split_whitespace().find(|section| !is_printed(section)) {
        Some(section) => Err(format!("printed no fact {section}")),
        None => Ok(facts),
    }
}

fn fits(pattern: &str, text: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == text, |start| text.starts_with(start))
}

/// One line for each difference that is not allowed.
fn differences(pod: &str, ours: &str, theirs: &str) -> Vec<String> {
    let (ours, theirs) = match (parse(ours), parse(theirs)) {
        (Ok(ours), Ok(theirs)) => (ours, theirs),
        (Err(fault), _) => return vec![format!("the probe under the built-in runtime {fault}")],
        (_, Err(fault)) => return vec![format!("the probe under containerd {fault}")],
    };
    let keys: BTreeSet<&String> = ours.keys().chain(theirs.keys()).collect();
    let lines = keys.into_iter().filter_map(|key| {
        let [own, other] = [&ours, &theirs].map(|facts| facts.get(key).map(String::as_str));
        let is_allowed = ALLOWED.iter().any(|(pods, pattern, direction, _)| {
            fits(pods, pod) && fits(pattern, key) && direction(own, other)
        });
        (own != other && !is_allowed)
            .then(|| format!("{key}: built-in {own:?}, containerd {other:?}"))
    });
    lines.collect()
}

#[test]
fn a_process_sees_the_same_container_as_under_containerd() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let archive = directory.path().join("probe.tar");
    write_image(&archive);
    let (archive, cases) = (archive.to_str().expect("UTF-8"), cases(directory.path()));
    // Each thread enters a network and mounts of its own.
    let (ours, theirs) = std::thread::scope(|scope| {
        let ours = scope.spawn(|| under_built_in(archive, &cases));
        let theirs = scope.spawn(|| under_containerd(archive, &cases));
        (ours.join().expect("our pods run"), theirs.join().expect("containerd's pods run"))
    });
    let mut report = vec![];
    for ((case, ours), theirs) in cases.iter().zip(&ours).zip(&theirs) {
        for ((process, ours), theirs) in ["main", "exec"].iter().zip(ours).zip(theirs) {
            let mut lines = differences(case.name, ours, theirs);
            let missing = case.shows.iter().filter(|fact| !ours.contains(**fact));
            lines.extend(missing.map(|fact| format!("the built-in runtime does not show {fact}")));
            report.extend(lines.iter().map(|line| format!("{} ({process}): {line}", case.name)));
        }
    }
    assert!(report.is_empty(), "differences:\n{}", report.join("\n"));
}

#[test]
fn the_comparison_refuses_looser_facts_and_silent_probes() {
    let output = |fact: &str| {
        let sections = SECTIONS.split_whitespace().map(|section| format!("{section}=\n"));
        sections.collect::<String>() + fact
    };
    for (ours, theirs, expected) in [
        ("mount.flags:/sys=ro nodev", "mount.flags:/sys=ro", 0),
        ("mount.flags:/sys=nodev", "mount.flags:/sys=ro", 1),
        ("", "mount.flags:/proc/keys=", 1),
        ("", "device.rule:c 10:200=rwm", 0),
        ("device.rule:c 10:200=rwm", "", 1),
        ("mount.type:/=overlay", "mount.type:/=tmpfs", 0),
        ("mount.type:/proc=tmpfs", "mount.type:/proc=proc", 1),
        ("mount.flags:/sys/fs/cgroup/cpu=", "mount.flags:/sys/fs/cgroup/cpu=ro", 1),
        ("awk: not found", "awk: not found", 1),
    ] {
        let lines = differences("default", &output(ours), &output(theirs));
        assert_eq!(lines.len(), expected, "{ours:?} and {theirs:?}: {lines:?}");
    }
    assert_eq!(differences("default", "", "").len(), 1);
    assert_eq!(differences("default", &output(""), "").len(), 1);
}
