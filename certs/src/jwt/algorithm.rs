//! The algorithms, by their names in headers.

use aws_lc_rs::hmac;
use aws_lc_rs::signature::*;

use crate::x509::KeyAlgorithm;

#[derive(Clone, Copy)]
pub struct Algorithm(&'static str, pub(super) Kind);

#[derive(Clone, Copy)]
pub(super) enum Kind {
    Hmac(&'static hmac::Algorithm),
    Rsa(&'static dyn RsaEncoding, &'static RsaParameters),
    /// Signatures are two numbers of fixed length, not DER.
    Ecdsa(&'static EcdsaSigningAlgorithm, &'static EcdsaVerificationAlgorithm),
    Ed25519,
}

impl Algorithm {
    pub fn named(name: &str) -> Option<Self> {
        use Kind::{Ecdsa, Ed25519, Hmac, Rsa};
        let all = [
            Self("HS256", Hmac(&hmac::HMAC_SHA256)),
            Self("HS384", Hmac(&hmac::HMAC_SHA384)),
            Self("HS512", Hmac(&hmac::HMAC_SHA512)),
            Self("RS256", Rsa(&RSA_PKCS1_SHA256, &RSA_PKCS1_2048_8192_SHA256)),
            Self("RS384", Rsa(&RSA_PKCS1_SHA384, &RSA_PKCS1_2048_8192_SHA384)),
            Self("RS512", Rsa(&RSA_PKCS1_SHA512, &RSA_PKCS1_2048_8192_SHA512)),
            Self("PS256", Rsa(&RSA_PSS_SHA256, &RSA_PSS_2048_8192_SHA256)),
            Self("PS384", Rsa(&RSA_PSS_SHA384, &RSA_PSS_2048_8192_SHA384)),
            Self("PS512", Rsa(&RSA_PSS_SHA512, &RSA_PSS_2048_8192_SHA512)),
            Self("ES256", Ecdsa(&ECDSA_P256_SHA256_FIXED_SIGNING, &ECDSA_P256_SHA256_FIXED)),
            Self("ES384", Ecdsa(&ECDSA_P384_SHA384_FIXED_SIGNING, &ECDSA_P384_SHA384_FIXED)),
            Self("ES512", Ecdsa(&ECDSA_P521_SHA512_FIXED_SIGNING, &ECDSA_P521_SHA512_FIXED)),
            Self("EdDSA", Ed25519),
        ];
        all.into_iter().find(|algorithm| algorithm.0 == name)
    }

    /// The one that Kubernetes uses with such a key.
    pub(crate) fn of(key: KeyAlgorithm) -> Self {
        let name = match key {
            KeyAlgorithm::EcdsaP256 => "ES256",
            KeyAlgorithm::EcdsaP384 => "ES384",
            KeyAlgorithm::EcdsaP521 => "ES512",
            KeyAlgorithm::Rsa(_) => "RS256",
            KeyAlgorithm::Ed25519 => "EdDSA",
        };
        Self::named(name).expect("the table has it")
    }

    pub fn name(self) -> &'static str {
        self.0
    }

    /// True if one secret signs and verifies.
    pub fn is_symmetric(self) -> bool {
        matches!(self.1, Kind::Hmac(_))
    }
}
