//! Keys that are bound to one algorithm.

use std::fmt;

use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    ED25519, EcdsaKeyPair, Ed25519KeyPair, KeyPair, ParsedPublicKey, RsaEncoding, RsaKeyPair,
    VerificationAlgorithm,
};
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo, X509Certificate};

use super::algorithm::{Algorithm, Kind};
use crate::x509::{Error, KeyAlgorithm};

pub struct SigningKey {
    signer: Signer,
    verifying: VerifyingKey,
}

enum Signer {
    Hmac(Box<hmac::Key>),
    Rsa(RsaKeyPair, &'static dyn RsaEncoding),
    Ecdsa(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

impl SigningKey {
    /// `key` is the secret of an HMAC, or else the DER of PKCS#8, PKCS#1 or SEC 1. `None` if the algorithm
    /// does not take it.
    pub fn new(algorithm: Algorithm, key: &[u8]) -> Option<Self> {
        let public = |key: &[u8]| VerifyingKey::from_bare(algorithm, key);
        let (verifying, signer) = match algorithm.1 {
            Kind::Hmac(hash) => {
                let key = Box::new(hmac::Key::new(*hash, key));
                (
                    VerifyingKey { algorithm, verifier: Verifier::Hmac(key.clone()) },
                    Signer::Hmac(key),
                )
            }
            Kind::Rsa(encoding, _) => {
                let pair =
                    RsaKeyPair::from_pkcs8(key).or_else(|_| RsaKeyPair::from_der(key)).ok()?;
                (public(pair.public_key().as_ref())?, Signer::Rsa(pair, encoding))
            }
            Kind::Ecdsa(curve, _) => {
                let pair = EcdsaKeyPair::from_private_key_der(curve, key).ok()?;
                (public(pair.public_key().as_ref())?, Signer::Ecdsa(pair))
            }
            Kind::Ed25519 => {
                let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(key).ok()?;
                (public(pair.public_key().as_ref())?, Signer::Ed25519(pair))
            }
        };
        Some(Self { signer, verifying })
    }

    pub fn verifying_key(&self) -> &VerifyingKey {
        &self.verifying
    }

    pub fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let random = SystemRandom::new();
        let signature = match &self.signer {
            Signer::Hmac(key) => Ok(hmac::sign(key, message).as_ref().to_vec()),
            Signer::Rsa(pair, encoding) => {
                let mut signature = vec![0; pair.public_modulus_len()];
                pair.sign(*encoding, &random, message, &mut signature).map(|()| signature)
            }
            Signer::Ecdsa(pair) => pair.sign(&random, message).map(|made| made.as_ref().to_vec()),
            Signer::Ed25519(pair) => Ok(pair.sign(message).as_ref().to_vec()),
        };
        signature.map_err(|_| Error::Sign)
    }
}

#[derive(Clone)]
pub struct VerifyingKey {
    algorithm: Algorithm,
    verifier: Verifier,
}

#[derive(Clone)]
enum Verifier {
    Hmac(Box<hmac::Key>),
    Public(ParsedPublicKey),
}

impl VerifyingKey {
    /// Reads a SubjectPublicKeyInfo, a certificate or PKCS#1. `None` if the algorithm does not take the
    /// key; an HMAC takes none.
    pub fn from_der(algorithm: Algorithm, der: &[u8]) -> Option<Self> {
        let in_certificate =
            X509Certificate::from_der(der).map(|(_, it)| it.tbs_certificate.subject_pki.raw);
        let der = in_certificate.unwrap_or(der);
        let is_rsa = matches!(algorithm.1, Kind::Rsa(..));
        let Ok((_, info)) = SubjectPublicKeyInfo::from_der(der) else {
            return Self::from_bare(algorithm, der).filter(|_| is_rsa);
        };
        let fits = match KeyAlgorithm::of_public_key(der)? {
            KeyAlgorithm::Rsa(_) => is_rsa,
            curve => Algorithm::of(curve).name() == algorithm.name(),
        };
        Self::from_bare(algorithm, &info.subject_public_key.data).filter(|_| fits)
    }

    /// `key` is a point or an RSAPublicKey.
    pub(super) fn from_bare(algorithm: Algorithm, key: &[u8]) -> Option<Self> {
        let parameters: &'static dyn VerificationAlgorithm = match algorithm.1 {
            Kind::Hmac(_) => return None,
            Kind::Rsa(_, parameters) => parameters,
            Kind::Ecdsa(_, curve) => curve,
            Kind::Ed25519 => &ED25519,
        };
        let verifier = Verifier::Public(ParsedPublicKey::new(parameters, key).ok()?);
        Some(Self { algorithm, verifier })
    }

    pub fn algorithm(&self) -> Algorithm {
        self.algorithm
    }

    pub fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        match &self.verifier {
            Verifier::Hmac(key) => hmac::verify(key, message, signature).is_ok(),
            Verifier::Public(key) => key.verify_sig(message, signature).is_ok(),
        }
    }
}

impl fmt::Debug for VerifyingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.algorithm.name())
    }
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.verifying.fmt(f)
    }
}
