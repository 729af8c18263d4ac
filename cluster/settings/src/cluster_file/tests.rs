//! Files and command lines, and the flags or refusals that they become.

use std::collections::BTreeSet;

use local::choice::{LocalCluster, Places};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{Record, Role, key};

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
    std::fs::write(root.path().join("a.conf"), KUBELET.replace("Pods: 7", "Pods: 8"))
        .expect("written");
    root
}

/// The words and warnings that a command line becomes, or the refusal. `DIR/f` is the file with `content`.
fn outcome(line: &str, content: &str) -> String {
    outcome_for(None, line, content)
}

fn outcome_for(cluster: Option<&LocalCluster>, line: &str, content: &str) -> String {
    let root = directory();
    let path = root.path().display().to_string();
    std::fs::write(root.path().join("f"), content.replace("DIR", &path)).expect("written");
    let words = Vec::from_iter(line.split(' ').map(|word| word.replace("DIR", &path)));
    let resolved = Record::unresolved(&words, root.path()).and_then(|given| {
        let mut resolved = super::resolve(given.role, given.values, root.path())?;
        resolved.prepare(cluster).map(|()| resolved)
    });
    let told = match resolved {
        Ok(super::Resolved { record, name, warnings, .. }) => {
            let head =
                [Some(record.role.name().to_owned()), name.map(|name| format!("--cluster={name}"))];
            [head.into_iter().flatten().collect(), record.values.words(), warnings]
                .concat()
                .join(" ")
        }
        Err(refusal) => format!("refused: {refusal}"),
    };
    told.replace(&path, "DIR")
}

fn assert_has(found: &str, parts: &[&str]) {
    for part in parts {
        assert!(found.contains(part), "{part}: {found}");
    }
}

fn validate(
    role: Role,
    source: &str,
    path: &std::path::Path,
) -> Result<String, local::exit::Usage> {
    super::validate(role, source, path, |_| Ok(()))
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
        "--image=a:1 --max-pods=3 --runtime=hollow --service-cluster-ip-range=10.2.0.0/16";
    for (command, expected) in [
        ("up", format!("up --cluster=dev {settled}")),
        (
            "server",
            format!("server --cluster=dev {settled} the file's name has no effect on a server"),
        ),
    ] {
        assert_eq!(outcome(&format!("{command} --config DIR/f {rest}"), &file), expected);
    }
    let found = outcome("--log-level warn up --config=DIR/f --image b:2", &file);
    assert_has(&found, &["--image=a:1 --image=b:2 --log-level=warn"]);
}

#[test]
fn an_agent_takes_what_concerns_a_node_from_the_servers_file() {
    let file = format!(
        "{HEAD}addons: {{ingress: true}}\napiServer: {{args: {{request-timeout: 2m}}}}\nkubelet: {{args: {{max-pods: 9}}}}\nflags: {{node-label: a=b}}"
    );
    assert_has(
        &outcome("agent --config f", &file),
        &[
            "agent --max-pods=9 --node-labels=a=b --runtime=containers ",
            "addons.ingress",
            "apiServer.args.request-timeout",
        ],
    );
    assert_eq!(
        outcome("agent --config kubelet.yaml --kubelet-arg --max-pods=1", ""),
        "agent --max-pods=1 --pod-max-pids=99"
    );
}

