//! Files and command lines, and the flags or refusals that they become.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::command_line::expand_words;
use super::flags::{Flags, Target};
use super::native::{FIELDS, NODE_FIELDS};
use super::translation::{check, translate};

const HEAD: &str = "apiVersion: coracle.io/v1alpha1\nkind: Cluster\n";
const KIND: &str = "apiVersion: kind.x-k8s.io/v1alpha4\nkind: Cluster\n";
const KUBELET: &str = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n\
                       maxPods: 7\npodPidsLimit: 99\ncontainerRuntimeEndpoint: ''\n";

/// A directory with the files that the tests name.
fn directory() -> TempDir {
    let root = tempfile::tempdir().expect("a directory");
    for name in ["manifests", "registries.yaml", "scheduler.yaml", "app.tar", "policy.yaml"] {
        std::fs::write(root.path().join(name), "").expect("written");
    }
    std::fs::write(root.path().join("kubelet.yaml"), KUBELET).expect("written");
    root
}

/// The words and warnings that a command line becomes, or the refusal. `DIR/f` is the file with `content`.
fn outcome(line: &str, content: &str) -> String {
    let root = directory();
    let path = root.path().display().to_string();
    std::fs::write(root.path().join("f"), content.replace("DIR", &path)).expect("written");
    let words =
        format!("coracle {line}").split(' ').map(|word| word.replace("DIR", &path)).collect();
    let told = match expand_words(words) {
        Ok(Some((words, warnings))) => [&words[1..], &warnings[..]].concat().join(" "),
        Ok(None) => "unchanged".to_owned(),
        Err(refusal) => format!("refused: {refusal}"),
    };
    told.replace(&path, "DIR")
}

fn assert_has(found: &str, parts: &[&str]) {
    for part in parts {
        assert!(found.contains(part), "{part}: {found}");
    }
}

#[test]
fn a_file_becomes_flags_with_paths_from_its_directory() {
    let file = format!(
        "{HEAD}name: dev\nnodes: [{{}}, {{labels: {{a: b}}, mounts: ['./manifests:/m']}}]\n\
         images: [app.tar, 'app:dev']\nmanifests: [manifests]\naddons: {{ingress: true, localVolumes: false}}\n\
         kubelet: {{configFile: kubelet.yaml, args: {{max-pods: 9}}}}\nflags: {{audit-log-path: '-'}}"
    );
    let found = outcome("up --config DIR/f", &file);
    let expected = "up --cluster=dev --nodes=2 --node-label=a=b@2 --mount=DIR/manifests:/m@2 --image=DIR/app.tar \
        --image=app:dev --apply=DIR/manifests --ingress --no-local-volumes --max-pods=9 --pod-max-pids=99 \
        --audit-log-path=- --runtime=containers";
    let set = |line: &str| line.split(' ').map(str::to_owned).collect::<BTreeSet<_>>();
    assert_eq!(set(&found), set(expected));
}

#[test]
fn the_command_line_wins_and_names_the_cluster() {
    let file = format!(
        "{HEAD}name: dev\nimages: ['a:1']\nflags: {{max-pods: 9, service-cidr: 10.1.0.0/16}}"
    );
    let rest = "--service-cluster-ip-range=10.2.0.0/16 --runtime hollow --kubelet-arg max-pods=3";
    let settled =
        "--image=a:1 --max-pods=3 --service-cluster-ip-range=10.2.0.0/16 --runtime hollow";
    for (command, expected) in [
        ("up", format!("up --cluster=dev {settled}")),
        ("--log-level warn up", format!("--log-level warn up --cluster=dev {settled}")),
        ("cluster create --", format!("cluster create dev -- {settled}")),
        ("cluster create own --", format!("cluster create own -- {settled}")),
        ("server", format!("server {settled} the file's name has no effect on a server")),
        ("init", "unchanged".to_owned()),
    ] {
        assert_eq!(outcome(&format!("{command} --config DIR/f {rest}"), &file), expected);
    }
    let found = outcome("up --config=DIR/f --ephemeral --image b:2", &file);
    assert!(
        !found.contains("--cluster=") && found.contains("a:1") && found.contains("b:2"),
        "{found}"
    );
    assert!(
        outcome("cluster create --config DIR/f", &file).starts_with("cluster create dev -- --")
    );
}

