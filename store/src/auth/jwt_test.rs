//! Tests of JWTs with every signing method, and of invalid tokens.

use std::time::{Duration, SystemTime};

use ::base64::Engine as _;
use ::base64::engine::general_purpose::URL_SAFE_NO_PAD;
use certs::jwt::{Algorithm, SigningKey};
use certs::x509::KeyAlgorithm::{self, EcdsaP256, EcdsaP384, EcdsaP521, Ed25519, Rsa};
use certs::x509::{PrivateKey, encode_pem};

use super::keys::{KeyError, Keys};
use super::*;

const TTL: Duration = Duration::from_secs(300);

/// A private key and its public key in each accepted encoding.
struct Files {
    private: Vec<Vec<u8>>,
    public: Vec<Vec<u8>>,
}

fn files(algorithm: KeyAlgorithm) -> Files {
    let key = PrivateKey::generate(algorithm).expect("a key is made");
    let private = [key.to_pkcs8_pem(), key.to_pem()].map(|pem| pem.expect("written").into());
    let mut public = vec![key.public_key_pem().into()];
    if let Rsa(_) = algorithm {
        // A SubjectPublicKeyInfo has the PKCS#1 key at its end.
        public.push(encode_pem("RSA PUBLIC KEY", &key.public_key_der()[24..]).into());
    }
    Files { private: private.into(), public }
}

fn jwt(method: &str, private: Option<&[u8]>, public: Option<&[u8]>) -> Result<Jwt, KeyError> {
    let method = Algorithm::named(method).expect("the method is known");
    Ok(Jwt::new(Keys::read(method, private, public)?, TTL))
}

fn ann() -> Subject {
    Subject { user: "ann".into(), revision: 12 }
}

/// Signs with each encoding of the private key and verifies with each encoding of the public key.
fn agrees(method: &str, files: &Files) {
    let now = SystemTime::now();
    for private in &files.private {
        let signer = jwt(method, Some(private), None).expect(method);
        let token = signer.sign(&ann(), now).expect(method);
        assert_eq!(signer.verify(&token, now), Some(ann()), "{method}");
        for public in &files.public {
            let verifier = jwt(method, None, Some(public)).expect(method);
            assert_eq!(verifier.verify(&token, now), Some(ann()), "{method}");
            assert_eq!(verifier.sign(&ann(), now), Err(Refusal::VerifyOnly), "{method}");
            jwt(method, Some(private), Some(public)).expect("the keys belong together");
        }
    }
}

#[test]
fn every_method_signs_what_it_verifies() {
    let rsa = files(Rsa(2048));
    for method in ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"] {
        agrees(method, &rsa);
    }
    agrees("ES256", &files(EcdsaP256));
    agrees("ES384", &files(EcdsaP384));
    agrees("ES512", &files(EcdsaP521));
    agrees("EdDSA", &files(Ed25519));
    for method in ["HS256", "HS384", "HS512"] {
        agrees(method, &Files { private: vec![b"a secret".to_vec()], public: vec![] });
    }
}

#[test]
fn a_certificate_holds_a_public_key() {
    let pair = certs::Authority::generate("test")
        .and_then(|authority| authority.issue(&certs::Leaf::client("signer", None)))
        .expect("a certificate is issued");
    let (private, public) = (pair.key.as_bytes(), pair.certificate.as_bytes());
    let signer = jwt("ES256", Some(private), Some(public)).expect("the keys belong together");
    let verifier = jwt("ES256", None, Some(public)).expect("a certificate verifies");
    let now = SystemTime::now();
    let token = signer.sign(&ann(), now).expect("a private key signs");
    assert_eq!(verifier.verify(&token, now), Some(ann()));
}

