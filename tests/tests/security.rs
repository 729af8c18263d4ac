//! Permissions, token Secrets and encryption at rest, and the table of docs/security.md.

use std::fs;
use std::path::Path;

use tests::{Cluster, Up, eventually, openssl, run};

const PAGE: &str = include_str!("../../docs/security.md");

const CHART: &str = "---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: app}}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata: {name: app, annotations: {kubernetes.io/service-account.name: app}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: app}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: ServiceAccount, name: app}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: leases, labels: {rbac.authorization.k8s.io/aggregate-to-view: 'true'}}
rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [list]}]
";

enum Credential {
    None,
    Token(String),
    /// A file with a certificate and its key.
    Certificate(String),
}

/// The status of a GET; a dash if the handshake is refused.
fn status(address: &str, path: &str, credential: &Credential) -> String {
    // Reading the system's authorities would take most of the time.
    let mut command = openssl(&["s_client", "-quiet", "-no-CAfile", "-connect", address]);
    let mut request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n");
    match credential {
        Credential::None => {}
        Credential::Token(token) => request += &format!("Authorization: Bearer {token}\r\n"),
        Credential::Certificate(file) => _ = command.args(["-cert", file]),
    }
    run(&mut command, &(request + "\r\n")).stdout.split(' ').nth(1).unwrap_or("–").to_owned()
}

fn address(cluster: &Cluster, listener: &str) -> String {
    cluster.addresses()[listener].as_str().expect("a URL").replace("https://", "")
}

fn certificate(cluster: &Cluster, authority: &str, subject: &str) -> Credential {
    let request = format!(
        "req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - \
         -addext extendedKeyUsage=clientAuth -CA {authority}.crt -CAkey {authority}.key -subj {subject}"
    );
    let mut command = openssl(&request.split(' ').collect::<Vec<_>>());
    let pem = run(command.current_dir(cluster.data_dir.join("pki")), "").ok();
    let file = cluster.data_dir.with_file_name(format!("{authority}{subject}").replace('/', "_"));
    fs::write(&file, pem).expect("written");
    Credential::Certificate(file.display().to_string())
}

#[test]
fn an_account_works_within_its_role_until_it_is_deleted() {
    let cluster = Up::bare().start();
    cluster.kubectl_with(&["create", "--validate=false", "-f", "-"], CHART).ok();
    let token = || {
        eventually("a token", || !cluster.field(&["secret/app"], "{.data.token}").is_empty());
        let template = "--template={{.data.token | base64decode}}";
        Credential::Token(cluster.kubectl(&["get", "secret/app", template]).ok())
    };
    let (api, first) = (address(&cluster, "apiserver"), token());
    let leases = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
    eventually("the aggregated rule", || status(&api, leases, &first) == "200");
    for (path, code) in
        [("default/pods", "200"), ("default/secrets", "403"), ("kube-system/pods", "403")]
    {
        assert_eq!(status(&api, &format!("/api/v1/namespaces/{path}"), &first), code, "{path}");
    }
    cluster.kubectl(&["patch", "secret/app", "-p", r#"{"data": {"token": null}}"#]).ok();
    assert_eq!([status(&api, leases, &token()), status(&api, leases, &first)], ["200", "401"]);
    cluster.kubectl(&["delete", "serviceaccount/app"]).ok();
    eventually("no Secret", || cluster.field(&["secrets"], "{.items}") == "[]");
    assert!(!cluster.log().contains("was refused"), "{}", cluster.log());
}

#[test]
fn every_listener_answers_as_the_page_says() {
    let cluster = Up::hollow().start();
    let port = cluster.field(&["nodes"], "{.items[0].status.daemonEndpoints.kubeletEndpoint.Port}");
    let token = cluster.kubectl(&["create", "token", "default"]).ok();
    let credentials = [
        Credential::None,
        Credential::Token("wrong".to_owned()),
        certificate(&cluster, "front-proxy-ca", "/O=system:masters/CN=admin"),
        Credential::Token(token.trim().to_owned()),
        certificate(&cluster, "ca", "/CN=jane"),
        certificate(&cluster, "ca", "/O=system:nodes/CN=system:node:other"),
        certificate(&cluster, "ca", "/O=system:masters/CN=admin"),
        certificate(&cluster, "etcd/ca", "/CN=client"),
    ];
    let api = "/readyz /apis /openid/v1/jwks /metrics /api/v1/nodes /api/v1/pods /api/v1/secrets";
    let mut table = String::new();
    for (listener, address, paths) in [
        ("API", address(&cluster, "apiserver"), api),
        ("kubelet", format!("127.0.0.1:{port}"), "/healthz /pods"),
        ("store, clients", address(&cluster, "client"), "/version /metrics"),
        ("store, peers", address(&cluster, "peer"), "/version"),
    ] {
        for path in paths.split(' ') {
            let codes = credentials.each_ref().map(|credential| status(&address, path, credential));
            table += &format!("| {listener} | `{path}` | {} |\n", codes.join(" | "));
        }
    }
    assert!(PAGE.contains(&table), "docs/security.md should have these rows:\n{table}");
}

fn occurs_in(directory: &Path, text: &str) -> bool {
    run(std::process::Command::new("grep").args(["-rqaF", text]).arg(directory), "").succeeded()
}

#[test]
fn encrypted_secrets_are_in_no_file_and_need_their_key() {
    let mut cluster = Up::bare().arg("--encrypt-secrets").start();
    let (data, key) = (cluster.data_dir.clone(), cluster.data_dir.join("pki/encryption.yaml"));
    cluster
        .kubectl(&["create", "secret", "generic", "s", "--from-literal=hidden-field=value"])
        .ok();
    cluster.kubectl(&["create", "configmap", "c", "--from-literal=plain-field=value"]).ok();
    cluster.ctl(&["snapshot", "save", &data.with_file_name("backup").display().to_string()]).ok();
    cluster.stop().ok();
    for place in [&data, &data.with_file_name("backup")] {
        assert!(occurs_in(place, "plain-field") && !occurs_in(place, "hidden-field"), "{place:?}");
    }
    fs::rename(&key, data.with_file_name("key")).expect("moved");
    let refusal = run(&mut Up::bare().command(&data), "").err();
    assert!(refusal.contains("pki/encryption.yaml"), "{refusal}");
    fs::rename(data.with_file_name("key"), &key).expect("moved");
    let restarted = Up::bare().start_in(&data);
    assert_eq!(restarted.field(&["secret/s"], "{.data.hidden-field}"), "dmFsdWU=");
}
