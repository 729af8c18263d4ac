//! Each kind of chain in both roles, beside Go's verdict on it.

use std::ops::Range;
use std::path::Path;
use std::process::Command;

use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConnection, Connection, ServerConnection};
use time::{Duration, OffsetDateTime};

use crate::cluster::{AuthorityKind, Validity, template};
use crate::server_verifier::ServerVerifier;
use crate::x509::{
    AuthorityConstraint, Certificate, Issuer, KeyAlgorithm, PrivateKey, Subject, Template,
    encode_pem, self_sign,
};
use crate::{
    AlternativeNames, ClientAuth, Pair, PairFiles, Protocol, ServerFiles, ServerTrust, tls,
};

const HOST: &str = "a.store.test";

/// Whether a chain is accepted from a server, and from a client.
type Verdict = [bool; 2];
const BOTH: Verdict = [true, true];
const SERVER: Verdict = [true, false];
const CLIENT: Verdict = [false, true];
const NEITHER: Verdict = [false, false];

/// Chains in the notation of [`make`].
const AS_GO: &[(&str, Verdict)] = &[
    ("CA >", BOTH),
    ("CA > CA > CA > CA > CA > CA > CA > CA > CA >", BOTH),
    // An authority as the leaf, and a leaf that is trusted itself.
    ("CA > CA", BOTH),
    ("CA > CA > CA keyUsage=keyCertSign", BOTH),
    ("CA > CA extendedKeyUsage=serverAuth", SERVER),
    ("CA > CA expired", NEITHER),
    ("CA", BOTH),
    ("basicConstraints=CA:FALSE", BOTH),
    ("CA extendedKeyUsage=clientAuth", CLIENT),
    ("CA expired", NEITHER),
    // Extended key usage.
    ("CA > extendedKeyUsage=serverAuth", SERVER),
    ("CA > extendedKeyUsage=critical,clientAuth", CLIENT),
    ("CA > extendedKeyUsage=anyExtendedKeyUsage", BOTH),
    ("CA > extendedKeyUsage=codeSigning,1.2.3.4", NEITHER),
    ("CA > CA extendedKeyUsage=serverAuth > extendedKeyUsage=serverAuth,clientAuth", SERVER),
    ("CA > CA extendedKeyUsage=anyExtendedKeyUsage >", BOTH),
    ("CA extendedKeyUsage=clientAuth >", CLIENT),
    // Expiry.
    ("CA > expired", NEITHER),
    ("CA > CA expired >", NEITHER),
    ("CA expired >", NEITHER),
    // The right to sign.
    ("basicConstraints=CA:FALSE >", NEITHER),
    ("keyUsage=keyCertSign >", NEITHER),
    ("CA > basicConstraints=CA:FALSE >", NEITHER),
    ("CA > keyUsage=keyCertSign >", NEITHER),
    ("CA keyUsage=digitalSignature >", NEITHER),
    ("CA > CA keyUsage=digitalSignature >", NEITHER),
    // Path length.
    ("basicConstraints=CA:TRUE,pathlen:0 > CA", BOTH),
    ("basicConstraints=CA:TRUE,pathlen:0 > CA >", NEITHER),
    ("basicConstraints=CA:TRUE,pathlen:1 > CA >", BOTH),
    ("CA > basicConstraints=CA:TRUE,pathlen:0 > CA >", NEITHER),
    // Name constraints.
    ("CA nameConstraints=critical,permitted;DNS:STORE.test >", BOTH),
    ("CA nameConstraints=permitted;DNS:.store.test >", BOTH),
    ("CA nameConstraints=permitted;DNS:.a.store.test >", NEITHER),
    ("CA nameConstraints=permitted;DNS:ore.test >", NEITHER),
    ("CA nameConstraints=permitted;DNS:other.test > CA", NEITHER),
    ("CA > CA nameConstraints=excluded;DNS:store.test > CA >", NEITHER),
    ("CA nameConstraints=permitted;DNS:test > CA subjectAltName=DNS:example >", NEITHER),
    ("CA nameConstraints=permitted;DNS:store.test > subjectAltName=DNS:*.store.test", BOTH),
    ("CA nameConstraints=permitted;DNS:a.store.test > subjectAltName=DNS:*.store.test", NEITHER),
    ("CA nameConstraints=excluded;DNS:b.store.test > subjectAltName=DNS:*.store.test", NEITHER),
    ("CA nameConstraints=excluded;DNS:b.test > subjectAltName=DNS:b.test.", NEITHER),
    ("CA nameConstraints=permitted;IP:10.0.0.0/255.0.0.0 >", BOTH),
    ("CA nameConstraints=permitted;IP:10.0.0.0/255.0.0.0 > subjectAltName=IP:10.1.2.3", CLIENT),
    ("CA nameConstraints=permitted;IP:10.0.0.0/255.0.0.0 > subjectAltName=IP:11.1.2.3", NEITHER),
    ("CA nameConstraints=permitted;IP:10.0.0.0/255.0.0.0 > subjectAltName=IP:::1", NEITHER),
    ("CA nameConstraints=excluded;IP:0.0.0.0/0.0.0.0 > subjectAltName=IP:10.1.2.3", NEITHER),
    ("CA nameConstraints=permitted;email:b.test > subjectAltName=email:ann@b.test", CLIENT),
    ("CA nameConstraints=permitted;email:bob@b.test > subjectAltName=email:ann@b.test", NEITHER),
    ("CA nameConstraints=permitted;URI:b.test > subjectAltName=URI:spiffe://b.test:1/a", CLIENT),
    ("CA nameConstraints=permitted;URI:b.test > subjectAltName=URI:x://b.test@c.test", NEITHER),
    ("CA nameConstraints=excluded;URI:b.test > subjectAltName=URI:urn:a", NEITHER),
    ("CA nameConstraints=permitted;RID:1.2.3 >", BOTH),
    ("CA nameConstraints=critical,permitted;RID:1.2.3 >", NEITHER),
    ("CA > CA nameConstraints=DER:3004a0020500 >", NEITHER),
    // Other extensions.
    ("CA > CA certificatePolicies=critical,1.2.3 > certificatePolicies=critical,1.2.3", BOTH),
    ("CA > CA inhibitAnyPolicy=critical,0 >", BOTH),
    ("CA > CA policyConstraints=requireExplicitPolicy:0 >", NEITHER),
    ("CA > 1.2.3=DER:0500", BOTH),
    ("CA > 1.2.3=critical,DER:0500", NEITHER),
    ("CA 1.2.3=critical,DER:0500 >", NEITHER),
    ("CA > extendedKeyUsage=DER:0500", NEITHER),
    // The server's name.
    ("CA > subjectAltName=DNS:A.Store.Test", BOTH),
    ("CA > subjectAltName=DNS:*.store.test", BOTH),
    ("CA > subjectAltName=DNS:*.test", CLIENT),
    ("CA > subjectAltName=DNS:a*.store.test,DNS:*.*.test,DNS:*", CLIENT),
    ("CA > CA subjectAltName=DNS:b.store.test", CLIENT),
    // Keys and signatures.
    ("CA rsa:2048 > CA ed25519 > CA -sha512 > -sha384", BOTH),
    ("CA rsa:2048 > -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:-1", BOTH),
    ("CA rsa:2048 -sha1 >", BOTH),
    ("CA rsa:2048 > -sha1", NEITHER),
];

