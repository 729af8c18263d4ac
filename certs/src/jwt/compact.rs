//! The compact form: header, payload and signature in base64, joined by dots.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{SigningKey, VerifyingKey};
use crate::x509::Error;

#[derive(Serialize, Deserialize)]
pub struct Header {
    pub alg: String,
    /// Empty if the token names no key.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub kid: String,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    typ: Option<&'static str>,
}

/// A token with these claims. Without a key id, its header has a type in place of one, as etcd's.
pub fn sign(key: &SigningKey, id: Option<&str>, claims: &impl Serialize) -> Result<String, Error> {
    Ok(parts(key, id, &json(claims))?.join("."))
}

/// A signature of `payload` that leaves the payload out.
pub fn sign_detached(key: &SigningKey, id: &str, payload: &[u8]) -> Result<String, Error> {
    let [header, _, signature] = parts(key, Some(id), payload)?;
    Ok(format!("{header}..{signature}"))
}

fn parts(key: &SigningKey, id: Option<&str>, payload: &[u8]) -> Result<[String; 3], Error> {
    let header = Header {
        alg: key.verifying_key().algorithm().name().to_owned(),
        kid: id.unwrap_or_default().to_owned(),
        typ: id.is_none().then_some("JWT"),
    };
    let [header, payload] = [&json(&header)[..], payload].map(|part| URL_SAFE_NO_PAD.encode(part));
    let signature = key.sign(format!("{header}.{payload}").as_bytes())?;
    Ok([header, payload, URL_SAFE_NO_PAD.encode(signature)])
}

fn json(part: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(part).expect("texts and numbers are always JSON")
}

/// A token whose signature is not verified yet.
pub struct Jws<'a, C> {
    pub header: Header,
    pub claims: C,
    /// The text that is signed.
    content: &'a str,
    signature: Vec<u8>,
}

impl<'a, C: DeserializeOwned> Jws<'a, C> {
    pub fn parse(token: &'a str) -> Option<Self> {
        let (content, signature) = token.rsplit_once('.')?;
        let (header, claims) = content.split_once('.')?;
        let signature = URL_SAFE_NO_PAD.decode(signature).unwrap_or_default();
        Some(Self { header: decode(header)?, claims: decode(claims)?, content, signature })
    }
}

impl<C> Jws<'_, C> {
    /// The key decides the algorithm, never the token.
    pub fn is_verified_by(&self, key: &VerifyingKey) -> bool {
        key.algorithm().name() == self.header.alg
            && key.verifies(self.content.as_bytes(), &self.signature)
    }

    /// False if the token names another key.
    pub(crate) fn may_be_by(&self, id: &str) -> bool {
        self.header.kid.is_empty() || self.header.kid == id
    }
}

fn decode<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}
