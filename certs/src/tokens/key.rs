//! A public key that verifies tokens.

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED, ECDSA_P384_SHA384_FIXED, ECDSA_P521_SHA512_FIXED, ED25519,
    RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey, VerificationAlgorithm,
};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use x509_parser::prelude::FromDer;
use x509_parser::public_key::PublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;

use crate::x509::{Error, KeyAlgorithm};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenKey {
    id: String,
    algorithm: KeyAlgorithm,
    /// The key without its SubjectPublicKeyInfo: a point, or an RSAPublicKey.
    key: Vec<u8>,
    members: Vec<(&'static str, String)>,
}

impl TokenKey {
    /// Reads a SubjectPublicKeyInfo.
    pub fn read(der: &[u8]) -> Result<Self, Error> {
        let algorithm = KeyAlgorithm::of_public_key(der).ok_or(Error::UnknownKey)?;
        let (_, info) =
            SubjectPublicKeyInfo::from_der(der).map_err(|error| Error::malformed("key", error))?;
        let key = info.subject_public_key.data.to_vec();
        let members = members(algorithm, &info, &key).ok_or(Error::UnknownKey)?;
        let id = URL_SAFE_NO_PAD.encode(digest(&SHA256, der));
        Ok(Self { id, algorithm, key, members })
    }

    /// Upstream's key id: the SHA-256 of the SubjectPublicKeyInfo.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The name of its signatures in JWS.
    pub fn algorithm(&self) -> &'static str {
        match self.algorithm {
            KeyAlgorithm::EcdsaP256 => "ES256",
            KeyAlgorithm::EcdsaP384 => "ES384",
            KeyAlgorithm::EcdsaP521 => "ES512",
            KeyAlgorithm::Rsa(_) => "RS256",
            KeyAlgorithm::Ed25519 => "EdDSA",
        }
    }

    /// The members of a JWK that describe the key.
    pub fn members(&self) -> &[(&'static str, String)] {
        &self.members
    }

    pub fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        let algorithm: &'static dyn VerificationAlgorithm = match self.algorithm {
            KeyAlgorithm::EcdsaP256 => &ECDSA_P256_SHA256_FIXED,
            KeyAlgorithm::EcdsaP384 => &ECDSA_P384_SHA384_FIXED,
            KeyAlgorithm::EcdsaP521 => &ECDSA_P521_SHA512_FIXED,
            KeyAlgorithm::Rsa(_) => &RSA_PKCS1_2048_8192_SHA256,
            KeyAlgorithm::Ed25519 => &ED25519,
        };
        UnparsedPublicKey::new(algorithm, &self.key).verify(message, signature).is_ok()
    }
}

fn members(
    algorithm: KeyAlgorithm,
    info: &SubjectPublicKeyInfo<'_>,
    key: &[u8],
) -> Option<Vec<(&'static str, String)>> {
    let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
    let curve = match algorithm {
        KeyAlgorithm::EcdsaP256 => "P-256",
        KeyAlgorithm::EcdsaP384 => "P-384",
        KeyAlgorithm::EcdsaP521 => "P-521",
        KeyAlgorithm::Ed25519 => {
            return Some(vec![
                ("kty", "OKP".to_owned()),
                ("crv", "Ed25519".to_owned()),
                ("x", encode(key)),
            ]);
        }
        KeyAlgorithm::Rsa(_) => {
            let Ok(PublicKey::RSA(numbers)) = info.parsed() else { return None };
            // DER puts a zero before a number whose first bit is set.
            let number = |bytes: &[u8]| {
                let start = bytes.iter().position(|byte| *byte != 0).unwrap_or(bytes.len());
                encode(&bytes[start..])
            };
            return Some(vec![
                ("kty", "RSA".to_owned()),
                ("n", number(numbers.modulus)),
                ("e", number(numbers.exponent)),
            ]);
        }
    };
    // An uncompressed point: 4, then both coordinates in full length.
    let (form, point) = key.split_first()?;
    let (x, y) = point.split_at(point.len() / 2);
    (*form == 4).then(|| {
        vec![
            ("kty", "EC".to_owned()),
            ("crv", curve.to_owned()),
            ("x", encode(x)),
            ("y", encode(y)),
        ]
    })
}