/// Chains that only Go accepts, as the manual says, and what the refusal names.
const REFUSED_HERE: &[(&str, &str)] = &[
    ("CA > rsa:1024", "\"CN=1\" is refused: its RSA key has 1024 bits"),
    ("CA > CA rsa:1024 >", "\"CN=1\" is refused: its RSA key has 1024 bits"),
    ("CA rsa:1536 >", "\"CN=0\" is refused: its RSA key has 1536 bits"),
    ("CA > CA policyConstraints=requireExplicitPolicy:9 >", "requireExplicitPolicy"),
];

/// Has openssl write `0.crt`, `0.key` and so on. `>` separates the certificates, of which the first is trusted and
/// each signs the next. Their words are extensions, kinds of keys, `CA`, `expired`, or options of openssl.
fn make(directory: &Path, chain: &str) -> Vec<Pair> {
    std::fs::create_dir_all(directory).unwrap();
    let links: Vec<&str> = chain.split('>').collect();
    let mut pairs = Vec::new();
    for (index, link) in links.iter().enumerate() {
        let mut line = format!(
            "req -x509 -nodes -config /dev/null -subj /CN={index} -out {index}.crt -keyout {index}.key"
        );
        if index > 0 {
            line += &format!(" -CA {0}.crt -CAkey {0}.key", index - 1);
        }
        if index == links.len() - 1 && !link.contains("subjectAltName") {
            line += &format!(" -addext subjectAltName=DNS:{HOST}");
        }
        for word in link.split_whitespace() {
            line += &match word {
                "CA" => " -addext basicConstraints=critical,CA:TRUE".to_owned(),
                "expired" => " -days 1".to_owned(),
                _ if word.contains('=') => format!(" -addext {word}"),
                _ if word == "ed25519" || word.starts_with("rsa:") => format!(" -newkey {word}"),
                _ => format!(" {word}"),
            };
        }
        if !line.contains("-newkey") {
            line += " -newkey ec -pkeyopt ec_paramgen_curve:P-256";
        }
        run(directory, "openssl", line.split_whitespace());
        let read = |suffix| std::fs::read_to_string(directory.join(format!("{index}.{suffix}")));
        pairs.push(Pair { certificate: read("crt").unwrap(), key: read("key").unwrap() });
    }
    pairs
}

