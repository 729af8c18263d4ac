use std::path::Path;

use super::table::{self, Rule};
use crate::cluster_file::{Resolved, resolve};
use crate::{Role, Values, key};

/// The settings of a simulated host with these files and flags.
fn read(role: Role, files: &[(&str, &str)], flags: &[&str]) -> Result<Resolved, String> {
    let root = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(root.path().join("config.yaml.d")).expect("a directory");
    for (name, text) in files {
        std::fs::write(root.path().join(name), text).expect("written");
    }
    let file = files.first().map(|_| "--config=config.yaml".to_owned());
    let own =
        flags.iter().chain(&["--runtime=hollow", "--data-dir=data"]).map(|flag| (*flag).to_owned());
    let given = Values::read(&role.command(), &Vec::from_iter(own.chain(file)), root.path());
    resolve(role, given.expect("known flags"), root.path()).map_err(|usage| usage.0)
}

fn words(role: Role, text: &str) -> Vec<String> {
    let resolved = read(role, &[("config.yaml", text)], &[]).expect(text);
    resolved.record.check().expect(text);
    resolved.record.values.words()
}

#[test]
fn keys_become_settings() {
    for (text, present, absent) in [
        ("cluster-init: true", "--service-cluster-ip-range=10.43.0.0/16", "--cluster-init"),
        ("service-cidr: 10.9.0.0/16", "--service-cluster-ip-range=10.9.0.0/16", "10.43."),
        ("lb-server-port: 7", "--loopback-api-port=7", "--lb-server"),
        ("system-default-registry: r", "--system-registry=r", "--system-default"),
        ("secrets-encryption: true", "--encrypt-secrets", "--secrets"),
        ("secrets-encryption: false", "--local-path-class", "--encrypt"),
        ("disable: traefik,local-storage", "--no-local-volumes", "--local-path-class"),
        ("disable: metrics-server,runtimes", "--k3s-parts=roles,no-metrics", "--skip-manifest"),
        ("disable-helm-controller: true", "--no-helm-charts", "--helm-charts"),
        ("write-kubeconfig-mode: 0640", "--write-kubeconfig-mode=0640", "416"),
        (
            "flannel-backend: none\ndisable-network-policy: true",
            "--cni-conf-dir=/etc/cni/net.d",
            "--flannel",
        ),
        ("node-ip: 192.0.2.1,2001:db8::1", "--advertise-address=192.0.2.1", "2001"),
        (
            "kube-scheduler-arg: tls-min-version=VersionTLS13",
            "--tls-min-version=VersionTLS13",
            "-arg",
        ),
        ("kubelet-arg: [max-pods=7]", "--max-pods=7", "--kubelet-arg"),
        ("datastore-endpoint: https://a:2379", "--etcd-servers=https://a:2379", "--backup"),
        (
            "etcd-s3: true\netcd-s3-bucket: b\netcd-s3-folder: f/",
            "--backup-repository=s3://b/f/coracle",
            "--etcd-s3",
        ),
        ("etcd-snapshot-retention: 3\netcd-disable-snapshots: true", "--helm-charts", "--backup"),
        ("disable-network-policy: true", "--no-network-policies", "pod-network"),
        (
            "flannel-backend: none\ndisable-network-policy: true\ndisable-kube-proxy: true",
            "--agents-without=pod-network,network-policies,proxy",
            "--flannel",
        ),
        ("disable-kube-proxy: true", "--agents-without=proxy", "policies"),
        ("etcd-expose-metrics: true", "--expose-store-metrics", "allow-from"),
        ("kubelet-arg: healthz-port=0", "--healthz-port=0", "--kubelet-arg"),
        ("disable: [flannel, traefik]", "--skip-manifest=flannel", "--ingress"),
        ("disable: traefik", "--skip-manifest=packaged:traefik", "--ingress"),
        ("kubelet-arg: [max-pods=1, max-pods=2]", "--max-pods=2", "--max-pods=1"),
        (
            "kubelet-arg: [cloud-provider=external, node-ip=0.0.0.0]",
            "--cloud-provider=external",
            "--advertise",
        ),
        (
            "etcd-arg: [election-timeout=5000, snapshot-count=9]",
            "--election-timeout=5000",
            "snapshot",
        ),
        ("etcd-arg: heartbeat-interval=600", "--election-timeout=5000", "etcd-arg"),
        ("disable-kube-proxy: true\nkube-proxy-arg: proxy-mode=ipvs", "--no-proxy", "ipvs"),
        ("server: https://a:6443", "--server=https://a:6443", "--cluster-cidr"),
    ] {
        let all = words(Role::Server, text);
        assert!(all.iter().any(|word| word == present), "{text}: {all:?}");
        assert!(all.iter().all(|word| !word.contains(absent)), "{text}: {all:?}");
    }
    let all =
        words(Role::Agent, "node-ip: 192.0.2.1\nnode-label: [a=b]\ntls-san: x\ndisable: traefik");
    assert!(
        all.contains(&"--node-labels=a=b".to_owned()) && !all.concat().contains("helm"),
        "{all:?}"
    );
}

