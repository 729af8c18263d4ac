//! Public keys as JSON Web Keys.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo};
use x509_parser::public_key::PublicKey;

use super::algorithm::{Algorithm, Kind};
use super::{Jws, VerifyingKey};
use crate::x509::KeyAlgorithm;

impl<C> Jws<'_, C> {
    /// True if this RSA or EC key of a key set has signed. The token chooses among the algorithms of the
    /// key's type.
    pub fn is_verified_by_jwk(&self, jwk: &Value) -> bool {
        let key = || read(Algorithm::named(&self.header.alg)?, jwk);
        self.may_be_by(jwk["kid"].as_str().unwrap_or_default())
            && jwk["use"] != "enc"
            && key().is_some_and(|key| self.is_verified_by(&key))
    }
}

fn read(algorithm: Algorithm, jwk: &Value) -> Option<VerifyingKey> {
    let part = |name: &str| URL_SAFE_NO_PAD.decode(jwk[name].as_str()?.trim_end_matches('=')).ok();
    let bare = match (jwk["kty"].as_str()?, algorithm.1) {
        ("EC", Kind::Ecdsa(..)) => [vec![UNCOMPRESSED], part("x")?, part("y")?].concat(),
        ("RSA", Kind::Rsa(..)) => {
            let numbers = [part("n")?, part("e")?];
            yasna::construct_der(|writer| {
                writer.write_sequence(|writer| {
                    for number in &numbers {
                        writer.next().write_bigint_bytes(without_zeros(number), true);
                    }
                });
            })
        }
        _ => return None,
    };
    VerifyingKey::from_bare(algorithm, &bare)
}

/// First byte of a point that has both coordinates in full length.
const UNCOMPRESSED: u8 = 4;

/// The members that describe the key of a SubjectPublicKeyInfo.
pub(crate) fn write(der: &[u8]) -> Option<Value> {
    let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
    let (_, info) = SubjectPublicKeyInfo::from_der(der).ok()?;
    let key = &*info.subject_public_key.data;
    let curve = match KeyAlgorithm::of_public_key(der)? {
        KeyAlgorithm::EcdsaP256 => "P-256",
        KeyAlgorithm::EcdsaP384 => "P-384",
        KeyAlgorithm::EcdsaP521 => "P-521",
        KeyAlgorithm::Ed25519 => {
            return Some(json!({"kty": "OKP", "crv": "Ed25519", "x": encode(key)}));
        }
        KeyAlgorithm::Rsa(_) => {
            let Ok(PublicKey::RSA(numbers)) = info.parsed() else { return None };
            let [n, e] = [numbers.modulus, numbers.exponent].map(without_zeros).map(encode);
            return Some(json!({"kty": "RSA", "n": n, "e": e}));
        }
    };
    let point = key.strip_prefix(&[UNCOMPRESSED])?;
    let (x, y) = point.split_at(point.len() / 2);
    Some(json!({"kty": "EC", "crv": curve, "x": encode(x), "y": encode(y)}))
}

/// DER puts a zero before a number whose first bit is set, and so do some providers.
fn without_zeros(number: &[u8]) -> &[u8] {
    &number[number.iter().take_while(|byte| **byte == 0).count()..]
}
