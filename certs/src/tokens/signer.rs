//! Signing in the form of JWS, whose ECDSA signatures are two numbers of fixed length, not DER.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa;
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P384_SHA384_FIXED_SIGNING,
    ECDSA_P521_SHA512_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, RSA_PKCS1_SHA256,
};

use crate::x509::{Error, KeyAlgorithm, PrivateKey};

pub(super) enum Signer {
    Ecdsa(EcdsaKeyPair),
    Rsa(rsa::KeyPair),
    Ed25519(Ed25519KeyPair),
}

impl Signer {
    pub(super) fn new(key: &PrivateKey) -> Result<Self, Error> {
        let der = key.to_pkcs8()?;
        let unknown = |_| Error::UnknownKey;
        let curve = match key.algorithm() {
            KeyAlgorithm::EcdsaP256 => &ECDSA_P256_SHA256_FIXED_SIGNING,
            KeyAlgorithm::EcdsaP384 => &ECDSA_P384_SHA384_FIXED_SIGNING,
            KeyAlgorithm::EcdsaP521 => &ECDSA_P521_SHA512_FIXED_SIGNING,
            KeyAlgorithm::Rsa(_) => {
                return rsa::KeyPair::from_pkcs8(&der).map(Self::Rsa).map_err(unknown);
            }
            KeyAlgorithm::Ed25519 => {
                let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(&der);
                return pair.map(Self::Ed25519).map_err(unknown);
            }
        };
        EcdsaKeyPair::from_pkcs8(curve, &der).map(Self::Ecdsa).map_err(unknown)
    }

    pub(super) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let random = SystemRandom::new();
        match self {
            Self::Ecdsa(pair) => {
                let signature = pair.sign(&random, message).map_err(|_| Error::Sign)?;
                Ok(signature.as_ref().to_vec())
            }
            Self::Rsa(pair) => {
                let mut signature = vec![0; pair.public_modulus_len()];
                pair.sign(&RSA_PKCS1_SHA256, &random, message, &mut signature)
                    .map_err(|_| Error::Sign)?;
                Ok(signature)
            }
            Self::Ed25519(pair) => Ok(pair.sign(message).as_ref().to_vec()),
        }
    }
}
