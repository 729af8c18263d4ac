//! Comparison with stock cfssl and openssl: the same inputs must make the same certificates.

use std::io::Write;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use crate::common::{TestDir, our_cfssl, texts};
use certs::x509::{Certificate, KeyAlgorithm, Request};
use serde_json::Value;

const CONFIG: &str = r#"{"signing": {
    "default": {"expiry": "43800h", "usages": ["signing", "any"]},
    "profiles": {
        "server": {"expiry": "8760h", "usages": ["signing", "key encipherment", "server auth"]},
        "client": {"expiry": "8760h", "usages": ["signing", "key encipherment", "client auth"]},
        "peer": {"expiry": "24h", "usages": ["digital signature", "server auth", "client auth"],
            "crl_url": "http://crl.example/ca.crl", "ocsp_url": "http://ocsp.example",
            "issuer_urls": ["http://ca.example/ca.pem"], "ocsp_no_check": true},
        "intermediate": {"expiry": "8760h", "usages": ["cert sign", "crl sign"],
            "ca_constraint": {"is_ca": true, "max_path_len": 1}}
    }}}"#;

const REQUEST: &str = r#"{"CN": "server.example", "hosts": ["server.example", "10.0.0.1", "a@b.c"],
    "key": {"algo": "ecdsa", "size": 256},
    "names": [{"C": "US", "L": "San Francisco", "O": "first", "OU": "unit", "ST": "CA"},
        {"O": "second"}]}"#;

const AUTHORITY: &str = r#"{"CN": "An authority", "key": {"algo": "rsa", "size": 2048},
    "names": [{"C": "DE", "O": "Tests"}], "ca": {"expiry": "87600h", "pathlen": 2}}"#;

fn dir() -> TestDir {
    let dir = TestDir::new(KeyAlgorithm::EcdsaP256);
    dir.write("config.json", CONFIG);
    dir.write("request.json", REQUEST);
    dir.write("authority.json", AUTHORITY);
    dir
}

/// The JSON that our program prints, and that of the stock one.
fn both(dir: &TestDir, words: &str) -> [Value; 2] {
    [our_cfssl(), "cfssl"].map(|program| dir.json(program, words))
}

fn certificate(printed: &Value) -> Certificate {
    Certificate::from_pem(printed["cert"].as_str().expect("a certificate")).expect("readable")
}

/// Runs a program with `input` on standard input.
fn run_with_input(dir: &TestDir, program: &str, name: &str, words: &str, input: &str) -> Output {
    use std::os::unix::process::CommandExt;
    let mut child = Command::new(program)
        .arg0(name)
        .args(words.split_whitespace())
        .current_dir(dir.directory.path())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect(program);
    let written = child.stdin.take().expect("piped").write_all(input.as_bytes());
    let output = child.wait_with_output().expect(program);
    // One that refuses its command line never reads.
    assert!(written.is_ok() || !output.status.success());
    output
}

/// The contents that must be equal: all but serial number, times and signature.
fn comparable(certificate: &Certificate) -> impl PartialEq + std::fmt::Debug {
    let extensions = certificate.extensions().iter().map(|extension| {
        (extension.identifier.to_string(), extension.critical, extension.value.clone())
    });
    let mut extensions: Vec<_> = extensions.collect();
    extensions.sort();
    (
        certificate.subject().to_der(),
        certificate.issuer().to_der(),
        certificate.public_key_der().to_vec(),
        certificate.signature_algorithm().name(),
        (certificate.not_after() - certificate.not_before()).whole_minutes(),
        extensions,
    )
}

#[test]
fn both_sign_a_request_into_the_same_certificate() {
    tests::require_tool("cfssl");
    let dir = dir();
    for maker in [our_cfssl(), "cfssl"] {
        let made = dir.json(maker, "genkey request.json");
        dir.write("a.csr", made["csr"].as_str().expect("a request"));
        for profile in ["", "server", "client", "peer", "intermediate"] {
            for more in ["", "-hostname=b.example,10.0.0.2"] {
                let words = format!(
                    "sign -ca ca.pem -ca-key ca-key.pem -config config.json -profile={profile} \
                     {more} a.csr"
                );
                let [ours, stock] = both(&dir, &words);
                assert_eq!(ours["csr"], stock["csr"]);
                let [ours, stock] = [ours, stock].map(|printed| certificate(&printed));
                assert_eq!(comparable(&ours), comparable(&stock), "{maker}: {words}");
            }
        }
    }
}