#[test]
fn all_mistakes_of_a_file_come_at_once() {
    let file = "kind: Cluster\nname: Dev\nnodes: [{lables: {}, labels: {v: 1.10}}]\nports: [80]\n\
                manifests: [none.yaml]\nscheduler: {configFile: none.yaml}\naddons: {ingres: true}\nregistries: true\nimages: []\nimages: []\n\
                kubelet: {args: {max-pods: many, kubeconfig: /k}}\nflags: {sideways: 1, config: f}";
    assert_has(
        &outcome("up --config DIR/f", file),
        &[
            "refused: DIR/f: 13 settings",
            "apiVersion: write `apiVersion: coracle.io/v1alpha1`",
            "name: a name",
            "nodes[0].lables: unknown field",
            "nodes[0].labels.v: put a number with a point in quotes",
            "ports[0]: invalid value",
            "scheduler.configFile: DIR/none.yaml does not exist",
            "addons.ingres: unknown field; write addons.ingress",
            "registries: a map is expected",
            "images: it is given twice",
            "kubelet.args.max-pods: invalid value",
            "kubelet.args.kubeconfig: it is not supported within one process",
            "flags.sideways: there is no flag",
            "flags.config: it is not a setting",
        ],
    );
    for (file, part) in [
        ("# none", "it is empty"),
        ("a: [", "malformed YAML"),
        ("{apiVersion: k3d.io/v1alpha5, kind: Simple}", "--control-planes"),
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
        (
            "server --node-labels a=b --kubelet-arg node-labels=c=d",
            "server --node-label=c=d --node-label=a=b",
        ),
        ("server --kubelet-arg=hostname-override=n", "server --node-name=n"),
        (
            "agent --kubelet-arg fail-swap-on --kubelet-config kubelet.yaml",
            "agent --fail-swap-on=true --max-pods=7 --pod-max-pids=99",
        ),
        ("up --kubelet-config DIR/kubelet.yaml --max-pods 1", "up --max-pods=1 --pod-max-pids=99"),
        (
            "up --kubelet-arg config-dir=DIR --kubelet-arg config=kubelet.yaml",
            "up --max-pods=8 --pod-max-pids=99",
        ),
        ("up --kube-apiserver-arg profiling=false --kube-scheduler-arg v=2", "up"),
        ("up --kube-apiserver-arg runtime-config=api/alpha=false,batch/v1", "up"),
        (
            "agent --kubelet-arg eviction-soft= --kubelet-arg root-dir=/var/lib/kubelet",
            "agent these settings have no effect here: --kubelet-arg root-dir",
        ),
        ("up --kube-scheduler-arg config=s.yaml", "up --scheduler-config=DIR/s.yaml"),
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
        ("--kubelet-arg", "a value is required"),
        ("--kube-apiserver-arg tls-cert-file=/c", "run `coracle apiserver` alone"),
        ("--kube-apiserver-arg runtime-config=batch/v1=false", "batch/v1=false"),
        ("--kube-scheduler-arg client-ca-file=/c", "client-ca-file"),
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
fn an_empty_flag_of_the_kubelet_wins_over_its_file() {
    let file = "{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, allowedUnsafeSysctls: [net.a]}";
    for source in ["--config", "--kubelet-config"] {
        assert_has(&outcome(&format!("agent {source} DIR/f"), file), &["net.a"]);
        let line = format!("agent {source} DIR/f --kubelet-arg allowed-unsafe-sysctls=");
        assert_eq!(outcome(&line, file), "agent");
    }
}

#[test]
fn an_empty_flag_wins_over_the_file_of_the_cluster() {
    let file = "{apiVersion: coracle.io/v1alpha1, kind: Cluster, kubelet: {args: {allowed-unsafe-sysctls: net.a}}}";
    assert_has(&outcome("up --config DIR/f", file), &["net.a"]);
    let found = outcome("up --config DIR/f --kubelet-arg allowed-unsafe-sysctls=", file);
    assert!(found.starts_with("up") && !found.contains("net.a"), "{found}");
}

#[test]
fn upstreams_stricter_defaults_become_settings() {
    let file = "{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, authentication: {webhook: {enabled: false}}}";
    for role in ["up", "server", "agent"] {
        let found = outcome(&format!("{role} --kubelet-config DIR/f"), file);
        assert_has(&found, &[" --authentication-token-webhook=false"]);
    }
    let line = "up --kube-apiserver-arg allow-privileged=False --kube-apiserver-arg enable-bootstrap-token-auth=0";
    assert_has(
        &outcome(line, ""),
        &[" --allow-privileged=false --enable-bootstrap-token-auth=false"],
    );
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
  image: kindest/node:latest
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
      extraArgs: [{name: audit-policy-file, value: /pod/policy.yaml}, {name: audit-log-path, value: '-'}]
      extraVolumes: [{name: a, hostPath: /node, mountPath: /pod}]
"#;
    assert_has(
        &outcome("up --config DIR/f", &format!("{KIND}{file}")),
        &[
            "--nodes=2 ",
            "--cluster-cidr=10.244.0.0/16,fd00:10:244::/56 ",
            "--kube-proxy-arg=proxy-mode=ipvs ",
            "--kube-proxy-arg=ipvs-strict-arp=true ",
            "--registry-mirror=docker.io=https://mirror.example ",
            "--max-pods=5 ",
            "--tls-san=docker ",
            "--node-label=ready=true@2 ",
            "--node-taint=a=:NoSchedule@2 ",
            "--publish=8080:80/udp@1 ",
            "--mount=DIR:/node:ro@1 ",
            "--node-label=ingress-ready=true@1 ",
            "--audit-policy-file=DIR/policy.yaml ",
            "the node image kindest/node:latest is not used",
        ],
    );
}

#[test]
fn the_rest_of_kinds_file_is_refused_at_once() {
    let file = "networking: {ipFamily: ipv6}\nfeatureGates: {Sideways: true}\n\
                containerdConfigPatches: ['oom_score = 1']\nkubeadmConfigPatches: ['{kind: ClusterConfiguration, a: b}']\n\
                nodes: [{rol: worker}, {role: master, extraPortMappings: [{containerPort: 80, protocol: SCTP}]}]";
    assert_has(
        &outcome("up --config DIR/f", &format!("{KIND}{file}")),
        &[
            "7 settings",
            "nodes[0].rol",
            "nodes[1].role: control-plane or",
            "sctp cannot be published",
            "[0].a: ",
        ],
    );
}

#[test]
fn only_a_new_cluster_of_real_pods_gets_kinds_nodes() {
    let root = directory();
    let places =
        Places { default_data_dir: root.path().join("up"), clusters_dir: root.path().to_owned() };
    let (new, old, of_up) = (places.named("new"), places.named("old"), places.of_up());
    std::fs::create_dir_all(&old.data_dir).expect("made");
    std::fs::write(old.kubeconfig(), "").expect("written");
    let with = |cluster, flags: &str, file: &str| {
        outcome_for(Some(cluster), &format!("up --config DIR/f{flags}"), &format!("{KIND}{file}"))
    };
    let two = "nodes: [{role: worker}, {role: control-plane}]\n";
    let plain = "up --node-label=node-role.kubernetes.io/control-plane=@1 --nodes=2 --runtime=";
    assert_eq!(with(&old, "", two), format!("{plain}containers"));
    assert_eq!(with(&new, " --runtime hollow", two), format!("{plain}hollow"));
    let taint = "--node-taint=node-role.kubernetes.io/control-plane:NoSchedule@";
    assert_has(
        &with(&new, "", two),
        &["--isolated-if-new", "--node-prefix=new", &format!("{taint}1")],
    );
    assert_has(&with(&of_up, "", two), &["--node-prefix=kind"]);
    assert!(!with(&new, "", "").contains(taint));

    let three = "nodes: [{role: worker}, {}, {}]\n\
                 kubeadmConfigPatches: ['{kind: InitConfiguration, nodeRegistration: {taints: []}}']";
    let found = with(&new, "", three);
    assert_has(&found, &["--control-planes=2", &format!("{taint}2")]);
    assert_eq!(found.matches(taint).count(), 1);
    assert_has(&with(&old, "", three), &["refused: nodes: several control planes"]);

    let cni = "networking: {disableDefaultCNI: true}";
    assert_has(&with(&new, "", cni), &["--cni-conf-dir=/etc/cni/net.d"]);
    assert_has(&with(&old, "", cni), &["refused: networking.disableDefaultCNI"]);

    let pinned = "nodes: [{image: 'kindest/node:v1.20.0'}]";
    assert_has(&with(&new, "", pinned), &["refused: ", "1.20", "CORACLE_ANY_NODE_IMAGE=1"]);
    assert_has(&with(&old, "", pinned), &["up --node-label", "v1.20.0 is not used"]);

    let folder = root.path().join("cache/db");
    with(
        &new,
        "",
        &format!("nodes: [{{extraMounts: [{{hostPath: {folder:?}, containerPath: /db}}]}}]"),
    );
    assert!(folder.is_dir());
}

#[test]
fn harmless_patches_of_kind_get_a_warning_at_most() {
    let root = directory();
    for (name, text) in [("small", "resources: {}"), ("open", "command: [a]")] {
        std::fs::create_dir(root.path().join(name)).expect("made");
        std::fs::write(root.path().join(name).join("etcd.yaml"), text).expect("written");
    }
    let api =
        |flag: &str| format!("kind: ClusterConfiguration, apiServer: {{extraArgs: {{{flag}}}}}");
    let (policy, former) =
        (api("enable-admission-plugins: PodSecurityPolicy"), "apiVersion: kubeadm.k8s.io/v1beta2");
    for (patch, expected) in [
        (api("service-account-signing-key-file: /etc/kubernetes/pki/sa.key"), "no effect here"),
        (api("service-account-signing-key-file: /node/sa.key"), "refused"),
        (api("service-account-api-audiences: a"), "--api-audiences=a"),
        (api("goaway-chance: \"0.01\""), "no effect here"),
        (api("feature-gates: EphemeralContainers=true"), "--runtime=containers"),
        (api("feature-gates: EphemeralContainers=false"), "refused"),
        (format!("{former}, {policy}"), "(kind skips kubeadm.k8s.io/v1beta2 too)"),
        (format!("{former}, {}", api("api-audiences: a")), "--api-audiences=a"),
        ("kind: KubeletConfiguration, authorization: {mode: AlwaysAllow}".into(), "no effect here"),
        ("kind: KubeletConfiguration, cpuManagerPolicy: static".into(), "no effect here"),
        ("kind: KubeletConfiguration, singleProcessOOMKill: true".into(), "no effect here"),
        (policy, "has removed PodSecurityPolicy"),
        ("kind: ClusterConfiguration, controllerManager: {extraArgs: {namespace-sync-period: 9s}}".into(), "no effect here"),
        ("kind: InitConfiguration, patches: {directory: /node/small}".into(), "no effect here"),
        ("kind: InitConfiguration, patches: {directory: /node/open}".into(), "etcd.yaml may set flags"),
    ] {
        let file = format!(
            "{KIND}nodes: [{{extraMounts: [{{hostPath: {:?}, containerPath: /node}}]}}]\nkubeadmConfigPatches: ['{{{patch}}}']",
            root.path()
        );
        assert_has(&outcome("up --config DIR/f", &file), &[expected]);
    }
}

#[test]
fn a_patch_on_each_node_is_told_once_and_only_if_a_node_lacks_it() {
    let patch =
        "kubeadmConfigPatches: ['{kind: KubeletConfiguration, maxPods: 5, syncFrequency: 9s}']";
    for (last, remarks) in [(patch, 0), ("", 1)] {
        let file = format!(
            "{KIND}nodes: [{{{patch}}}, {{role: worker, {patch}}}, {{role: worker, {last}}}]"
        );
        let found = outcome("up --config DIR/f", &file);
        let counts = ["syncFrequency", "for all nodes"].map(|part| found.matches(part).count());
        assert_eq!(counts, [1, remarks], "{found}");
    }
}

#[test]
fn the_schema_has_every_field_and_setting_with_its_type() {
    let schema = super::schema();
    let at = |path: &str| -> &Value {
        path.split('.').fold(&schema, |above, name| &above["properties"][name])
    };
    for (path, _) in super::native::fields() {
        assert!(at(path).is_object(), "{path}");
    }
    for (path, expected) in [
        ("addons.ingress", json!("boolean")),
        ("addons.ingressHTTPPort", json!(["integer", "string"])),
        ("networking.podSubnet", json!(["string", "integer"])),
        ("ports", json!("array")),
        ("flags.max-pods", json!(["integer", "string"])),
        ("flags.memory", json!("boolean")),
        ("flags.hardened", json!("boolean")),
        ("flags.node-name", json!(["string", "integer"])),
    ] {
        assert_eq!(at(path)["type"], expected, "{path}");
    }
    assert_eq!(at("flags.history-max-size")["type"], json!(["integer", "string"]));
    assert_eq!(at("flags.tls-san")["type"], json!(["string", "integer", "array"]));
    assert_eq!(at("addons.gatewayPorts")["items"]["type"], json!(["integer", "string"]));
    assert_eq!(at("flags.max-pods")["pattern"], "^[+-]?[0-9]+$");
    assert_eq!(
        at("runtime")["enum"],
        json!(["auto", "containers", "cri", "hollow", "none", "simulated"])
    );
    assert_has(
        &at("flags.max-pods")["description"].to_string(),
        &["number of pods", "--max-pods N"],
    );
}

#[test]
fn the_examples_pass_the_checks_of_a_start() {
    for name in ["coracle.yaml", "kind.yaml"] {
        let path =
            std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples").join(name);
        let source = super::source(&path).expect("read");
        validate(Role::Up, &source, &path).expect(name);
    }
}

#[test]
fn gates_are_judged_by_the_version_that_the_cluster_gets() {
    let old = kubernetes::Minor::OLDEST;
    let gate = "featureGates: {ImageVolume: false}\n";
    let image = format!("{KIND}{gate}nodes: [{{image: 'kindest/node:v{old}.0'}}]\n");
    let patch = "kubeadmConfigPatches: ['{kind: ClusterConfiguration, apiServer: {extraArgs: {emulated-version: \"OLD\"}}}']";
    let patched = format!("{KIND}{gate}{}\n", patch.replace("OLD", &old.to_string()));
    let root = directory();
    for (file, flag, expected) in [
        (&image, None, Some(old)),
        (&image, Some(kubernetes::Minor::NEWEST), None),
        (&patched, kubernetes::Minor::new(old.number() + 1), Some(old)),
    ] {
        std::fs::write(root.path().join("f"), file).expect("written");
        let mut resolved = super::read(&root.path().join("f")).expect(file);
        resolved.follow_kind("a", flag.map(|flag| format!("kindest/node:v{flag}.0")).as_deref());
        let version = resolved.fit(None).ok().and_then(|_| resolved.record.version());
        assert_eq!(version, expected, "{file} {flag:?}");
    }

    let data_dir = root.path().display();
    let restart =
        format!("server --data-dir={data_dir} --kubelet-arg=feature-gates=ImageVolume=false");
    assert_has(&outcome(&restart, ""), &["refused", "ImageVolume"]);
    let mut former = Record::default();
    former.values.set(key!("kubernetes-version"), crate::kinds::Kind::Plain, old);
    former.write(root.path()).expect("written");
    assert_eq!(outcome(&restart, ""), format!("server --data-dir={data_dir}"));
}

#[test]
fn a_file_of_each_dialect_is_validated_for_its_role_without_showing_secrets() {
    let root = directory();
    let path = root.path().join("config.yaml");
    let k3s = format!("data-dir: {}\ndisable: [traefik]\n", root.path().display());
    for (source, role, expected) in [
        (format!("{k3s}token: sesame"), Role::Server, Ok("--token=(withheld)")),
        (format!("{k3s}cluster-cidr: nonsense"), Role::Server, Err("cluster-cidr")),
        (format!("{k3s}cluster-cidr: 10.0.0.0/8"), Role::Server, Err("overlaps")),
        ("server: https://a:1\ntoken: t".to_owned(), Role::Agent, Ok("coracle agent")),
        (String::new(), Role::Up, Err("apiVersion: coracle.io")),
        (format!("{HEAD}runtime: simulated"), Role::Up, Ok("coracle up --runtime=hollow")),
        (format!("{HEAD}flags: {{vip: 10.0.0.9}}"), Role::Server, Ok("--vip=10.0.0.9")),
        (format!("{HEAD}flags: {{client-ca-file: a}}"), Role::Up, Err("client-ca-file")),
        (format!("{HEAD}flags: {{level: api}}"), Role::Test, Ok("coracle run --level=api")),
    ] {
        assert_eq!(super::intended_role(&source, &path), Some(role), "{source}");
        match (validate(role, &source, &path).map_err(|usage| usage.0), expected) {
            (Ok(found), Ok(part)) | (Err(found), Err(part)) => assert_has(&found, &[part]),
            (found, _) => panic!("{source}: {found:?}"),
        }
    }
    assert_eq!(super::intended_role(KUBELET, &path), None, "kubeadm reads this file too");
    assert_has(&validate(Role::Agent, KUBELET, &path).expect("valid"), &["--max-pods=7"]);
}

#[test]
fn a_switch_that_is_off_overrides_the_defaults_of_k3s_and_kind() {
    for (line, content, switch) in [
        ("server --data-dir=DIR --config=f", "disable: [traefik]", "--local-path-class"),
        ("up --config=f", KIND, "--isolated"),
    ] {
        assert_has(&outcome(line, content), &[switch]);
        let found = outcome(&format!("{line} {switch}=false"), content);
        assert!(!found.contains(switch) && !found.contains("refused"), "{found}");
    }
}

#[test]
fn validation_refuses_what_a_start_refuses_and_creates_no_log() {
    let root = directory();
    for (flags, expected) in [
        ("runtime: hollow, ingress: true", "need --runtime containers"),
        ("runtime: hollow, gateway: true", "needs --runtime containers"),
        ("audit-policy-file: kubelet.yaml, audit-log-path: log", "cannot start the audit"),
        ("encryption-provider-config: kubelet.yaml", "cannot use the encryption keys"),
        ("authentication-config: kubelet.yaml", "--authentication-config"),
        ("authorization-config: kubelet.yaml", "--authorization-config"),
    ] {
        let source = format!("{HEAD}flags: {{{flags}}}");
        let refusal = validate(Role::Up, &source, &root.path().join("f")).expect_err(flags);
        assert_has(&refusal.0, &[expected]);
    }
    assert!(!root.path().join("log").exists());
}
