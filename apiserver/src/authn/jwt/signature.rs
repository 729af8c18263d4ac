//! Verification of a token's signature with a JSON Web Key. Only asymmetric algorithms are known.

use aws_lc_rs::signature::{
    self, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use objects::fields::text;
use serde_json::Value;

use crate::tokens::Jws;

pub const ALGORITHMS: [&str; 9] =
    ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512"];

pub fn verifies(key: &Value, token: &Jws<'_, Value>) -> bool {
    let (header, content) = (&token.header, token.content.as_bytes());
    if !header.kid.is_empty() && key["kid"] != header.kid || key["use"] == "enc" {
        return false;
    }
    let part =
        |name| URL_SAFE_NO_PAD.decode(text(key, name).trim_end_matches('=')).unwrap_or_default();
    let number = |name| part(name).into_iter().skip_while(|byte| *byte == 0).collect::<Vec<u8>>();
    let rsa = |parameters| {
        let key = RsaPublicKeyComponents { n: number("n"), e: number("e") };
        key.verify(parameters, content, &token.signature).is_ok()
    };
    let ecdsa = |curve: &'static dyn VerificationAlgorithm| {
        let uncompressed = [vec![4], part("x"), part("y")].concat();
        UnparsedPublicKey::new(curve, uncompressed).verify(content, &token.signature).is_ok()
    };
    match (text(key, "kty"), header.alg.as_str()) {
        ("RSA", "RS256") => rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
        ("RSA", "RS384") => rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
        ("RSA", "RS512") => rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
        ("RSA", "PS256") => rsa(&signature::RSA_PSS_2048_8192_SHA256),
        ("RSA", "PS384") => rsa(&signature::RSA_PSS_2048_8192_SHA384),
        ("RSA", "PS512") => rsa(&signature::RSA_PSS_2048_8192_SHA512),
        ("EC", "ES256") => ecdsa(&signature::ECDSA_P256_SHA256_FIXED),
        ("EC", "ES384") => ecdsa(&signature::ECDSA_P384_SHA384_FIXED),
        ("EC", "ES512") => ecdsa(&signature::ECDSA_P521_SHA512_FIXED),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use certs::TokenKeys;
    use certs::x509::{KeyAlgorithm, PrivateKey};

    use super::*;
    use crate::tokens::{Claims, key_set, sign};

    #[test]
    fn a_key_verifies_its_own_signatures() {
        for algorithm in [KeyAlgorithm::Rsa(2048), KeyAlgorithm::EcdsaP256, KeyAlgorithm::EcdsaP521]
        {
            let keys = TokenKeys::new(&PrivateKey::generate(algorithm).unwrap(), &[]).unwrap();
            let (key, token) =
                (&key_set(&keys)["keys"][0], sign(&keys, &Claims::default()).unwrap());
            let parsed = || Jws::parse(&token).unwrap();
            assert!(verifies(key, &parsed()));
            assert!(!verifies(key, &Jws { content: "other", ..parsed() }));
            let mut unsigned = parsed();
            unsigned.header.alg = "none".to_owned();
            assert!(!verifies(key, &unsigned));
        }
    }
}
