//! TLS towards a stock etcd that requires client certificates.

use std::path::Path;

use tests::{Answer, eventually};

use super::{Server, free_port, ours, run, server};

/// Writes an authority, and certificates of a server and a client.
fn write_certificates(directory: &Path) {
    let write = |name: &str, text: &str| {
        std::fs::write(directory.join(name), text).expect("the directory is writable");
    };
    let authority = certs::Authority::generate("test").expect("an authority is made");
    write("ca.crt", authority.certificate_pem());
    for name in ["server", "client"] {
        let leaf = certs::Leaf {
            common_name: name.to_owned(),
            organization: None,
            usage: certs::Usage::Both,
            dns_names: vec!["localhost".to_owned()],
            ip_addresses: vec!["127.0.0.1".parse().expect("an address")],
        };
        let pair = authority.issue(&leaf).expect("a certificate is issued");
        write(&format!("{name}.crt"), &pair.certificate);
        write(&format!("{name}.key"), &pair.key);
    }
}

#[test]
#[ignore = "needs etcd"]
fn errors_name_the_missing_certificate() {
    let program = server();
    let files = tempfile::tempdir().expect("a temporary directory can be made");
    write_certificates(files.path());
    let server = Server::start_secured(&program, free_port(), files.path());
    let path = |name: &str| files.path().join(name).display().to_string();
    let (authority, certificate, key) = (path("ca.crt"), path("client.crt"), path("client.key"));
    let ask = |endpoint: &str, flags: &[&str]| -> Answer {
        run(&ours(), &[&["--endpoints", endpoint], flags, &["get", "k"]].concat(), "")
    };
    let endpoint = server.endpoint.as_str();
    let bare = endpoint.trim_start_matches("https://");
    let client = ["--cert", &certificate, "--key", &key];
    let all = [&["--cacert", &authority][..], &client].concat();
    eventually("an answer with all certificates", || ask(endpoint, &all).succeeded());
    let trusting = [&["--insecure-skip-tls-verify"][..], &client].concat();
    for (endpoint, flags) in [(bare, &all), (endpoint, &trusting), (bare, &trusting)] {
        let answer = ask(endpoint, flags);
        assert_eq!(answer.code, Some(0), "{endpoint} {flags:?}: {answer:?}");
    }
    let cases: [(&str, &[&str], &str); 6] = [
        (endpoint, &client, "UnknownIssuer"),
        (bare, &["--insecure-transport=false"], "UnknownIssuer"),
        (endpoint, &["--cacert", &authority], "client certificate"),
        (bare, &[], "TLS"),
        (endpoint, &["--cacert", &authority, "--cert", &certificate], "go together"),
        (endpoint, &["--cacert", "/no/such/file"], "/no/such/file"),
    ];
    for (endpoint, flags, expected) in cases {
        let answer = ask(endpoint, flags);
        assert_ne!(answer.code, Some(0), "{flags:?}");
        assert!(answer.stderr.contains(expected), "{flags:?}: {answer:?}");
    }
}
