//! Tests of the commands for a cluster's PKI.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::common::{TestDir, our_cfssl, texts};
use certs::Embedded;
use certs::x509::{Certificate, KeyAlgorithm, Request};

const INIT: &str = "init --cert-dir pki --node-name n1 --apiserver-advertise-address 192.0.2.7";

fn dir() -> TestDir {
    TestDir::new(KeyAlgorithm::EcdsaP256)
}

fn certificate(dir: &TestDir, name: &str) -> Certificate {
    Certificate::from_pem(&dir.read(name)).expect("a certificate")
}

/// Exit code 2, which names the flag or word.
fn misused(dir: &TestDir, words: &str, named: &str) {
    let output = dir.output(our_cfssl(), words);
    let printed = texts(&output).1;
    assert_eq!(output.status.code(), Some(2), "{words}: {printed}");
    assert!(printed.contains(named), "{words}: {printed}");
}

fn keys_are_private(directory: &Path) {
    for entry in fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            keys_are_private(&path);
        } else if path.extension().is_some_and(|ending| ending == "key" || ending == "conf") {
            let mode = fs::metadata(&path).expect("there").permissions().mode();
            assert_eq!(mode & 0o777, 0o600, "{}", path.display());
        }
    }
}

#[test]
fn init_finishes_the_rollover_of_a_pki_without_a_cluster() {
    let dir = dir();
    dir.ours(INIT);
    let former = certificate(&dir, "pki/ca.crt");
    dir.ours("rotate-ca ca --cert-dir pki --pace 1h");
    for last in ["announce", "switch"] {
        dir.write(
            "pki/ca.rollover",
            format!("step {last}\nsince 2020-01-01T00:00:00Z\npace 3600\n"),
        );
        dir.ours(INIT);
        assert!(certificate(&dir, "pki/apiserver.crt").verify_issued_by(&former).is_err());
    }
    assert!(!dir.path("pki/ca.rollover").exists());
}

#[test]
fn a_pki_is_created_listed_and_renewed() {
    let dir = dir();
    dir.ours(&format!("{INIT} --key-algorithm RSA-2048 --kubeconfig-dir ."));
    keys_are_private(dir.directory.path());
    let printed = dir.ours("check-expiration --cert-dir pki");
    assert!(
        printed.starts_with("CERTIFICATE  ") && printed.contains("\nscheduler.conf "),
        "{printed}"
    );

    let printed = dir.json(our_cfssl(), "check-expiration --cert-dir=pki -o json");
    assert_eq!(printed["kind"], "CertificateExpirationInfo");
    let names: Vec<&str> = printed["certificates"]
        .as_array()
        .expect("a list")
        .iter()
        .filter_map(|one| one["name"].as_str())
        .collect();
    for name in ["admin.conf", "apiserver", "etcd-server", "front-proxy-client"] {
        assert!(names.contains(&name), "{name}: {names:?}");
    }
    assert!(dir.ours("check-expiration -cert-dir pki -o yaml").contains("\ncertificates:\n- "));

    let (before, other) = (certificate(&dir, "pki/apiserver.crt"), dir.read("pki/etcd/peer.crt"));
    dir.ours("renew apiserver --cert-dir pki --validity-period 48h");
    let after = certificate(&dir, "pki/apiserver.crt");
    assert_eq!(before.subject(), after.subject());
    assert_eq!(before.alternative_names(), after.alternative_names());
    assert_ne!(before.public_key_der(), after.public_key_der());
    assert!(after.not_after() < before.not_after());
    assert_eq!(dir.read("pki/etcd/peer.crt"), other);

    let kubeconfig = dir.read("admin.conf");
    let printed = dir.ours("renew all --cert-dir pki");
    assert!(
        printed.contains("etcd-peer renewed") && !printed.contains("kubelet.conf"),
        "{printed}"
    );
    let renewed = dir.read("admin.conf");
    let pair = |text: &str| Embedded::parse(text).expect("a kubeconfig").pair;
    assert_ne!(pair(&kubeconfig).key, pair(&renewed).key);
    dir.ours("check-expiration --cert-dir pki");
    keys_are_private(dir.directory.path());
    // Making it once more makes nothing.
    let ca = dir.read("pki/ca.crt");
    dir.ours(INIT);
    assert_eq!(dir.read("pki/ca.crt"), ca);
    assert_eq!(dir.read("admin.conf"), renewed);
}

#[test]
fn missing_and_external_certificates_are_reported() {
    let dir = dir();
    dir.ours(INIT);
    fs::remove_file(dir.path("pki/etcd/server.crt")).expect("removed");
    fs::remove_file(dir.path("pki/ca.key")).expect("removed");
    let output = dir.output(our_cfssl(), "check-expiration --cert-dir pki");
    let (printed, errors) = texts(&output);
    assert_eq!(output.status.code(), Some(1));
    assert!(printed.contains("!MISSING! etcd-server") && errors.contains("etcd-server is missing"));
    let apiserver = printed.lines().find(|line| line.starts_with("apiserver "));
    assert!(apiserver.is_some_and(|line| line.ends_with("yes")), "{printed}");

    dir.assert_refused("renew apiserver --cert-dir pki", "--csr-only --csr-dir");
    dir.assert_refused("renew etcd-server --cert-dir pki", "etcd/server.crt");
    dir.ours("renew apiserver --cert-dir pki --csr-only --csr-dir requests");
    let request = Request::from_pem(&dir.read("requests/apiserver.csr")).expect("a request");
    let present = certificate(&dir, "pki/apiserver.crt");
    assert_eq!(request.alternative_names(), present.alternative_names());
    keys_are_private(&dir.path("requests"));
    dir.assert_refused(
        "renew apiserver --cert-dir pki --csr-only --csr-dir requests",
        "apiserver.key already exists",
    );
    dir.assert_refused(
        "kubeconfig user --client-name jane --server x --cert-dir pki",
        "has no key here",
    );
    // A start without the key lists what it needs; nothing that is there is replaced.
    dir.assert_refused(
        "init --cert-dir pki --node-name other",
        "apiserver lacks the alternative name other",
    );
    assert_eq!(certificate(&dir, "pki/apiserver.crt"), present);
}

