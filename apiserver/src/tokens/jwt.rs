//! Signing and reading of tokens: JWS in compact form.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use certs::TokenKeys;
use certs::x509;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{Claims, Issuer};

#[derive(Serialize, Deserialize)]
pub struct Header {
    pub alg: String,
    #[serde(default)]
    pub kid: String,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// Another kind of token, or another issuer's.
    #[error("the token is not a service account's")]
    Foreign,
    #[error("the token's signature is by no key of this cluster")]
    Signature,
}

pub fn sign(keys: &TokenKeys, claims: &Claims) -> Result<String, x509::Error> {
    let key = keys.signing();
    let header = Header { alg: key.algorithm().to_owned(), kid: key.id().to_owned() };
    let content = format!("{}.{}", encode(&header), encode(claims));
    let signature = URL_SAFE_NO_PAD.encode(keys.sign(content.as_bytes())?);
    Ok(format!("{content}.{signature}"))
}

fn encode(part: &impl Serialize) -> String {
    URL_SAFE_NO_PAD.encode(serde_json::to_vec(part).expect("texts and numbers are always JSON"))
}

/// The claims of a token that this cluster has signed. Whether they still hold is for
/// [`check`](super::check).
pub fn read(keys: &TokenKeys, issuer: &Issuer, token: &str) -> Result<Claims, TokenError> {
    let token = Jws::<Claims>::parse(token).ok_or(TokenError::Foreign)?;
    if token.claims.issuer != issuer.name && !issuer.former_names.contains(&token.claims.issuer) {
        return Err(TokenError::Foreign);
    }
    if token.is_signed_by(keys) { Ok(token.claims) } else { Err(TokenError::Signature) }
}

/// A token whose signature is not verified yet.
pub struct Jws<'a, C> {
    pub header: Header,
    pub claims: C,
    /// The text that is signed.
    pub content: &'a str,
    pub signature: Vec<u8>,
}

impl<'a, C: DeserializeOwned> Jws<'a, C> {
    pub fn parse(token: &'a str) -> Option<Self> {
        let (content, signature) = token.rsplit_once('.')?;
        let (header, claims) = content.split_once('.')?;
        let signature = URL_SAFE_NO_PAD.decode(signature).unwrap_or_default();
        Some(Self { header: decode(header)?, claims: decode(claims)?, content, signature })
    }

    pub fn is_signed_by(&self, keys: &TokenKeys) -> bool {
        keys.all().iter().any(|key| {
            // The key decides the algorithm, never the token.
            key.algorithm() == self.header.alg
                && (self.header.kid.is_empty() || self.header.kid == key.id())
                && key.verifies(self.content.as_bytes(), &self.signature)
        })
    }
}

fn decode<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::tokens::ISSUER;

    fn read(keys: &TokenKeys, token: &str) -> Result<Claims, TokenError> {
        super::read(keys, &Issuer::default(), token)
    }

    #[test]
    fn only_tokens_of_this_cluster_are_read() {
        let keys = TokenKeys::generate().unwrap();
        let claims = Claims { issuer: ISSUER.to_owned(), id: "a".to_owned(), ..Claims::default() };
        let token = sign(&keys, &claims).unwrap();
        assert_eq!(read(&keys, &token), Ok(claims.clone()));
        assert_eq!(read(&TokenKeys::generate().unwrap(), &token), Err(TokenError::Signature));

        let parts: Vec<&str> = token.split('.').collect();
        let admin = encode(&Claims { subject: "admin".to_owned(), ..claims.clone() });
        let no_signature = encode(&json!({"alg": "none"}));
        for changed in [
            format!("{}.{admin}.{}", parts[0], parts[2]),
            format!("{}.{}.", parts[0], parts[1]),
            format!("{no_signature}.{}.", parts[1]),
        ] {
            assert_eq!(read(&keys, &changed), Err(TokenError::Signature), "{changed}");
        }
        let other = Claims { issuer: "https://example.com".to_owned(), ..claims };
        for foreign in ["", "x", "a.b.c", "abcdef.0123456789abcdef", &sign(&keys, &other).unwrap()]
        {
            assert_eq!(read(&keys, foreign), Err(TokenError::Foreign), "{foreign}");
        }
    }
}
