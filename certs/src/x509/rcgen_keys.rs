//! Keys and issuers as rcgen takes them.
//!
//! rcgen signs through [`PrivateKey`], so a key is parsed once and its hash is chosen as CFSSL does.

use aws_lc_rs::digest;
use rcgen::{CertificateParams, KeyIdMethod, PublicKeyData, SigningKey};
use x509_parser::prelude::FromDer;
use x509_parser::x509::SubjectPublicKeyInfo;

use super::algorithm::{KeyAlgorithm, SignatureAlgorithm};
use super::error::Error;
use super::key::PrivateKey;
use super::subject::Subject;

pub(super) struct PublicKey {
    bits: Vec<u8>,
    algorithm: KeyAlgorithm,
}

impl PublicKey {
    /// From a SubjectPublicKeyInfo. A key of an unknown kind gets the default one, until the draft is
    /// amended.
    pub(super) fn from_der(der: &[u8]) -> Result<Self, Error> {
        let (_, parsed) = SubjectPublicKeyInfo::from_der(der)
            .map_err(|error| Error::malformed("public key", error))?;
        let algorithm = KeyAlgorithm::of_public_key(der).unwrap_or_default();
        Ok(Self { bits: parsed.subject_public_key.data.into_owned(), algorithm })
    }

    /// The SHA-1 of the bits, as in RFC 5280 and CFSSL. rcgen's own methods use other hashes.
    pub(super) fn identifier(&self) -> Vec<u8> {
        digest::digest(&digest::SHA1_FOR_LEGACY_USE_ONLY, &self.bits).as_ref().to_vec()
    }
}

impl PublicKeyData for PublicKey {
    fn der_bytes(&self) -> &[u8] {
        &self.bits
    }

    fn algorithm(&self) -> &'static rcgen::SignatureAlgorithm {
        match (self.algorithm, self.algorithm.signature()) {
            (KeyAlgorithm::Rsa(_), SignatureAlgorithm::RsaSha512) => &rcgen::PKCS_RSA_SHA512,
            (KeyAlgorithm::Rsa(_), SignatureAlgorithm::RsaSha384) => &rcgen::PKCS_RSA_SHA384,
            (KeyAlgorithm::Rsa(_), _) => &rcgen::PKCS_RSA_SHA256,
            (KeyAlgorithm::EcdsaP256, _) => &rcgen::PKCS_ECDSA_P256_SHA256,
            (KeyAlgorithm::EcdsaP384, _) => &rcgen::PKCS_ECDSA_P384_SHA384,
            (KeyAlgorithm::EcdsaP521, _) => &rcgen::PKCS_ECDSA_P521_SHA512,
            (KeyAlgorithm::Ed25519, _) => &rcgen::PKCS_ED25519,
        }
    }
}

pub(super) struct Signer<'a> {
    key: &'a PrivateKey,
    pub(super) public: PublicKey,
}

impl<'a> Signer<'a> {
    pub(super) fn new(key: &'a PrivateKey) -> Result<Self, Error> {
        // The private key's size chooses the hash; x509-parser rounds odd sizes differently.
        let public = PublicKey::from_der(key.public_key_der())?;
        Ok(Self { key, public: PublicKey { algorithm: key.algorithm(), ..public } })
    }

    /// The issuer has no key usages, or rcgen would refuse lists of kubeadm's authorities, which lack
    /// `cRLSign`.
    pub(super) fn into_issuer(self, name: &Subject, key_id: &[u8]) -> rcgen::Issuer<'a, Self> {
        let mut params = CertificateParams::default();
        params.distinguished_name = name.to_rcgen();
        params.key_identifier_method = KeyIdMethod::PreSpecified(key_id.to_vec());
        rcgen::Issuer::new(params, self)
    }
}

impl PublicKeyData for Signer<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.public.der_bytes()
    }

    fn algorithm(&self) -> &'static rcgen::SignatureAlgorithm {
        self.public.algorithm()
    }
}

impl SigningKey for Signer<'_> {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        self.key.sign(message).map_err(|_| rcgen::Error::RemoteKeyError)
    }
}
