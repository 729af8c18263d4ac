//! Tests of what rcgen makes alone, and of what is amended.

use time::{Duration, OffsetDateTime};
use x509_parser::prelude::{CertificateRevocationList, FromDer, X509Certificate};

use super::*;
use crate::cluster::{HostNames, Settings};

fn template(subject: Subject) -> Template {
    let now = OffsetDateTime::now_utc();
    Template::new(subject, now, now + Duration::DAY)
}

fn key() -> PrivateKey {
    PrivateKey::generate(KeyAlgorithm::EcdsaP256).expect("generated")
}

fn list(lifetime: Duration) -> RevocationList {
    let now = OffsetDateTime::now_utc();
    RevocationList { revoked: vec![], this_update: now, next_update: now + lifetime, number: 0 }
}

/// An identifier below 2.25, whose last arc has over 64 bits.
fn long_identifier() -> ObjectIdentifier {
    ObjectIdentifier::from_bytes(&[&[0x69][..], &[0x81; 17], &[1]].concat())
}

#[test]
fn the_certificates_of_a_cluster_need_no_amendment_with_any_key() {
    use KeyAlgorithm::*;
    let directory = tempfile::tempdir().expect("temporary directory");
    let pki = directory.path().join("pki");
    let host = HostNames { node_name: "n".to_owned(), ..HostNames::default() };
    crate::rotation::round(&pki, &host, &Settings::default(), OffsetDateTime::now_utc())
        .expect("made");
    for algorithm in [Rsa(2048), Rsa(3072), Rsa(4096), EcdsaP256, EcdsaP384, EcdsaP521, Ed25519] {
        let key = PrivateKey::generate(algorithm).expect("generated");
        for file in ["ca.crt", "apiserver.crt", "apiserver-kubelet-client.crt"] {
            let pem = std::fs::read_to_string(pki.join(file)).expect(file);
            let made = Certificate::from_pem(&pem).expect(file);
            let template = Template {
                alternative_names: made.alternative_names().clone(),
                key_usages: made.key_usages(),
                extended_key_usages: made.extended_key_usages().to_vec(),
                authority: made.is_authority().then(AuthorityConstraint::default),
                ..template(made.subject().clone())
            };
            let (public_key, key_id) = (key.public_key_der(), made.authority_key_id());
            let draft = issuer::draft(&template, public_key, made.subject(), key_id, &key);
            let der = draft.expect("drafted").unchanged.expect("rcgen's own bytes");
            let certificate = Certificate::from_der(&der).expect("read");
            assert!(certificate.is_self_signed(), "{file} with {algorithm:?}");
            assert_eq!(*certificate.signature_algorithm(), algorithm.signature());
        }
    }
}

#[test]
fn names_are_kept_byte_for_byte() {
    let common_name =
        |tag, [a, b]: [u8; 2]| vec![0x30, 13, 0x31, 11, 0x30, 9, 6, 3, 85, 4, 3, tag, 2, a, b];
    let mut repeated = Subject::new("a", &["second"]);
    repeated.push(oid::organization(), ["first"]);
    let mut unknown = Subject::default();
    unknown.push(long_identifier(), ["a"]);
    let rows = [
        ("UTF8String", common_name(12, *b"ca")),
        ("NumericString", common_name(18, *b"12")),
        ("a wildcard as PrintableString", common_name(19, *b"*a")),
        ("Latin-1 as T61String", common_name(20, [b'a', 0xe4])),
        ("IA5String", common_name(22, *b"a@")),
        ("BMPString", common_name(30, [0x20, 0xac])),
        ("a question mark", Subject::new("who?", &[]).to_der()),
        ("one set of values", Subject::new("a", &["one", "two"]).to_der()),
        ("a repeated type", repeated.to_der()),
        ("a long identifier", unknown.to_der()),
        ("empty", Subject::default().to_der()),
    ];
    for (what, der) in rows {
        let (subject, key) = (Subject::from_der(&der).expect(what), key());
        let names = AlternativeNames::of_hosts(["a.example"]).expect("names");
        let request = Request::new(&key, &subject, &names, &[]).expect(what);
        assert_eq!(request.subject().to_der(), der, "{what}");

        let template = Template { alternative_names: names, ..template(subject) };
        let issuer = Issuer::new(self_sign(&template, &key).expect(what), key).expect(what);
        let leaf = issuer.sign(&template, request.public_key_der()).expect(what);
        leaf.verify_issued_by(issuer.certificate()).expect(what);
        let (_, leaf) = X509Certificate::from_der(leaf.der()).expect(what);
        assert_eq!([leaf.issuer().as_raw(), leaf.subject().as_raw()], [&der[..]; 2], "{what}");
        let names = leaf.subject_alternative_name().expect(what).expect(what);
        assert_eq!(names.critical, template.subject.is_empty(), "{what}");

        let list = list(Duration::DAY).sign(&issuer).expect(what);
        let (_, list) = CertificateRevocationList::from_der(&list).expect(what);
        assert_eq!(list.issuer().as_raw(), der, "{what}");
        list.verify_signature(leaf.public_key()).expect(what);
    }
}