#[test]
fn keys_of_another_kind_are_refused() {
    let (ec, ed) = (files(EcdsaP256), files(Ed25519));
    let other = files(EcdsaP256);
    let (private, public) = (&*ec.private[0], &*ec.public[0]);
    let refused = |method: &str, private: Option<&[u8]>, public: Option<&[u8]>| {
        jwt(method, private, public).expect_err("the keys do not fit")
    };
    assert_eq!(refused("ES256", None, None), KeyError::Missing);
    assert_eq!(refused("ES256", Some(b""), Some(b"")), KeyError::Missing);
    assert_eq!(refused("HS256", None, Some(public)), KeyError::Missing);
    assert_eq!(refused("ES256", Some(private), Some(&other.public[0])), KeyError::Mismatch);
    for method in ["RS256", "ES384", "EdDSA"] {
        assert!(matches!(refused(method, Some(private), None), KeyError::Private { .. }));
        assert!(matches!(refused(method, None, Some(public)), KeyError::Public { .. }));
    }
    let ed_public = Some(&*ed.public[0]);
    assert!(matches!(refused("ES256", None, ed_public), KeyError::Public { .. }));
    assert!(matches!(refused("ES256", Some(b"no PEM"), None), KeyError::Private { .. }));
}

/// A token of `header` and `claims`, correctly signed.
fn forged(method: Algorithm, secret: &[u8], header: &str, claims: &str) -> String {
    let keys = SigningKey::new(method, secret).expect("a secret is a key");
    let message = format!("{}.{}", URL_SAFE_NO_PAD.encode(header), URL_SAFE_NO_PAD.encode(claims));
    let signature = keys.sign(message.as_bytes()).expect("a secret signs");
    format!("{message}.{}", URL_SAFE_NO_PAD.encode(signature))
}

#[test]
fn a_token_is_valid_for_its_ttl_and_method_only() {
    let secret = b"a secret";
    let believer = jwt("HS256", Some(secret), None).expect("a secret is a key");
    let method = Algorithm::named("HS256").expect("the method is known");
    let now = SystemTime::UNIX_EPOCH + Duration::from_secs(1_000);
    let good = r#"{"alg":"HS256","typ":"JWT"}"#;
    let cases = [
        (good, r#"{"exp":1001,"revision":12,"username":"ann"}"#, true),
        (good, r#"{"exp":1000.5,"revision":12.0,"username":"ann","sub":"x"}"#, true),
        (good, r#"{"revision":12,"username":"ann"}"#, true),
        (r#"{"alg":"HS256"}"#, r#"{"revision":12,"username":"ann"}"#, true),
        (good, r#"{"exp":1000,"revision":12,"username":"ann"}"#, false),
        (good, r#"{"nbf":1001,"revision":12,"username":"ann"}"#, false),
        (good, r#"{"exp":"1001","revision":12,"username":"ann"}"#, false),
        (good, r#"{"exp":1001,"username":"ann"}"#, false),
        (good, r#"{"exp":1001,"revision":12}"#, false),
        (good, r#"{"exp":1001,"revision":12,"username":7}"#, false),
        (r#"{"alg":"none"}"#, r#"{"revision":12,"username":"ann"}"#, false),
        (r#"{"alg":"HS384"}"#, r#"{"revision":12,"username":"ann"}"#, false),
        (r#"{}"#, r#"{"revision":12,"username":"ann"}"#, false),
    ];
    for (header, claims, believed) in cases {
        let token = forged(method, secret, header, claims);
        let expected = believed.then(ann);
        assert_eq!(believer.verify(&token, now), expected, "{header} {claims}");
        let other = forged(method, b"another secret", header, claims);
        assert_eq!(believer.verify(&other, now), None, "{header} {claims}");
    }
}

#[test]
fn a_modified_token_is_refused() {
    let signer = jwt("HS256", Some(b"a secret"), None).expect("a secret is a key");
    let now = SystemTime::now();
    let token = signer.sign(&ann(), now).expect("a secret signs");
    assert_eq!(signer.verify(&token, now + TTL + Duration::from_secs(1)), None);
    for at in 0..token.len() {
        let mut touched = token.clone().into_bytes();
        touched[at] = if touched[at] == b'A' { b'B' } else { b'A' };
        let touched = String::from_utf8(touched).expect("still ASCII");
        assert_eq!(signer.verify(&touched, now), None, "{at}");
    }
    for cut in ["", ".", "..", "a.b", "a.b.c.d"] {
        assert_eq!(signer.verify(cut, now), None, "{cut:?}");
    }
}