#[test]
fn all_mistakes_of_a_file_come_at_once() {
    let file = "kind: Cluster\nname: Dev\nnodes: [{lables: {}, labels: {v: 1.10}}]\nports: [80]\n\
                manifests: [none.yaml]\naddons: {ingres: true}\nregistries: true\nimages: []\nimages: []\n\
                kubelet: {args: {max-pods: many, root-dir: /k}}\nflags: {sideways: 1, config: f}";
    assert_has(
        &outcome("up --config DIR/f", file),
        &[
            "refused: DIR/f: 13 settings",
            "apiVersion: write `apiVersion: coracle.io/v1alpha1`",
            "name: a name",
            "nodes[0].lables: unknown field",
            "nodes[0].labels.v: put a number with a point in quotes",
            "ports[0]: invalid value",
            "manifests[0]: DIR/none.yaml does not exist",
            "addons.ingres: unknown field; write addons.ingress",
            "registries: a map is expected",
            "images: it is given twice",
            "kubelet.args.max-pods: invalid value",
            "kubelet.args.root-dir: it cannot be honoured within one process",
            "flags.sideways: there is no flag",
            "flags.config: it is no setting",
        ],
    );
    for (file, part) in [
        ("# none", "it is empty"),
        ("a: [", "malformed YAML"),
        ("- a", "a map is expected"),
        ("a: 1\n---\nb: 2", "several documents"),
        (KUBELET, "--kubelet-config"),
    ] {
        assert_has(&outcome("up --config DIR/f", file), &["refused: DIR/f: ", part]);
    }
}

#[test]
fn flags_of_parts_are_honoured_or_named() {
    for (line, expected) in [
        ("up --kubelet-arg --node-labels=a=b,c=d", "up --node-label=a=b --node-label=c=d"),
        ("server --kubelet-arg=hostname-override=n", "server --node-name=n"),
        (
            "agent --kubelet-arg fail-swap-on --kubelet-config k",
            "agent --config=k --fail-swap-on=true",
        ),
        ("up --kubelet-config DIR/kubelet.yaml --max-pods 1", "up --pod-max-pids=99 --max-pods 1"),
        ("up --kube-apiserver-arg profiling=false --kube-scheduler-arg v=2", "up"),
        ("up --kube-apiserver-arg runtime-config=api/alpha=false,batch/v1", "up"),
        ("up --kube-scheduler-arg config=s.yaml", "up --scheduler-config=s.yaml"),
        (
            "up --kube-controller-manager-arg bind-address=::",
            "up --controller-manager-bind-address=::",
        ),
        (
            "up --kube-controller-manager-arg kube-api-qps=9",
            "up these settings have no effect here: --kube-controller-manager-arg kube-api-qps",
        ),
    ] {
        assert_eq!(outcome(line, ""), expected);
    }
    for (line, part) in [
        ("--kubelet-arg address=127.0.0.1", "--bind-address"),
        ("--kubelet-arg sideways", "--kubelet-arg sideways: it is unknown"),
        ("--kubelet-arg", "needs a value"),
        ("--kube-apiserver-arg cert-dir=/c", "run `coracle apiserver` alone"),
        ("--kube-apiserver-arg runtime-config=batch/v1=false", "batch/v1=false"),
        ("--kube-scheduler-arg tls-min-version=VersionTLS13", "tls-min-version"),
        ("--kube-scheduler-arg feature-gates=Sideways=true", "Sideways"),
        (
            "--kubelet-arg tls-min-version=VersionTLS12 --kube-apiserver-arg tls-min-version=VersionTLS13",
            "it contradicts --kubelet-arg tls-min-version",
        ),
    ] {
        assert_has(&outcome(&format!("up {line}"), ""), &["refused: ", part]);
    }
}

