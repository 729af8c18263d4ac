//! Tests of error messages: they name file, position and field, and nothing is written.

use std::os::unix::fs::PermissionsExt;

use crate::common::{TestDir, our_cfssl, texts};
use certs::x509::{AuthorityConstraint, KeyAlgorithm, PrivateKey, Subject, Template, self_sign};
use time::{Duration, OffsetDateTime};

fn dir() -> TestDir {
    let dir = TestDir::new(KeyAlgorithm::EcdsaP256);
    dir.write("request.json", r#"{"CN": "a", "hosts": ["a.example"]}"#);
    dir.write(
        "config.json",
        r#"{"signing": {"profiles": {
            "server": {"expiry": "1h", "usages": ["server auth"], "name_whitelist": "example$"},
            "past": {"expiry": "1h", "usages": ["any"], "not_after": "2001-01-01T00:00:00Z"}}}}"#,
    );
    dir
}

const GENCERT: &str = "gencert -ca ca.pem -ca-key ca-key.pem -config config.json";

#[test]
fn json_that_is_wrong_names_file_line_and_field() {
    let dir = dir();
    let requests = [
        ("{\"CN\": \"a\",\n \"hosts\": [\"a\",]}", "bad.json:2:16: not valid JSON: trailing comma"),
        ("{\"CN\": \"a\"", "bad.json:1:10: not valid JSON"),
        ("", "bad.json:1:0: it is empty"),
        ("{\"CN\": 5}", "bad.json:1:8: CN: a string is expected, not the number 5"),
        ("{\"key\":\n {\"algo\": \"dsa\", \"size\": 1024}}", "bad.json:2:2: key: "),
        ("{\"key\": {\"algo\": \"rsa\", \"size\": 1024}}", "too weak"),
        ("{\"hosts\": [\"a\", {}]}", "bad.json:1:17: hosts[1]: a string is expected"),
        ("{\"names\": [{\"C\": [\"US\"]}]}", "names[0].C: a string is expected, not a list"),
        ("{\"CN\": \"a\", \"ca\": {\"expiry\": \"1h\"}}", "bad.json: ca: such a section belongs"),
    ];
    for (text, expected) in requests {
        dir.write("bad.json", text);
        let refused = dir.refused(&format!("{GENCERT} bad.json"));
        assert!(refused.contains(expected), "{text}: {refused}");
    }
    let configs = [
        ("{\"signing\": {\"default\": {}}}", "bad.json:1:25: signing.default: expiry is missing"),
        (
            "{\"signing\": {\"profiles\": {\"x\": {\"expiry\": \"1h\", \"usages\": [\"sever\"]}}}}",
            "signing.profiles.x.usages[0]: \"sever\" is not a usage",
        ),
        ("{}", "bad.json:1:1: signing is missing"),
    ];
    for (text, expected) in configs {
        dir.write("bad.json", text);
        let words = "gencert -ca ca.pem -ca-key ca-key.pem -config bad.json request.json";
        let refused = dir.refused(words);
        assert!(refused.contains(expected), "{text}: {refused}");
    }
}