fn run<'a>(directory: &Path, tool: &str, arguments: impl Iterator<Item = &'a str>) -> String {
    let mut command = Command::new(::tests::require_tool(tool));
    let output = command.args(arguments).current_dir(directory).output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// The outcome for a server and for a client, ten days from now. `sent` begins with the leaf.
fn verify(trusted: &str, sent: &[CertificateDer<'_>]) -> [Result<(), rustls::Error>; 2] {
    let now = std::time::Duration::from_secs(UnixTime::now().as_secs() + 10 * 86_400);
    let now = UnixTime::since_unix_epoch(now);
    let servers = ServerVerifier::new(Some(tls::roots(trusted).unwrap()), &default_provider());
    let clients = tls::chain_verifier(tls::roots(trusted).unwrap()).unwrap();
    let host = ServerName::try_from(HOST).unwrap();
    [
        servers.verify_server_cert(&sent[0], &sent[1..], &host, &[], now).map(drop),
        clients.verify_client_cert(&sent[0], &sent[1..], now).map(drop),
    ]
}

/// The root is sent too, as many peers do.
fn verify_pairs(pairs: &[Pair]) -> [Result<(), rustls::Error>; 2] {
    let sent: Vec<_> = pairs.iter().rev().flat_map(|pair| tls::chain(pair).unwrap()).collect();
    verify(&pairs[0].certificate, &sent)
}

#[test]
#[ignore = "needs openssl and go"]
fn chains_get_the_verdict_of_go_in_both_roles() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut wrong = Vec::new();
    let mut of_go = Vec::new();
    for (chain, expected) in AS_GO {
        let outcome = verify_pairs(&make(&directory.join(of_go.len().to_string()), chain));
        if outcome.each_ref().map(Result::is_ok) != *expected {
            wrong.push(format!("{chain}: {outcome:?}"));
        }
        of_go.push((chain, *expected));
    }
    for (chain, reason) in REFUSED_HERE {
        for outcome in verify_pairs(&make(&directory.join(of_go.len().to_string()), chain)) {
            if !outcome.as_ref().is_err_and(|error| error.to_string().contains(reason)) {
                wrong.push(format!("{chain}: {outcome:?}"));
            }
        }
        of_go.push((chain, BOTH));
    }
    std::fs::write(directory.join("verify.go"), include_str!("verify.go")).unwrap();
    let folders: Vec<String> = (0..of_go.len()).map(|index| index.to_string()).collect();
    let arguments = ["run", "verify.go", HOST].into_iter();
    let verdicts = run(directory, "go", arguments.chain(folders.iter().map(String::as_str)));
    assert_eq!(verdicts.lines().count(), of_go.len());
    for (verdict, (chain, [server, client])) in verdicts.lines().zip(of_go) {
        if verdict != format!("{server} {client}") {
            wrong.push(format!("{chain}: Go says {verdict}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
#[ignore = "needs openssl"]
fn the_work_for_name_constraints_is_bounded() {
    let directory = tempfile::tempdir().unwrap();
    let list = |entry: &str, count: usize| vec![entry; count].join(",");
    for (count, is_accepted) in [(500, true), (501, false)] {
        let bases = list("permitted;DNS:test", 500);
        let names = list(&format!("DNS:{HOST}"), count);
        let chain = format!("CA > CA nameConstraints={bases} > subjectAltName={names}");
        for outcome in verify_pairs(&make(directory.path(), &chain)) {
            assert_eq!(outcome.is_ok(), is_accepted, "{count} names: {outcome:?}");
        }
    }
}

#[test]
#[ignore = "needs openssl"]
fn an_own_key_that_is_too_small_is_named_with_its_size() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let pair = make(directory, "rsa:1024").remove(0);
    let files = PairFiles { certificate: directory.join("0.crt"), key: directory.join("0.key") };
    let pkcs_1 = run(directory, "openssl", "rsa -in 0.key -traditional".split(' '));
    for refusal in [
        ServerFiles::open("test", files, None, Protocol::default(), &[]).err().unwrap().to_string(),
        tls::client_config(&pair.certificate, Some(&pair)).unwrap_err().to_string(),
        PrivateKey::from_pem(&pair.key).unwrap_err().to_string(),
        PrivateKey::from_pem(&pkcs_1).unwrap_err().to_string(),
    ] {
        assert!(refusal.contains("RSA key has 1024 bits"), "{refusal}");
    }
}

fn key() -> PrivateKey {
    PrivateKey::generate(KeyAlgorithm::default()).unwrap()
}

/// The days count from the time of [`verify`].
fn plain(name: &str, days: Range<i64>) -> Template {
    let at = |days: i64| OffsetDateTime::now_utc() + Duration::days(10 + days);
    let mut template = Template::new(Subject::new(name, &[]), at(days.start), at(days.end));
    template.alternative_names = AlternativeNames::of_hosts([HOST]).unwrap();
    template
}

fn issuer(name: &str, above: Option<&Issuer>, is_authority: bool) -> Issuer {
    let mut template = plain(name, -99..99);
    template.authority = is_authority.then(AuthorityConstraint::default);
    let key = key();
    let certificate = match above {
        Some(above) => above.sign(&template, key.public_key_der()),
        None => self_sign(&template, &key),
    };
    Issuer::new(certificate.unwrap(), key).unwrap()
}

fn der(certificate: &Certificate) -> CertificateDer<'static> {
    certificate.der().to_vec().into()
}

#[test]
fn only_the_key_of_a_root_vouches_for_a_chain() {
    let root = issuer("ca", None, true);
    let namesake = issuer("ca", None, true);
    let stranger = issuer("other", None, true);
    let below = issuer("below", Some(&root), true);
    let forged = issuer("below", Some(&namesake), true);
    let pem = |issuer: &Issuer| issuer.certificate().to_pem();
    let crowd = [&forged; 101];
    for (case, trusted, signer, sent, is_accepted) in [
        ("in a rollover", pem(&namesake) + &pem(&root), &root, &[][..], true),
        ("beside a forged issuer", pem(&root), &below, &[&forged, &stranger, &below][..], true),
        ("with a trusted intermediate", pem(&below), &below, &[][..], true),
        ("without its intermediate", pem(&root), &below, &[][..], false),
        ("of a namesake", pem(&root), &namesake, &[&namesake][..], false),
        ("of a stranger", pem(&root), &stranger, &[&stranger, &root][..], false),
        ("of a forged issuer", pem(&root), &forged, &[&forged, &below, &namesake][..], false),
        ("behind a crowd", pem(&root), &below, &[&crowd[..], &[&below][..]].concat()[..], false),
    ] {
        for is_authority in [false, true] {
            let mut chain = vec![der(issuer("leaf", Some(signer), is_authority).certificate())];
            chain.extend(sent.iter().map(|issuer| der(issuer.certificate())));
            for outcome in verify(&trusted, &chain) {
                assert_eq!(outcome.is_ok(), is_accepted, "{case}: {outcome:?}");
            }
        }
    }
    let untrusted = verify(&pem(&root), &[der(namesake.certificate())]);
    assert!(untrusted.iter().all(Result::is_err));
}

#[test]
fn a_copy_of_the_clusters_authority_outlives_a_wrong_clock() {
    let long_ago = OffsetDateTime::now_utc() - Duration::days(900);
    let validity = Validity::starting(long_ago, Duration::days(1));
    for kind in AuthorityKind::ALL {
        let own = template::of_authority(kind.common_name(), validity);
        // kubeadm's has the same subject, and also an alternative name.
        let mut brought = own.clone();
        brought.alternative_names = AlternativeNames::of_hosts([kind.common_name()]).unwrap();
        for (template, is_accepted) in [(own, true), (brought, false)] {
            let key = key();
            let root = Issuer::new(self_sign(&template, &key).unwrap(), key).unwrap();
            let leaf = der(issuer("leaf", Some(&root), false).certificate());
            for outcome in verify(&root.certificate().to_pem(), &[leaf]) {
                assert_eq!(outcome.is_ok(), is_accepted, "{outcome:?}");
            }
        }
    }
}

fn split(sequence: &[u8]) -> Vec<Vec<u8>> {
    yasna::parse_der(sequence, |reader| reader.collect_sequence_of(|field| field.read_der()))
        .unwrap()
}

fn join(fields: &[Vec<u8>]) -> Vec<u8> {
    yasna::construct_der(|writer| {
        writer.write_sequence(|writer| {
            fields.iter().for_each(|field| writer.next().write_der(field));
        });
    })
}

/// The fields of version 3 that version 1 has too. Later releases of openssl no longer write it.
const VERSION_1: Range<usize> = 1..7;

/// The certificate with only these fields, signed again.
fn reduced(full: &Certificate, signer: &Issuer, fields: Range<usize>) -> Vec<u8> {
    let mut parts = split(full.der());
    parts[0] = join(&split(&parts[0])[fields]);
    let signature = signer.key().sign(&parts[0]).unwrap();
    parts[2] = yasna::construct_der(|writer| {
        writer.write_bitvec_bytes(&signature, signature.len() * 8);
    });
    join(&parts)
}

#[test]
fn version_1_is_verified_like_version_3() {
    let root = issuer("ca", None, true);
    let namesake = issuer("ca", None, true);
    let below = issuer("below", Some(&root), true);
    let user = issuer("a", Some(&root), false);
    let key = key();
    let leaf = |signer: &Issuer, days: Range<i64>, fields: Range<usize>| {
        reduced(&signer.sign(&plain("jane", days), key.public_key_der()).unwrap(), signer, fields)
    };
    let good = leaf(&root, -1..1, VERSION_1);
    let mut renamed = good.clone();
    renamed[good.windows(4).position(|bytes| bytes == b"jane").unwrap()] = b'l';
    let sent = |issuer: &Issuer| vec![der(issuer.certificate())];
    let old_below = vec![reduced(below.certificate(), &root, VERSION_1).into()];
    let old_root = encode_pem("CERTIFICATE", &reduced(root.certificate(), &root, VERSION_1));
    for (case, leaf, between, is_accepted) in [
        ("of the root", good.clone(), vec![], true),
        ("of an intermediate", leaf(&below, -1..1, VERSION_1), sent(&below), true),
        ("version 3 without extensions", leaf(&root, -1..1, 0..7), vec![], true),
        ("of an intermediate of version 1", leaf(&below, -1..1, VERSION_1), old_below, false),
        ("of a user", leaf(&user, -1..1, VERSION_1), sent(&user), false),
        ("of another key", leaf(&namesake, -1..1, VERSION_1), vec![], false),
        ("expired", leaf(&root, -2..-1, VERSION_1), vec![], false),
        ("not yet valid", leaf(&root, 1..2, VERSION_1), vec![], false),
        ("with extensions", leaf(&root, -1..1, 1..8), vec![], false),
        ("renamed", renamed, vec![], false),
    ] {
        let chain = [vec![CertificateDer::from(leaf)], between].concat();
        for trusted in [&root.certificate().to_pem(), &old_root] {
            let [server, client] = verify(trusted, &chain);
            assert_eq!(client.is_ok(), is_accepted, "{case}: {client:?}");
            assert!(server.is_err(), "{case}: a server needs an alternative name");
        }
    }
    assert!(Certificate::from_der(&good).is_ok());
}

/// Both sides present `pair`.
fn shake_hands(pair: &Pair, authority: &str, trust: ServerTrust<'_>) {
    let server = tls::server_config(pair, authority, ClientAuth::Required, &[]).unwrap();
    let server = ServerConnection::new(server).unwrap();
    let client = tls::client_config_trusting(trust, Some(pair)).unwrap();
    let client = ClientConnection::new(client.into(), HOST.try_into().unwrap()).unwrap();
    let mut sides = [Connection::from(client), Connection::from(server)];
    for _ in 0..4 {
        let mut flight = Vec::new();
        while sides[0].wants_write() {
            sides[0].write_tls(&mut flight).unwrap();
        }
        let mut flight = flight.as_slice();
        while !flight.is_empty() {
            sides[1].read_tls(&mut flight).unwrap();
            sides[1].process_new_packets().unwrap();
        }
        sides.reverse();
    }
    for side in sides {
        assert!(!side.is_handshaking());
        assert_eq!(side.peer_certificates().unwrap(), tls::chain(pair).unwrap());
    }
}

#[test]
#[ignore = "needs openssl"]
fn handshakes_take_the_certificates_that_webpki_cannot_read() {
    let directory = tempfile::tempdir().unwrap();
    let pairs = make(directory.path(), "CA > CA certificatePolicies=critical,1.2.3");
    shake_hands(&pairs[1], &pairs[0].certificate, ServerTrust::Pem(&pairs[0].certificate));

    let root = issuer("ca", None, true);
    let own = issuer("jane", Some(&root), false);
    let certificate = encode_pem("CERTIFICATE", &reduced(own.certificate(), &root, VERSION_1));
    let pair = Pair { certificate, key: own.key().to_pem().unwrap() };
    assert!(!Pair { key: key().to_pem().unwrap(), ..pair.clone() }.fits());
    shake_hands(&pair, &root.certificate().to_pem(), ServerTrust::Anyone);
}