#[test]
fn disabling_traefik_skips_no_manifest_of_the_user() {
    let folder = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(folder.path().join("traefik")).expect("made");
    for name in ["traefik.yaml", "traefik/routes.yaml"] {
        std::fs::write(folder.path().join(name), "").expect("written");
    }
    let mut resolved =
        read(Role::Server, &[("config.yaml", "disable: traefik")], &[]).expect("valid");
    let skipped = resolved.record.values.take(crate::key!("skip-manifest")).expect("the order");
    let files = crate::manifests::files_of_folder(folder.path(), &skipped).expect("listed");
    assert_eq!(files.len(), 2, "{files:?}");
}

#[test]
fn the_folder_follows_the_file_and_flags_win() {
    let files = [
        ("config.yaml", "tls-san: [a]\nnode-name: one\nhttps-listen-port: 1\ncluster-domain: x"),
        ("config.yaml.d/2.yaml", "tls-san+: c\nnode-name: three"),
        ("config.yaml.d/1.yaml", "tls-san+: [b]\nnode-name: two"),
        ("config.yaml.d/notes.txt", "node-name: none"),
    ];
    let resolved = read(Role::Server, &files, &["--https-listen-port=2", "--cluster-domain=y"])
        .expect("valid");
    let all = resolved.record.values.words();
    for word in ["--tls-san=a,b,c", "--node-name=three", "--secure-port=2", "--cluster-domain=y"] {
        assert!(all.iter().any(|one| one == word), "{word}: {all:?}");
    }
}

#[test]
fn lists_of_flags_and_file_add_up() {
    let files = [("config.yaml", "tls-san: a\ndisable: local-storage")];
    let all = read(Role::Server, &files, &["--tls-san=b", "--disable=traefik"])
        .expect("valid")
        .record
        .values;
    assert!(
        all.words().contains(&"--tls-san=b,a".to_owned()) && all.has(key!("no-local-volumes")),
        "{:?}",
        all.words()
    );
    // The host's folder of manifests is not for a second cluster.
    assert!(!all.has(key!("manifests")));
}

#[test]
fn a_components_flag_wins_unless_it_is_a_list() {
    let of = |values: [&str; 2]| {
        super::Keys::of_flags(values.map(|value| ("kubelet-arg".to_owned(), value.to_owned())))
    };
    let mut keys = of(["max-pods=2", "node-labels=b=2"]);
    keys.add_below(of(["max-pods=1", "node-labels=a=1"]));
    assert_eq!(keys.values("kubelet-arg"), ["node-labels=a=1", "max-pods=2", "node-labels=b=2"]);
}