#[test]
fn extensions_beyond_rcgen_are_kept_and_replace_generated_ones() {
    let extension =
        |identifier, value: &[u8]| Extension { identifier, critical: false, value: value.to_vec() };
    let template = Template {
        authority: Some(AuthorityConstraint { path_len: Some(256) }),
        extended_key_usages: vec![
            ExtendedKeyUsage::ServerAuth,
            ExtendedKeyUsage::Other(long_identifier()),
        ],
        extra_extensions: vec![
            extension(long_identifier(), &[5, 0]),
            extension(oid::subject_key_identifier(), &[4, 1, 7]),
        ],
        ..template(Subject::new("a", &[]))
    };
    let key = key();
    let made = self_sign(&template, &key).expect("signed");
    assert!(made.is_self_signed());
    assert_eq!(made.path_len(), Some(256));
    assert_eq!(made.extended_key_usages(), template.extended_key_usages);
    assert_eq!(made.extensions()[2..], template.extra_extensions);
    let issuer = Issuer::new(made, key).expect("they fit");
    let leaf = issuer.sign(&template, issuer.key().public_key_der()).expect("signed");
    assert_eq!(leaf.authority_key_id(), Some(&[7][..]));
}

#[test]
fn a_public_key_of_an_unknown_kind_is_kept() {
    let x25519 = [&[0x30, 42, 0x30, 5, 6, 3, 43, 101, 110, 3, 33, 0][..], &[9; 32]].concat();
    let issuer = test_issuer(KeyAlgorithm::EcdsaP256);
    let made = issuer.sign(&template(Subject::new("a", &[])), &x25519).expect("signed");
    assert_eq!(made.public_key_der(), x25519);
    made.verify_issued_by(issuer.certificate()).expect("verified");
}

#[test]
fn every_key_usage_keeps_its_bit() {
    for key_usages in (0..9).map(|bit| KeyUsages(1 << bit)) {
        let template = Template { key_usages, ..template(Subject::new("a", &[])) };
        assert_eq!(self_sign(&template, &key()).expect("signed").key_usages(), key_usages);
    }
}

#[test]
fn text_beyond_ascii_is_escaped_in_the_url_of_a_list_and_refused_in_a_host() {
    let mut template = template(Subject::new("a", &[]));
    template.crl_urls = vec!["http://a.example/ä%20".to_owned()];
    let made = self_sign(&template, &key()).expect("signed");
    assert_eq!(made.crl_urls(), ["http://a.example/%C3%A4%20"]);
    template.alternative_names.hosts = vec!["ä.example".to_owned()];
    assert!(matches!(self_sign(&template, &key()), Err(Error::Unusable { .. })));
}

#[test]
fn a_list_may_end_when_it_begins_but_not_before() {
    let issuer = test_issuer(KeyAlgorithm::EcdsaP256);
    assert!(list(Duration::ZERO).sign(&issuer).is_ok());
    assert!(list(-Duration::SECOND).sign(&issuer).is_err());
}
