//! Signing and reading of tokens.

use certs::jwt::Jws;
use certs::{TokenKeys, x509};

use super::{Claims, Issuer};

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// Another kind of token, or another issuer's.
    #[error("the token is not a service account's")]
    Foreign,
    #[error("the token's signature is by no key of this cluster")]
    Signature,
}

pub fn sign(keys: &TokenKeys, claims: &Claims) -> Result<String, x509::Error> {
    keys.issue(claims)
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

#[cfg(test)]
mod tests {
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

        let other = Claims { issuer: "https://example.com".to_owned(), ..claims };
        for foreign in ["", "x", "a.b.c", "abcdef.0123456789abcdef", &sign(&keys, &other).unwrap()]
        {
            assert_eq!(read(&keys, foreign), Err(TokenError::Foreign), "{foreign}");
        }
    }
}