#[test]
fn both_read_a_request_file_alike() {
    tests::require_tool("cfssl");
    let dir = dir();
    let [ours, stock] = both(&dir, "genkey request.json");
    let [ours, stock] = [ours, stock].map(|printed| {
        Request::from_pem(printed["csr"].as_str().expect("a request")).expect("readable")
    });
    assert_eq!(ours.subject(), stock.subject());
    assert_eq!(ours.extensions(), stock.extensions());

    let made = dir.json(our_cfssl(), "gencert -initca authority.json");
    dir.write("key.pem", made["key"].as_str().expect("a key"));
    let words = "gencert -initca -ca-key key.pem authority.json";
    let [ours, stock] = both(&dir, words).map(|printed| certificate(&printed));
    assert_eq!(comparable(&ours), comparable(&stock));
    dir.write("old.pem", ours.to_pem());
    let words = "gencert -renewca -ca old.pem -ca-key key.pem";
    let [ours, stock] = both(&dir, words).map(|printed| certificate(&printed));
    assert_eq!(comparable(&ours), comparable(&stock));
}

#[test]
fn both_describe_a_certificate_alike() {
    tests::require_tool("cfssl");
    let dir = dir();
    let words = "gencert -ca ca.pem -ca-key ca-key.pem -config config.json -profile peer \
                 -hostname a.example,::1 request.json";
    for maker in [our_cfssl(), "cfssl"] {
        let made = dir.json(maker, words);
        dir.write("a.pem", made["cert"].as_str().expect("a certificate"));
        for file in ["a.pem", "ca.pem"] {
            let words = format!("certinfo -cert {file}");
            let [ours, mut stock] = both(&dir, &words);
            pad_key_ids(&mut stock);
            assert_eq!(ours, stock, "{maker}");
        }
    }
}

/// Old versions leave out leading zeros.
fn pad_key_ids(printed: &mut Value) {
    for field in ["authority_key_id", "subject_key_id"] {
        let bytes = printed[field].as_str().unwrap_or_default().split(':');
        let bytes = bytes.filter(|byte| !byte.is_empty());
        printed[field] =
            bytes.map(|byte| format!("{byte:0>2}")).collect::<Vec<_>>().join(":").into();
    }
}