#[test]
fn requests_are_written_once() {
    let dir = dir();
    let words = "generate-csr --cert-dir pki --kubeconfig-dir conf --node-name n1 \
                 --apiserver-advertise-address 2001:db8::7 --service-cidr fd00::/112";
    let printed = dir.ours(words);
    assert_eq!(printed.lines().count(), 13, "{printed}");
    let request = Request::from_pem(&dir.read("pki/apiserver.csr")).expect("a request");
    let addresses: Vec<String> =
        request.alternative_names().addresses.iter().map(ToString::to_string).collect();
    assert_eq!(addresses, ["127.0.0.1", "::1", "2001:db8::7", "fd00::1"]);
    assert!(dir.read("conf/admin.conf").contains("https://[2001:db8::7]:6443"));
    let key = dir.read("pki/apiserver.key");
    assert!(dir.refused(words).contains("--force"));
    assert_eq!(dir.read("pki/apiserver.key"), key);
    dir.ours(&format!("{words} --force"));
    assert_ne!(dir.read("pki/apiserver.key"), key);
    keys_are_private(dir.directory.path());
}

#[test]
fn a_user_gets_a_kubeconfig() {
    let dir = dir();
    dir.ours(&format!("{INIT} --kubeconfig-dir . --server https://api.example:6443"));
    let printed = dir.ours(
        "kubeconfig user --client-name jane --org developers --org ops,more --validity-period 24h \
         --cert-dir pki",
    );
    let embedded = Embedded::parse(&printed).expect("a kubeconfig");
    assert_eq!(embedded.server, "https://api.example:6443");
    assert_eq!(embedded.authorities, dir.read("pki/ca.crt"));
    let certificate = Certificate::from_pem(&embedded.pair.certificate).expect("a certificate");
    assert_eq!(certificate.subject().common_name(), Some("jane"));
    let mut groups = certificate.subject().organizations();
    groups.sort_unstable();
    assert_eq!(groups, ["developers", "more", "ops"]);
    let lifetime = certificate.not_after() - certificate.not_before();
    assert!(lifetime.whole_hours() == 24, "{lifetime}");
    let printed = dir.ours("kubeconfig user --client-name jane --token secret --cert-dir pki");
    assert!(printed.contains("token: secret") && !printed.contains("client-key-data"), "{printed}");
}

#[test]
fn a_server_that_the_certificate_lacks_gets_a_warning() {
    let dir = dir();
    dir.ours(INIT);
    for (host, is_known) in
        [("k8s.example", false), ("n1", true), ("192.0.2.7", true), ("[::1]", true)]
    {
        let words = format!(
            "kubeconfig user --client-name jane --cert-dir pki --server https://{host}:6443"
        );
        let (printed, warned) = texts(&dir.output(our_cfssl(), &words));
        assert!(Embedded::parse(&printed).is_ok(), "{printed}");
        assert_eq!(warned.contains("--tls-san"), !is_known, "{host}: {warned}");
    }
}

#[test]
fn a_certificate_key_has_32_bytes() {
    let dir = dir();
    let (one, two) = (dir.ours("certificate-key"), dir.ours("certificate-key"));
    assert_eq!(one.trim().len(), 64);
    assert!(one.trim().bytes().all(|byte| byte.is_ascii_hexdigit()));
    assert_ne!(one, two);
}

#[test]
fn misuse_names_its_flag() {
    let dir = dir();
    dir.ours(INIT);
    for (words, named) in [
        ("check-expiration --cert-dir pki -o xml", "-o xml"),
        ("check-expiration --cert-dir pki --data-dir .", "mutually exclusive"),
        ("check-expiration pki", "\"pki\""),
        ("renew --cert-dir pki", "name what to renew"),
        ("renew ca --cert-dir pki", "\"ca\""),
        ("renew all --config kubeadm.yaml", "--config"),
        ("renew all --profile x", "--profile"),
        ("renew all --cert-dir pki --csr-only", "--csr-dir"),
        ("renew all --cert-dir pki --key-algorithm RSA-1024", "RSA-2048"),
        ("renew all --cert-dir pki --validity-period 0s", "--validity-period"),
        ("renew all --cert-dir pki --validity-period 1y", "-validity-period"),
        ("init --cert-dir other --server https://x", "--kubeconfig-dir"),
        ("init --cert-dir other --node-name N_1", "--node-name"),
        ("init --cert-dir other --service-cidr 10.0.0.0", "--service-cidr"),
        (
            "init --cert-dir other --apiserver-advertise-address here",
            "--apiserver-advertise-address",
        ),
        ("revoke developer.conf", "revoke-certificate developer.conf"),
        ("kubeconfig user --cert-dir pki", "--client-name"),
        ("kubeconfig --client-name x --cert-dir pki", "user"),
        ("kubeconfig user --client-name x --token t --org o --cert-dir pki", "--org"),
    ] {
        misused(&dir, words, named);
    }
    assert!(!dir.path("other").exists());
    let refused = dir.refused("check-expiration --cert-dir nowhere");
    assert!(refused.contains("nowhere") && refused.contains("--data-dir"), "{refused}");
}