#[test]
fn a_setting_without_effect_is_named_and_stops_no_start() {
    for (text, part) in [
        ("tls-sam: a", "write tls-san"),
        ("kubelet-args: max-pods=7", "write kubelet-arg"),
        ("kubelet-arg: feature-gates=EventedPLEG=true", "EventedPLEG has no effect"),
        ("kube-apiserver-arg: feature-gates=RemoveSelfLink=false", "has removed"),
        ("kubelet-arg: topology-manager-policy=best-effort", "NUMA"),
        ("kubelet-arg: feature-gates=GracefulNodeShutdown=false", "follow the version"),
        ("kube-apiserver-arg: audit-log-path=/a", "no request is audited"),
        ("kube-apiserver-arg: runtime-config=api/alpha=true", "api/alpha=true has no effect"),
        ("kube-scheduler-arg: secure-port=1", "the usual port"),
        ("sideways: {a: b}", "sideways has no effect"),
        ("nonroot-devices: true", "nonroot-devices has no effect"),
        ("kubelet-arg: read-only-port=10255", "authenticates"),
        ("kube-controller-arg: flex-volume-plugin-dir=/a", "flex-volume-plugin-dir"),
        ("write-kubeconfig-mode: 644", "name a file"),
    ] {
        let warnings = read(Role::Server, &[("config.yaml", text)], &[]).expect(text).warnings;
        assert!(warnings.concat().contains(part), "{text}: {warnings:?}");
    }
}

#[test]
fn a_guard_without_effect_stops_the_start() {
    for text in [
        "protect_kernel_defaults: true",
        "secrets-encrytpion: true",
        "bind-adress: 127.0.0.1",
        "anonymous-auth: false",
        "kube-apiserver-args: [audit-log-path=/a]",
        "kube-scheduler-arg: secure-port=0",
        "kube-apiserver-arg: audit-webhook-mode=blocking-strict",
        "kube-apiserver-arg: feature-gates=AllowServiceExternalIPs=false",
        "flannel-backed: wireguard-native",
        "kubelet-arg: feature-gates=DefaultPodSysctls=true",
    ] {
        assert!(read(Role::Server, &[("config.yaml", text)], &[]).is_err(), "{text}");
    }
}

#[test]
fn the_folder_needs_no_file() {
    let all = read(Role::Server, &[("config.yaml.d/a.yaml", "node-name: a")], &[]).expect("valid");
    assert_eq!(all.record.node_name(), Some("a"));
}

#[test]
fn all_refusals_come_at_once_and_quote_no_secret() {
    let text = "docker: true\nsecret-encryption: true\netcd-arg: [cipher-suites=a]\ndatastore-endpoint: postgres://u:hunter2@db\nvpn-auth: hunter2\n\
                cluster-init: yes please";
    let error = read(Role::Server, &[("config.yaml", text)], &[]).expect_err("refused");
    for part in [
        "6 settings",
        "cri-dockerd",
        "write secrets-encryption",
        "cipher-suites",
        "coracle import",
        "true or false",
    ] {
        assert!(error.contains(part), "{part}: {error}");
    }
    assert!(!error.contains("hunter2"), "{error}");
    assert!(
        read(Role::Up, &[("config.yaml", text)], &[])
            .expect_err("refused")
            .contains("coracle server")
    );
}

#[test]
fn only_its_own_spellings_bring_its_defaults() {
    let has_defaults = |flags| {
        read(Role::Server, &[], flags).expect("valid").record.values.has(key!("helm-charts"))
    };
    assert!(
        has_defaults(&["--k3s-defaults"])
            && has_defaults(&["--cluster-init"])
            && has_defaults(&["--disable", "traefik"])
    );
    assert!(!has_defaults(&["--tls-san=a", "--node-external-ip=192.0.2.1"]));
}

#[test]
fn every_key_leads_to_a_flag_that_exists() {
    let command = Role::Server.command();
    for key in table::names() {
        let name = if let Some(Rule::As(name)) = table::rule(key) { name.name() } else { key };
        assert!(crate::flags::find(&command, name).is_some(), "{key}");
    }
    assert!(!super::is_its_file("kind: Cluster\ntoken: a", Path::new("a")));
}

#[test]
fn half_an_audit_is_dropped_only_under_the_settings_of_k3s() {
    let is_dropped = |flags: &[&str]| {
        read(Role::Server, &[], flags)
            .is_ok_and(|resolved| !resolved.record.values.has(key!("audit-log-path")))
    };
    assert!(is_dropped(&["--audit-log-path=/a", "--k3s-defaults"]));
    assert!(!is_dropped(&["--audit-log-path=/a"]));
}