#[test]
fn piped_commands_make_a_pki_that_openssl_verifies() {
    tests::require_tool("openssl");
    let dir = dir();
    let made = texts(&dir.output(our_cfssl(), "gencert -initca authority.json")).0;
    let written = run_with_input(&dir, our_cfssl(), "cfssljson", "-bare root -", &made);
    assert!(written.status.success(), "{:?}", texts(&written));
    let cases = [
        ("rsa", 2048, "server", "sslserver"),
        ("ecdsa", 256, "client", "sslclient"),
        ("ecdsa", 384, "peer", "sslserver"),
        ("ecdsa", 521, "peer", "sslclient"),
        ("ed25519", 0, "server", "sslserver"),
    ];
    for (algorithm, size, profile, purpose) in cases {
        let request = REQUEST.replace(
            r#""algo": "ecdsa", "size": 256"#,
            &format!(r#""algo": "{algorithm}", "size": {size}"#),
        );
        let words = format!(
            "gencert -ca=root.pem -ca-key=root-key.pem -config=config.json -profile={profile} -"
        );
        let made = run_with_input(&dir, our_cfssl(), "cfssl", &words, &request);
        let (printed, log) = texts(&made);
        assert!(made.status.success(), "{log}");
        assert!(log.contains("[INFO] generate received request"), "{log}");
        let written = run_with_input(&dir, our_cfssl(), "cfssljson", "-bare -force leaf", &printed);
        assert!(written.status.success(), "{:?}", texts(&written));
        let verify = format!("verify -purpose {purpose} -CAfile root.pem leaf.pem");
        assert!(dir.run("openssl", &verify).contains("leaf.pem: OK"));
        let public = dir.run("openssl", "pkey -in leaf-key.pem -pubout");
        assert_eq!(dir.run("openssl", "x509 -in leaf.pem -noout -pubkey"), public);
        dir.run("openssl", "req -in leaf.csr -verify -noout");
    }
    assert_private(&dir.path("leaf-key.pem"));
}

#[test]
fn cfssljson_replaces_files_and_the_command_json_only_with_force() {
    let dir = dir();
    dir.write("real.pem", "old");
    std::os::unix::fs::symlink("real.pem", dir.path("a.pem")).expect("linked");
    let made = |text: &str| format!(r#"{{"cert": "{text}", "csr": "request"}}"#);
    let run = |name: &str, words: &str, text: &str| {
        let output = run_with_input(&dir, our_cfssl(), name, words, &made(text));
        (output.status.success(), texts(&output).1)
    };
    let (refused, log) = run("cfssl", "json -bare a", "new");
    assert!(!refused && log.contains("a.pem exists already") && log.contains("-force"), "{log}");
    assert!(!dir.path("a.csr").exists(), "all files are written or none");
    let (written, log) = run("cfssljson", "-bare a", "new");
    assert!(written && log.contains("replaced a.pem\n"), "{log}");
    // The link stays, as with the stock program.
    assert_eq!((dir.read("real.pem"), dir.read("a.csr")), ("new".into(), "request".into()));
    let (written, log) = run("cfssl", "json -bare -force a", "newer");
    assert!(written && log.contains("replaced a.pem, a.csr"), "{log}");
    assert_eq!(dir.read("real.pem"), "newer");
    let printed =
        texts(&run_with_input(&dir, our_cfssl(), "cfssljson", "-bare -json b", &made("c"))).0;
    let printed: Value = serde_json::from_str(&printed).expect("JSON");
    assert_eq!(printed, serde_json::json!({"b.pem": "c", "b.csr": "request"}));
    assert!(!dir.path("b.pem").exists());
}

#[test]
fn the_other_programs_of_cfssl_have_their_names() {
    let dir = dir();
    let run = |name: &str, words: &str| run_with_input(&dir, our_cfssl(), name, words, "");
    let (printed, _) = texts(&run("cfssl-certinfo", "-cert ca.pem"));
    assert_eq!(printed, dir.ours("certinfo -cert ca.pem"));
    let (help, _) = texts(&run("cfssl-certinfo", "--help"));
    assert!(help.contains("  cfssl-certinfo -domain HOST[:PORT]\n"), "{help}");
    assert!(help.contains("  cfssl-certinfo -domain 127.0.0.1:6443\n"), "{help}");
    assert!(texts(&run("cfssl-newkey", "request.json")).0.contains("CERTIFICATE REQUEST"));
    for (name, words) in [("mkbundle", ""), ("cfssl", "mkbundle"), ("multirootca", "-a :8888")] {
        let refused = run(name, words);
        let message = texts(&refused).1;
        assert_eq!(refused.status.code(), Some(2), "{name}: {message}");
        assert!(message.contains("is not included: "), "{name}: {message}");
    }
}

fn assert_private(path: &Path) {
    use std::os::unix::fs::PermissionsExt;
    let mode = std::fs::metadata(path).expect("there").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn both_bundle_the_same_chain() {
    tests::require_tool("cfssl");
    let dir = dir();
    let intermediate = "gencert -ca ca.pem -ca-key ca-key.pem -config config.json \
                        -profile intermediate request.json";
    let made = dir.json(our_cfssl(), intermediate);
    dir.write("int.pem", made["cert"].as_str().expect("a certificate"));
    dir.write("int-key.pem", made["key"].as_str().expect("a key"));
    let leaf = "gencert -ca int.pem -ca-key int-key.pem -config config.json -profile server \
                request.json";
    let made = dir.json(our_cfssl(), leaf);
    dir.write("leaf.pem", made["cert"].as_str().expect("a certificate"));
    dir.write("leaf-key.pem", made["key"].as_str().expect("a key"));
    for flavor in ["ubiquitous", "optimal", "force"] {
        let words = format!(
            "bundle -cert leaf.pem -key leaf-key.pem -ca-bundle ca.pem -int-bundle int.pem \
             -flavor {flavor}"
        );
        let [mut ours, mut stock] = both(&dir, &words);
        for printed in [&mut ours, &mut stock] {
            // The stock one warns of systems of twenty years ago, lists names in any order, and in
            // old versions counts the root's end.
            printed["status"] = Value::Null;
            printed["expires"] = Value::Null;
            let mut hosts: Vec<String> =
                serde_json::from_value(printed["hostnames"].take()).expect("a list");
            hosts.sort();
            printed["hostnames"] = hosts.into();
        }
        for (field, value) in stock.as_object().expect("an object") {
            assert_eq!(&ours[field], value, "{flavor}: {field}");
        }
    }
}

#[test]
fn a_listener_is_described_like_its_file() {
    let dir = dir();
    dir.issue("server", &[certs::x509::ExtendedKeyUsage::ServerAuth]);
    // It wants a certificate from its clients: what it shows itself is seen all the same.
    let server = dir.serve(
        "serve -ca ca.pem -ca-key ca-key.pem -tls-cert server.pem -tls-key server-key.pem \
         -mutual-tls-ca ca.pem",
    );
    let words = format!("certinfo -domain {}", server.address);
    assert_eq!(dir.json(our_cfssl(), &words), dir.json(our_cfssl(), "certinfo -cert server.pem"));
    let words = format!("bundle -domain {} -ca-bundle ca.pem", server.address);
    assert_eq!(dir.json(our_cfssl(), &words)["hostnames"][0], "server");
}
