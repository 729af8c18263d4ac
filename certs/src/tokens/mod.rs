//! Keys of service-account tokens: signatures as JWS has them (RFC 7518), public keys as JWK (RFC 7517).
//!
//! `sa.key` signs. `sa.pub` has the public keys of all keys that may have signed tokens in use, so that
//! a rollover invalidates none.

mod key;
mod live;
mod signer;

pub use key::TokenKey;
pub use live::LiveTokenKeys;

use crate::x509::{Error, KeyAlgorithm, PrivateKey};
use signer::Signer;

pub struct TokenKeys {
    signer: Signer,
    /// That of the signing key first.
    keys: Vec<TokenKey>,
}

impl TokenKeys {
    /// Signs with `key`; verifies also with `others`, each a SubjectPublicKeyInfo.
    pub fn new(key: &PrivateKey, others: &[Vec<u8>]) -> Result<Self, Error> {
        let own = key.public_key_der();
        let others = others.iter().map(Vec::as_slice).filter(|other| *other != own);
        let keys = std::iter::once(own).chain(others).map(TokenKey::read);
        Ok(Self { signer: Signer::new(key)?, keys: keys.collect::<Result<_, _>>()? })
    }

    /// Keys that only this process knows: its tokens end with it.
    pub fn generate() -> Result<Self, Error> {
        Self::new(&PrivateKey::generate(KeyAlgorithm::default())?, &[])
    }

    /// The public half of the key that signs.
    pub fn signing(&self) -> &TokenKey {
        self.keys.first().expect("made with the signing key in it")
    }

    /// All public keys; the signing one first.
    pub fn all(&self) -> &[TokenKey] {
        &self.keys
    }

    pub fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        self.signer.sign(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_key_signs_and_is_published() {
        for (algorithm, name, members) in [
            (KeyAlgorithm::EcdsaP256, "ES256", vec!["kty", "crv", "x", "y"]),
            (KeyAlgorithm::EcdsaP384, "ES384", vec!["kty", "crv", "x", "y"]),
            (KeyAlgorithm::EcdsaP521, "ES512", vec!["kty", "crv", "x", "y"]),
            (KeyAlgorithm::Rsa(2048), "RS256", vec!["kty", "n", "e"]),
            (KeyAlgorithm::Ed25519, "EdDSA", vec!["kty", "crv", "x"]),
        ] {
            let private = PrivateKey::generate(algorithm).expect("generated");
            let keys = TokenKeys::new(&private, &[private.public_key_der().to_vec()]).expect(name);
            assert_eq!(keys.all().len(), 1);
            let key = keys.signing();
            assert_eq!(key.algorithm(), name);
            assert_eq!(key.id().len(), 43, "a SHA-256 in base64");
            let published: Vec<_> = key.members().iter().map(|(name, _)| *name).collect();
            assert_eq!(published, members);
            let signature = keys.sign(b"message").expect("signed");
            assert!(key.verifies(b"message", &signature), "{name}");
            assert!(!key.verifies(b"another", &signature), "{name}");
            assert!(!key.verifies(b"message", &signature[1..]), "{name}");
        }
    }

    #[test]
    fn a_successor_verifies_what_its_predecessor_signed() {
        let old = PrivateKey::generate(KeyAlgorithm::EcdsaP256).expect("generated");
        let signature = TokenKeys::new(&old, &[]).and_then(|keys| keys.sign(b"message"));
        let new = PrivateKey::generate(KeyAlgorithm::Rsa(2048)).expect("generated");
        let keys = TokenKeys::new(&new, &[old.public_key_der().to_vec()]).expect("keys");
        assert_eq!(keys.signing().algorithm(), "RS256");
        let signature = signature.expect("signed");
        let verifying: Vec<bool> =
            keys.all().iter().map(|key| key.verifies(b"message", &signature)).collect();
        assert_eq!(verifying, [false, true]);
    }
}
