//! The key that signs tokens, and those that verify them.

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Serialize;
use serde_json::Value;

use crate::jwt::{self, Algorithm, Jws, SigningKey, VerifyingKey, jwk};
use crate::x509::{Error, KeyAlgorithm, PrivateKey};

/// A public key.
#[derive(Clone, Debug)]
pub struct TokenKey {
    id: String,
    key: VerifyingKey,
    jwk: Value,
}

impl TokenKey {
    /// Reads a SubjectPublicKeyInfo.
    fn read(der: &[u8]) -> Option<Self> {
        let algorithm = Algorithm::of(KeyAlgorithm::of_public_key(der)?);
        let (id, mut jwk) = (URL_SAFE_NO_PAD.encode(digest(&SHA256, der)), jwk::write(der)?);
        for (name, value) in [("use", "sig"), ("kid", &id), ("alg", algorithm.name())] {
            jwk[name] = value.into();
        }
        Some(Self { id, key: VerifyingKey::from_der(algorithm, der)?, jwk })
    }

    /// Upstream's key id: the SHA-256 of the SubjectPublicKeyInfo.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The name of its signatures in JWS.
    pub fn algorithm(&self) -> &'static str {
        self.key.algorithm().name()
    }

    /// Its entry in a key set.
    pub fn jwk(&self) -> &Value {
        &self.jwk
    }
}

pub struct TokenKeys {
    signer: SigningKey,
    /// That of the signing key first.
    keys: Vec<TokenKey>,
}

impl TokenKeys {
    /// Signs with `key`; verifies also with `others`, each a SubjectPublicKeyInfo.
    pub fn new(key: &PrivateKey, others: &[Vec<u8>]) -> Result<Self, Error> {
        let own = key.public_key_der();
        let others = others.iter().map(Vec::as_slice).filter(|other| *other != own);
        let keys = std::iter::once(own).chain(others).map(TokenKey::read).collect();
        let signer = SigningKey::new(Algorithm::of(key.algorithm()), &key.to_pkcs8()?);
        signer.zip(keys).map(|(signer, keys)| Self { signer, keys }).ok_or(Error::UnknownKey)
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

    /// A token with these claims.
    pub fn issue(&self, claims: &impl Serialize) -> Result<String, Error> {
        jwt::sign(&self.signer, Some(self.signing().id()), claims)
    }

    /// The bare signature.
    pub fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        self.signer.sign(message)
    }
}

impl<C> Jws<'_, C> {
    pub fn is_signed_by(&self, keys: &TokenKeys) -> bool {
        keys.keys.iter().any(|key| self.may_be_by(&key.id) && self.is_verified_by(&key.key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_key_signs_and_is_published_and_succeeded() {
        for (algorithm, name, kind) in [
            (KeyAlgorithm::EcdsaP256, "ES256", "EC"),
            (KeyAlgorithm::EcdsaP384, "ES384", "EC"),
            (KeyAlgorithm::EcdsaP521, "ES512", "EC"),
            (KeyAlgorithm::Rsa(2048), "RS256", "RSA"),
            (KeyAlgorithm::Ed25519, "EdDSA", "OKP"),
        ] {
            let private = PrivateKey::generate(algorithm).expect("generated");
            let public = [private.public_key_der().to_vec()];
            let keys = TokenKeys::new(&private, &public).expect(name);
            let [key] = keys.all() else { panic!("one key") };
            assert_eq!((key.algorithm(), key.jwk()["kty"].as_str()), (name, Some(kind)));
            let verdicts = |token: &str, keys: &TokenKeys| {
                let token = Jws::<u8>::parse(token).expect("a token");
                (token.is_signed_by(keys), token.is_verified_by_jwk(key.jwk()))
            };
            let token = keys.issue(&1).expect("signed");
            assert_eq!(verdicts(&token, &keys), (true, kind != "OKP"), "{name}");
            let next = PrivateKey::generate(KeyAlgorithm::default()).expect("generated");
            assert!(verdicts(&token, &TokenKeys::new(&next, &public).expect("keys")).0, "{name}");
            assert!(!verdicts(&token, &TokenKeys::new(&next, &[]).expect("keys")).0, "{name}");

            let hmac = Algorithm::named("HS256").expect("known");
            let public_as_secret = SigningKey::new(hmac, &public[0]).expect("any bytes");
            for refused in [
                token.replace(".MQ.", ".Mg."),
                jwt::sign(&public_as_secret, Some(key.id()), &1).expect("signed"),
                jwt::sign(&keys.signer, Some("another"), &1).expect("signed"),
                format!("{}.MQ.", URL_SAFE_NO_PAD.encode(r#"{"alg":"none"}"#)),
            ] {
                assert_eq!(verdicts(&refused, &keys), (false, false), "{refused}");
            }
        }
    }
}
