//! Permissions, token Secrets and encryption at rest.

use std::fs;
use std::path::Path;

use tests::{Cluster, Up, eventually, openssl, run};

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

pub enum Credential {
    None,
    Token(String),
    /// A file with a certificate and its key.
    Certificate(String),
}

/// The status of a GET; a dash if the handshake is refused.
pub fn status(address: &str, path: &str, credential: &Credential) -> String {
    statuses(address, &[&format!("GET {path}")], credential).remove(0)
}

/// The same for many requests, each a method and a path, on one connection.
pub fn statuses(address: &str, requests: &[&str], credential: &Credential) -> Vec<String> {
    // Reading the system's authorities would take most of the time.
    let mut command = openssl(&["s_client", "-quiet", "-no-CAfile", "-connect", address]);
    let mut headers = format!("Host: {address}\r\n");
    match credential {
        Credential::None => {}
        Credential::Token(token) => headers += &format!("Authorization: Bearer {token}\r\n"),
        Credential::Certificate(file) => _ = command.args(["-cert", file]),
    }
    let heads: Vec<String> =
        requests.iter().map(|request| format!("{request} HTTP/1.1\r\n{headers}")).collect();
    let answers = run(&mut command, &(heads.join("\r\n") + "Connection: close\r\n\r\n")).stdout;
    let codes = answers
        .split("HTTP/1.1 ")
        .skip(1)
        .filter_map(|answer| answer.get(..3)?.parse::<u16>().ok());
    let codes: Vec<String> = codes.map(|code| code.to_string()).collect();
    if codes.is_empty() {
        return vec!["–".to_owned(); requests.len()];
    }
    assert_eq!(codes.len(), requests.len(), "no answer to {:?}", requests.get(codes.len()));
    codes
}

pub fn address(cluster: &Cluster, listener: &str) -> String {
    cluster.addresses()[listener].as_str().expect("a URL").replace("https://", "")
}

pub fn certificate(cluster: &Cluster, authority: &str, subject: &str) -> Credential {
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
    eventually("the day of its last use", || {
        status(&api, leases, &first) == "200"
            && cluster.field(&["secret/app"], "{.metadata.labels}").contains("last-used")
    });
    for (change, code) in [("=2020-01-01", "401"), ("-", "200")] {
        cluster
            .kubectl(&[
                "label",
                "secret/app",
                &format!("kubernetes.io/legacy-token-invalid-since{change}"),
            ])
            .ok();
        assert_eq!(status(&api, leases, &first), code);
    }
    cluster.kubectl(&["patch", "secret/app", "-p", r#"{"data": {"token": null}}"#]).ok();
    assert_eq!([status(&api, leases, &token()), status(&api, leases, &first)], ["200", "401"]);
    cluster.kubectl(&["delete", "serviceaccount/app"]).ok();
    eventually("no Secret", || cluster.field(&["secrets"], "{.items}") == "[]");
    assert!(!cluster.log().contains("was refused"), "{}", cluster.log());
}

pub fn occurs_in(directory: &Path, text: &str) -> bool {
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