/// `text` as Notepad, PowerShell and Windows editors save it.
fn saved_otherwise(text: &str) -> [(&'static str, Vec<u8>); 4] {
    let crlf = text.replace('\n', "\r\n");
    let utf16 = |unit: fn(u16) -> [u8; 2]| {
        format!("\u{feff}{crlf}").encode_utf16().flat_map(unit).collect::<Vec<u8>>()
    };
    [
        ("byte-order mark", format!("\u{feff}{text}").into_bytes()),
        ("CRLF", crlf.clone().into_bytes()),
        ("UTF-16 LE", utf16(u16::to_le_bytes)),
        ("UTF-16 BE", utf16(u16::to_be_bytes)),
    ]
}

#[test]
fn files_are_read_however_they_were_saved() {
    let dir = dir();
    let files = ["request.json", "config.json", "ca.pem", "ca-key.pem", "db.json"];
    dir.write("db.json", r#"{"driver": "file", "data_source": "certificates.jsonl"}"#);
    let words = format!("{GENCERT} -db-config db.json request.json");
    for file in files {
        let original = dir.read(file);
        for (name, bytes) in saved_otherwise(&original) {
            dir.write(file, bytes);
            assert!(dir.ours(&words).contains("BEGIN CERTIFICATE"), "{file} with {name}");
        }
        dir.write(file, original);
    }
    dir.write("latin.json", b"{\"CN\": \"a\",\n \"names\": [{\"O\": \"Zo\xeb\"}]}");
    let refused = dir.refused(&format!("{GENCERT} latin.json"));
    let expected = "latin.json is not text: line 2, column 21: byte 0xeb is not UTF-8";
    assert!(refused.contains(expected), "{refused}");
}

#[test]
fn authorities_that_cannot_sign_are_named() {
    let dir = dir();
    let now = OffsetDateTime::now_utc();
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).expect("generated");
    let mut old =
        Template::new(Subject::new("old", &[]), now - Duration::WEEK, now - Duration::DAY);
    old.authority = Some(AuthorityConstraint::default());
    dir.write("old.pem", self_sign(&old, &key).expect("signed").to_pem());
    dir.write("other-key.pem", key.to_pem().expect("written"));
    dir.write("garbage.pem", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    dir.write("locked.pem", "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n");
    let rows = [
        ("-ca old.pem -ca-key other-key.pem", "old.pem: the CA's certificate expired at"),
        (
            "-ca ca.pem -ca-key other-key.pem",
            "ca.pem and other-key.pem: the private key does not belong",
        ),
        ("-ca missing.pem -ca-key ca-key.pem", "cannot read missing.pem"),
        ("-ca garbage.pem -ca-key ca-key.pem", "garbage.pem: not a readable certificate"),
        ("-ca request.json -ca-key ca-key.pem", "request.json: no PEM block of a certificate"),
        ("-ca ca.pem -ca-key ca.pem", "ca.pem: no PEM block of a private key"),
        ("-ca ca.pem -ca-key locked.pem", "locked.pem: the private key is encrypted"),
        ("-ca env:NO_SUCH_VARIABLE -ca-key ca-key.pem", "NO_SUCH_VARIABLE is not set"),
        ("-ca ca.pem", "need a CA key (provide one with -ca-key)"),
        ("-ca-key ca-key.pem", "-ca-key needs -ca beside it"),
        ("-config config.json", "need a CA certificate (provide one with -ca)"),
    ];
    for (flags, expected) in rows {
        let refused = dir.refused(&format!("gencert {flags} request.json"));
        assert!(refused.contains(expected), "{flags}: {refused}");
        assert!(!refused.contains("generating key"), "{flags}: a key was made in vain");
    }
    dir.assert_refused(
        "gencert -renewca -ca old.pem -ca-key ca-key.pem",
        "-ca old.pem, -ca-key ca-key.pem: ",
    );
}

#[test]
fn without_profiles_the_default_signs_with_a_warning() {
    let dir = dir();
    dir.write("config.json", r#"{"signing": {"default": {"expiry": "1h", "usages": ["any"]}}}"#);
    let made = dir.json(our_cfssl(), "genkey request.json");
    dir.write("a.csr", made["csr"].as_str().expect("a request"));
    for (command, arguments) in [
        (GENCERT, "request.json"),
        ("gencert -ca ca.pem -ca-key ca-key.pem", "request.json"),
        ("sign -ca ca.pem -ca-key ca-key.pem -config config.json", "a.csr"),
        ("selfsign", "a.example request.json"),
    ] {
        let output = dir.output(our_cfssl(), &format!("{command} -profile server {arguments}"));
        let (printed, logged) = texts(&output);
        assert!(printed.contains("BEGIN CERTIFICATE"), "{command}: {logged}");
        assert_eq!(logged.matches("there is no profile \"server\"").count(), 1, "{logged}");
    }
}

#[test]
fn profiles_refuse_by_name() {
    let dir = dir();
    dir.write("other.json", r#"{"CN": "a", "hosts": ["other.test"]}"#);
    let rows = [
        ("-profile sever request.json", "no profile \"sever\": the profiles are past, server"),
        (
            "-profile server other.json",
            "does not match the name_whitelist of the profile \"server\"",
        ),
        ("-profile past request.json", "which is past"),
        ("-profile server request.json extra", "only one argument is accepted, but \"extra\""),
        ("-profile server", "CSRJSON is missing"),
        ("-profil server request.json", "there is no flag -profil"),
    ];
    for (words, expected) in rows {
        dir.assert_refused(&format!("{GENCERT} {words}"), expected);
    }
    // The request asks to be an authority, the profile makes none.
    let made = dir.json(our_cfssl(), "genkey -initca request.json");
    dir.write("key.pem", made["key"].as_str().expect("a key"));
    dir.write("ca.json", r#"{"CN": "example", "hosts": [], "ca": {"pathlen": 1}}"#);
    let made = dir.json(our_cfssl(), "gencsr -key key.pem ca.json");
    dir.write("ca.csr", made["csr"].as_str().expect("a request"));
    let words = "sign -ca ca.pem -ca-key ca-key.pem -config config.json -profile server ca.csr";
    dir.assert_refused(words, "\"server\" forbids CAs");
}

#[test]
fn a_request_whose_signature_is_wrong_is_not_signed() {
    let dir = dir();
    let made = dir.json(our_cfssl(), "genkey request.json");
    let request = made["csr"].as_str().expect("a request");
    // Another letter in the middle of the base64 is another key.
    let middle = request.len() / 2;
    let other = if &request[middle..=middle] == "A" { "B" } else { "A" };
    dir.write("bad.csr", format!("{}{other}{}", &request[..middle], &request[middle + 1..]));
    dir.assert_refused("sign -ca ca.pem -ca-key ca-key.pem bad.csr", "bad.csr: ");
}

#[test]
fn warnings_name_what_to_do() {
    let dir = dir();
    let open = std::fs::Permissions::from_mode(0o644);
    std::fs::set_permissions(dir.path("ca-key.pem"), open).expect("changed");
    dir.write("nameless.json", r#"{"CN": "a", "host": ["a"]}"#);
    let words = "gencert -ca ca.pem -ca-key ca-key.pem -domain x nameless.json";
    let output = dir.output(our_cfssl(), words);
    let (printed, log) = texts(&output);
    assert!(output.status.success() && printed.contains("\"cert\""), "{log}");
    for expected in [
        "[WARNING] ca-key.pem is a private key that everyone can read: chmod 600 ca-key.pem",
        "[WARNING] This certificate lacks a \"hosts\" field",
        "[WARNING] nameless.json:1:21: host: there is no such field",
        "[WARNING] -domain does nothing for gencert",
    ] {
        assert!(log.contains(expected), "{expected} is not in {log}");
    }
}

#[test]
fn unsupported_flags_of_cfssl_are_refused() {
    let dir = dir();
    for words in ["scan -csv hosts.csv", "scan -num-workers 4 127.0.0.1:1"] {
        dir.assert_refused(words, "is not here");
    }
}

#[test]
fn a_broken_pipe_leaves_no_file() {
    let dir = dir();
    dir.write("empty.json", "");
    dir.write("key.json", r#"{"key": "k"}"#);
    dir.assert_refused("json -bare -f empty.json server", "empty.json is empty");
    dir.assert_refused("json -f key.json server", "-bare");
    dir.assert_refused("json -bare -f key.json no/server", "cannot write no/server-key.pem");
    assert!(!dir.path("server-key.pem").exists() && !dir.path("cert-key.pem").exists());
}

#[test]
fn a_text_file_over_the_limit_is_refused() {
    let dir = dir();
    std::fs::File::create(dir.path("huge.json")).unwrap().set_len((64 << 20) + 1).unwrap();
    let refused = dir.refused(&format!("{GENCERT} huge.json"));
    assert!(refused.contains("huge.json is larger than 64 MiB"), "{refused}");
}