#[test]
fn kinds_file_becomes_flags() {
    let file = r#"
networking: {ipFamily: dual, kubeProxyMode: ipvs}
runtimeConfig: {api/alpha: "false"}
containerdConfigPatches:
- |
  [plugins."io.containerd.grpc.v1.cri".registry.mirrors."docker.io"]
    endpoint = ["https://mirror.example"]
kubeadmConfigPatches:
- "{kind: KubeletConfiguration, maxPods: 5}"
- "{kind: KubeProxyConfiguration, ipvs: {strictARP: true}}"
kubeadmConfigPatchesJSON6902:
- {group: kubeadm.k8s.io, version: v1beta3, kind: ClusterConfiguration,
   patch: "[{op: add, path: /apiServer/certSANs/-, value: docker}]"}
nodes:
- role: worker
  image: kindest/node:v1.31.0
  labels: {ready: true}
  kubeadmConfigPatches:
  - "{kind: JoinConfiguration, nodeRegistration: {taints: [{key: a, effect: NoSchedule}]}}"
- role: control-plane
  extraPortMappings: [{containerPort: 80, hostPort: 8080, protocol: UDP}]
  extraMounts: [{hostPath: DIR, containerPath: /node, readOnly: true}]
  kubeadmConfigPatches:
  - "{kind: InitConfiguration, nodeRegistration: {kubeletExtraArgs: {node-labels: ingress-ready=true}}}"
  - |
    kind: ClusterConfiguration
    apiServer:
      extraArgs: [{name: audit-policy-file, value: /pod/policy.yaml}]
      extraVolumes: [{name: a, hostPath: /node, mountPath: /pod}]
"#;
    assert_has(
        &outcome("up --config DIR/f", &format!("{KIND}{file}")),
        &[
            "up --nodes=2 ",
            "--cluster-cidr=10.244.0.0/16,fd00:10:244::/56 ",
            "--kube-proxy-arg=proxy-mode=ipvs ",
            "--kube-proxy-arg=ipvs-strict-arp=true ",
            "--registry-mirror=docker.io=https://mirror.example ",
            "--max-pods=5 ",
            "--tls-san=docker ",
            "--node-label=ready=true@2 ",
            "--node-taint=a=:NoSchedule@2 ",
            "--publish=0.0.0.0:8080:80/udp@1 ",
            "--mount=DIR:/node:ro@1 ",
            "--node-label=ingress-ready=true@1 ",
            "--audit-policy-file=DIR/policy.yaml ",
            "no effect here: the image of nodes",
        ],
    );
}

#[test]
fn the_rest_of_kinds_file_is_refused_at_once() {
    let file = "networking: {disableDefaultCNI: true, ipFamily: ipv6}\nfeatureGates: {Sideways: true}\n\
                containerdConfigPatches: ['oom_score = 1']\nkubeadmConfigPatches: ['{kind: ClusterConfiguration, a: b}']\n\
                nodes: [{rol: worker}, {role: control-plane, extraPortMappings: [{containerPort: 80}]}]";
    assert_has(
        &outcome("up --config DIR/f", &format!("{KIND}{file}")),
        &["8 settings", "nodes[0].rol", "nodes[1].role: one process", "give a hostPort", "[0].a: "],
    );
}

/// The fields of a schema, each with its example.
fn examples(schema: &Value, prefix: &str) -> Vec<(String, Value)> {
    let fields = schema["properties"].as_object().into_iter().flatten();
    let found = fields.flat_map(|(name, field)| match field["properties"].is_object() {
        true => examples(field, &format!("{prefix}{name}.")),
        false => vec![(format!("{prefix}{name}"), field["examples"][0].clone())],
    });
    found.collect()
}

#[test]
fn the_schema_has_the_readers_fields_and_its_examples_are_accepted() {
    let schema: Value = serde_json::from_str(super::SCHEMA).expect("JSON");
    let (top, node) = (examples(&schema, ""), examples(&schema["definitions"]["node"], ""));
    for (described, read) in [(&top, FIELDS), (&node, NODE_FIELDS)] {
        assert_eq!(
            BTreeSet::from_iter(described.iter().map(|(path, _)| path.as_str())),
            BTreeSet::from_iter(read.iter().map(|(path, _)| *path)),
        );
    }
    let mut document = json!({});
    for (path, example) in top {
        let patch = path.rsplit('.').fold(example, |inner, name| json!({name: inner}));
        document = objects::patch::merge(&document, &patch);
    }
    document["nodes"] = json!([Value::from_iter(node)]);
    let found = outcome("up --config DIR/f", &document.to_string());
    assert!(found.starts_with("up --cluster=dev ") && !found.contains("no effect"), "{found}");
}

#[test]
fn the_examples_pass_the_checks_of_a_start() {
    for name in ["coracle.yaml", "kind.yaml"] {
        let path =
            std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples").join(name);
        let source = super::source(&path).expect("read");
        check(&translate(&source, &path, Flags::new(Target::Up)).expect(name).flags).expect(name);
    }
}
